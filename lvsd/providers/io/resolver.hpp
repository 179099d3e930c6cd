// SPDX-License-Identifier: GPL-2.0-or-later
//
// Looks names up with c-ares, without blocking. dns.hpp decides. Thread: that of the loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/providers/dns.hpp"
#include "lvsd/providers/io/changing_file.hpp"

namespace lvs::providers {

// The state that all lookups share.
class Resolver {
public:
    explicit Resolver(asio::io_context& loop);

    [[nodiscard]] asio::io_context& loop() const { return loop_; }

    // Returns /etc/hosts as it is now. It is empty if the file cannot be read.
    [[nodiscard]] const dns::Hosts& read_hosts();

    // Returns how long the next question must wait. A burst of hundreds would overflow the name server's socket.
    [[nodiscard]] Duration reserve_turn();

private:
    asio::io_context& loop_;
    ChangingFile hosts_file_;
    dns::Hosts hosts_;
    Time next_turn_{};
};

// The lookups of one name, one at a time. The destructor cancels a running one.
class Lookup {
public:
    using Callback = std::function<void(dns::Step)>;

    Lookup(Resolver& resolver, model::ListId id);
    ~Lookup();

    // Begins a lookup in place of a running one. `on_end` gets its last step, from inside this call if /etc/hosts has
    // the name. It may start the next lookup, or destroy this object.
    void start(Callback on_end);

    [[nodiscard]] dns::Name& name() { return name_; }

private:
    class Query;

    void advance();
    void on_response(const dns::Question& question, dns::Response response);

    Resolver& resolver_;
    dns::Name name_;
    Callback on_end_;
    std::map<dns::Question, std::unique_ptr<Query>> queries_;
    dns::Responses responses_;
};

}  // namespace lvs::providers
