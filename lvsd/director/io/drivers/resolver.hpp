// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses of servers that the configuration names by host names (`resolve`). The runner starts lvsd-resolver
// for each lookup (lvsd/runner/resolver.hpp). The loop never waits for a name service, and never parses DNS.
//
// A name keeps its last address until there is another answer. If an answer has several addresses, the current one stays
// while it is among them. Otherwise every director takes the lowest.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lvsd/model/host_addresses.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/runner/io/client.hpp"
#include "lvsd/runtime/asio.hpp"
#include "lvsd/state/events.hpp"

namespace lvs::director {

class Resolver {
public:
    struct Callbacks {
        std::function<void()> on_change;  // known() has other addresses, or a first lookup has ended
        std::function<void(events::Event event)> emit;
    };
    // `program`: the absolute path of lvsd-resolver.
    Resolver(asio::io_context& loop, std::string program, Callbacks callbacks)
        : program_(std::move(program)), callbacks_(std::move(callbacks)), timer_(loop) {}

    // Takes the addresses of the former lvsd. Call it before the first configure().
    void restore(model::HostAddresses known) { known_ = std::move(known); }
    // Looks all names up, also those with a known address. `runner` outlives this object, or stop() is called first.
    void configure(const model::Config& config, runner::Runner& runner);
    [[nodiscard]] bool empty() const { return names_.empty(); }
    [[nodiscard]] const model::HostAddresses& known() const { return known_; }
    // True while the first lookup of some name has not finished.
    [[nodiscard]] bool is_waiting() const;
    void stop();

private:
    struct Name {
        model::Resolve resolve = model::Resolve::start;
        bool was_asked = false;
        bool has_failed = false;   // the failure was logged
        bool has_several = false;  // the last answer had several addresses, and this was logged
    };
    void ask(const model::HostKey& key);
    void on_answer(const model::HostKey& key, const runner::CommandEnd& end);
    void ask_later();

    std::string program_;
    Callbacks callbacks_;
    asio::steady_timer timer_;
    runner::Runner* runner_ = nullptr;
    std::map<model::HostKey, Name> names_;
    model::HostAddresses known_;
};

}  // namespace lvs::director
