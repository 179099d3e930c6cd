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

#include "lvsd/events/events.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/runner/runner.hpp"
#include "lvsd/runtime/asio.hpp"

namespace lvs::app {

using HostKey = std::pair<std::string, Family>;
using HostAddresses = std::map<HostKey, IpAddress>;

// The configuration with addresses instead of names. A server whose name has none is left out, and so is one that has
// the address of another server.
[[nodiscard]] model::Config with_addresses(model::Config config, const HostAddresses& known);
// The host names, each with the highest `resolve` setting among its servers.
[[nodiscard]] std::map<HostKey, model::Resolve> host_names_in(const model::Config& config);
// For the next lvsd: one line "# host NAME ADDRESS" per address. To a TOML parser these lines are comments.
[[nodiscard]] std::string print_addresses(const HostAddresses& known);
// Ignores all other lines, and addresses that no server can have.
[[nodiscard]] HostAddresses parse_addresses(std::string_view text);

class HostNames {
public:
    struct Callbacks {
        std::function<void()> on_change;  // known() has other addresses, or a first lookup has ended
        std::function<void(events::Event event)> tell;
    };
    // `resolver`: the absolute path of lvsd-resolver.
    HostNames(asio::io_context& loop, std::string resolver, Callbacks callbacks)
        : resolver_(std::move(resolver)), callbacks_(std::move(callbacks)), timer_(loop) {}

    // Takes the addresses of the former lvsd. Call it before the first configure().
    void inherit(HostAddresses known) { known_ = std::move(known); }
    // Looks all names up, also those with a known address. `runner` outlives this object, or stop() is called first.
    void configure(const model::Config& config, runner::Runner& runner);
    [[nodiscard]] bool empty() const { return names_.empty(); }
    [[nodiscard]] const HostAddresses& known() const { return known_; }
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
    void ask(const HostKey& key);
    void on_answer(const HostKey& key, const runner::CommandEnd& end);
    void ask_later();

    std::string resolver_;
    Callbacks callbacks_;
    asio::steady_timer timer_;
    runner::Runner* runner_ = nullptr;
    std::map<HostKey, Name> names_;
    HostAddresses known_;
};

}  // namespace lvs::app
