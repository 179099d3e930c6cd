// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/app/host_names.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/app/event_of.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/runner/resolver.hpp"

namespace lvs::app {
namespace {

constexpr Duration kAskAgain = std::chrono::seconds(30);
constexpr Duration kTimeout = std::chrono::seconds(10);
constexpr std::string_view kHostLine = "# host ";

template <class Do>
void each_server(auto& config, Do&& act) {
    for (auto& service : config.services) {
        for (auto& server : service.servers)
            act(server);
        if (service.sorry_server) act(*service.sorry_server);
    }
}

HostKey key_of(const model::RealServer& server) {
    return {server.host, server.address.address.family()};
}

std::string describe_failed_lookup(const HostKey& key, const runner::CommandEnd& end,
                                   const std::optional<IpAddress>& current) {
    const auto ended_with = [&end](runner::LookupStatus status) {
        return end.how == runner::CommandEnd::How::exited && end.number == static_cast<int>(status);
    };
    const auto result = current ? "keeping " + to_string(*current) : "the server is not used";
    if (ended_with(runner::LookupStatus::no_address))
        return fmt::format("{} has no {} address; {}", key.first, to_string(key.second), result);
    const auto why = ended_with(runner::LookupStatus::no_name)     ? "the name does not exist"
                     : ended_with(runner::LookupStatus::no_answer) ? "no name server gave an answer"
                                                                   : "lvsd-resolver " + to_string(end);
    return fmt::format("{} cannot be looked up, {}: {}", key.first, result, why);
}

}  // namespace

model::Config with_addresses(model::Config config, const HostAddresses& known) {
    for (auto& service : config.services) {
        std::set<Endpoint> taken;
        for (const auto& server : service.servers)
            if (server.host.empty()) taken.insert(server.address);
        const auto is_unusable = [&](model::RealServer& server) {
            if (server.host.empty()) return false;
            const auto found = known.find(key_of(server));
            if (found == known.end()) return true;
            server.address.address = found->second;
            return !taken.insert(server.address).second;
        };
        for (auto& server : std::exchange(service.servers, {}))
            if (!is_unusable(server)) service.servers.push_back(std::move(server));
        if (service.sorry_server && is_unusable(*service.sorry_server)) service.sorry_server.reset();
    }
    return config;
}

std::map<HostKey, model::Resolve> host_names_in(const model::Config& config) {
    std::map<HostKey, model::Resolve> out;
    each_server(config, [&out](const model::RealServer& server) {
        if (server.host.empty()) return;
        auto& resolve = out.try_emplace(key_of(server), server.resolve).first->second;
        resolve = std::max(resolve, server.resolve);
    });
    return out;
}

std::string print_addresses(const HostAddresses& known) {
    std::string out;
    for (const auto& [key, address] : known)
        out += fmt::format("{}{} {}\n", kHostLine, key.first, to_string(address));
    return out;
}

HostAddresses parse_addresses(std::string_view text) {
    HostAddresses out;
    for (auto line : lines_of(text)) {
        if (!line.starts_with(kHostLine)) continue;
        line.remove_prefix(kHostLine.size());
        const auto space = line.find(' ');
        if (space == std::string_view::npos) continue;
        if (const auto address = IpAddress::parse(line.substr(space + 1));
            address && runner::is_server_address(*address))
            out.emplace(HostKey{std::string(line.substr(0, space)), address->family()}, *address);
    }
    return out;
}

void HostNames::configure(const model::Config& config, runner::Runner& runner) {
    runner_ = &runner;
    const auto wanted = host_names_in(config);
    std::erase_if(names_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    std::erase_if(known_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); });
    for (const auto& [key, resolve] : wanted) {
        names_[key].resolve = resolve;
        ask(key);
    }
    ask_later();
}

bool HostNames::is_waiting() const {
    return std::ranges::any_of(names_, [](const auto& entry) { return !entry.second.was_asked; });
}

void HostNames::stop() {
    timer_.cancel();
    names_.clear();
}

void HostNames::ask(const HostKey& key) {
    const auto& [name, family] = key;
    const auto* version = family == Family::ipv4 ? "4" : "6";
    const auto task = fmt::format("host/{}/{}", version, name);
    runner::Command command{.argv = {resolver_, name, version}, .timeout = kTimeout};  // it drops its privileges itself
    if (const auto current = known_.find(key); current != known_.end())
        command.argv.push_back(to_string(current->second));
    runner_->cancel(task);
    runner_->run(task, std::move(command), [this, key](const runner::CommandEnd& end) { on_answer(key, end); });
}

void HostNames::on_answer(const HostKey& key, const runner::CommandEnd& end) {
    const auto name = names_.find(key);
    if (name == names_.end()) return;
    const auto before = known_.find(key);
    const auto current = before == known_.end() ? std::nullopt : std::optional(before->second);
    const auto choice = end.is_success() ? runner::parse_choice(end.output, key.second) : std::nullopt;
    const bool is_first = !std::exchange(name->second.was_asked, true);
    const auto tell = [&](Level level, std::string message) {
        callbacks_.tell(daemon_event(ev::host_name, level, std::move(message), {{"host", key.first}}));
    };
    const bool had_failed = std::exchange(name->second.has_failed, !choice);
    if (!choice && !had_failed) tell(Level::warning, describe_failed_lookup(key, end, current));
    const bool is_new = choice && choice->address != current;
    if (is_new) {
        known_.insert_or_assign(key, choice->address);
        tell(Level::notice, fmt::format("{} is {}", key.first, to_string(choice->address)));
    }
    if (choice && !std::exchange(name->second.has_several, choice->count > 1) && choice->count > 1)
        tell(Level::warning, fmt::format("{} has {} addresses, but a name is one server: lvsd uses only {}, even if it "
                                         "is down; write one server for each address",
                                         key.first, choice->count, to_string(choice->address)));
    if (is_new || is_first) callbacks_.on_change();
}

void HostNames::ask_later() {
    if (names_.empty()) return timer_.cancel(), void();
    timer_.expires_after(kAskAgain);
    timer_.async_wait([this](error_code error) {
        if (error) return;
        for (const auto& [key, name] : names_)
            if (name.resolve == model::Resolve::follow || name.has_failed || !known_.contains(key)) ask(key);
        ask_later();
    });
}

}  // namespace lvs::app
