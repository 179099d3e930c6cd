// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/notifier.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <cerrno>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

using events::Event;
using events::Subject;
using runner::CommandEnd;

constexpr Duration kScriptsPoll = std::chrono::milliseconds(20);

// Turns the name of a detail into part of a variable name: "retry_in" -> RETRY_IN.
std::string upper(std::string_view name) {
    std::string out;
    for (const char c : name)
        out += std::isalnum(static_cast<unsigned char>(c)) != 0
                   ? static_cast<char>(std::toupper(static_cast<unsigned char>(c)))
                   : '_';
    return out;
}

std::string word(CommandEnd::How how, bool success) {
    switch (how) {
        case CommandEnd::How::exited:
            return success ? "ok" : "failed";
        case CommandEnd::How::signalled:
            return "failed";
        case CommandEnd::How::timed_out:
            return "timeout";
        case CommandEnd::How::not_started:
        case CommandEnd::How::refused:
            return "not-started";
        case CommandEnd::How::lost:
            return "lost";
    }
    return "?";
}

}  // namespace

std::string or_nobody(const std::string& name) {
    return name + ",nobody";
}

// ---- selecting commands -----------------------------------------------------------------------------------

NotifyPlan::NotifyPlan(const model::Config& config, std::string user)
    : events_(config.notify.events.begin(), config.notify.events.end()),
      everything_(config.notify.command),
      user_(std::move(user)),
      timeout_(config.notify.timeout),
      is_sandboxed_(config.global.script_sandbox) {
    for (const auto& router : config.routers)
        if (!router.notify.empty()) routers_[router.name] = router.notify;
    for (const auto& service : config.services)
        if (!service.notify.empty()) services_[service.name] = service.notify;
}

const NotifyPlan::Argv* NotifyPlan::own_command(const Event& event) const {
    const auto find_command = [](const auto& commands, std::string_view name) -> const Argv* {
        const auto found = commands.find(name);
        return found == commands.end() ? nullptr : &found->second;
    };
    const std::string_view object = event.object;
    if (event.subject == Subject::router) return find_command(routers_, object);
    if (event.subject == Subject::service) return find_command(services_, object);
    if (event.subject == Subject::server) return find_command(services_, object.substr(0, object.find(' ')));
    return nullptr;
}

std::vector<runner::Command> NotifyPlan::commands_for(const Event& event) const {
    std::vector<runner::Command> commands;
    if (!events_.contains(event.name())) return commands;

    const auto add = [&](const Argv& argv) {
        commands.push_back({.argv = argv,
                            .environment = notify_environment(event),
                            .user = user_,
                            .timeout = timeout_,
                            .is_sandboxed = is_sandboxed_,
                            .is_detached = !is_sandboxed_});
    };
    if (const auto* own = own_command(event)) add(*own);
    if (!everything_.empty()) add(everything_);
    return commands;
}

std::vector<std::string> notify_environment(const Event& event) {
    std::vector<std::string> environment;
    const auto add = [&environment](std::string_view name, std::string_view value) {
        std::string text(value);
        std::erase(text, '\0');  // a NUL would truncate the variable
        environment.push_back(fmt::format("LVSD_{}={}", name, text));
    };

    const auto us = std::chrono::duration_cast<std::chrono::microseconds>(event.time.time_since_epoch()).count();
    add("EVENT", event.name());
    add("SEQUENCE", fmt::format("{}", event.sequence));
    add("TIME_US", fmt::format("{}", us));
    add("SEVERITY", to_string(event.level));
    add("SUBJECT", events::to_string(event.subject));
    add("OBJECT", event.object);
    add("FROM", event.from);
    add("TO", event.to);
    add("REASON", event.reason);
    add("MESSAGE", event.message);
    for (const auto& [name, value] : event.details)
        add(upper(name), value);
    return environment;
}

std::string notify_key(const Event& event) {
    return fmt::format("notify {} {}", events::to_string(event.subject), event.object);
}

// ---- running commands -------------------------------------------------------------------------------------

Notifier::Notifier(asio::io_context& loop, runner::Runner& runner, metrics::Stats::Notify& stats, Emit emit)
    : runner_(runner), stats_(stats), emit_(std::move(emit)), idle_timer_(loop) {}

void Notifier::configure(const model::Config& config) {
    plan_ = NotifyPlan(config, or_nobody(config.notify.user));
    failures_.clear();
}

void Notifier::on_event(const Event& event) {
    if (plan_.empty()) return;
    for (auto& command : plan_.commands_for(event))
        run(event, std::move(command));
}

void Notifier::run(const Event& event, runner::Command command) {
    const std::pair key(command.argv, event.name());
    const auto done = [this, sequence = event.sequence, key](const CommandEnd& end) {
        if (end.is_success())
            failures_.erase(key);
        else
            failures_[key] = fmt::format("the program for the event {} {}", key.second, to_string(end));
        on_end(sequence, key.first.front(), end);
    };

    ++under_way_;
    runner_.run({runner::Purpose::notify, notify_key(event)}, std::move(command), done);
    stats_.waiting = runner_.waiting(runner::Purpose::notify);
}

void Notifier::on_end(std::uint64_t sequence, const std::string& program, const CommandEnd& end) {
    --under_way_;
    stats_.waiting = runner_.waiting(runner::Purpose::notify);
    if (end.how == CommandEnd::How::not_started && end.number == ENOBUFS) {
        on_lost();
        return;
    }

    ++stats_.runs[word(end.how, end.is_success())];
    if (lost_since_report_ != 0 && stats_.waiting == 0)
        emit_(events::daemon_event(ev::notify_lost, Level::warning,
                                   "notify programs were too slow, some runs were left out",
                                   {{"runs", fmt::format("{}", std::exchange(lost_since_report_, 0))}}));

    if (end.is_success()) return;
    auto told = events::daemon_event(ev::notify_failed, Level::warning, fmt::format("{} {}", program, to_string(end)),
                                     {{"program", program}, {"for_sequence", fmt::format("{}", sequence)}});
    told.reason = end.errors;
    emit_(std::move(told));
}

// Logs only the first dropped run. on_end() logs the total when the queue is empty again.
void Notifier::on_lost() {
    ++stats_.dropped;
    ++lost_since_report_;
    if (lost_since_report_ == 1)
        emit_(events::daemon_event(ev::notify_lost, Level::warning, "notify programs are too slow, runs are left out",
                                   {{"waiting", fmt::format("{}", stats_.waiting)}}));
}

void Notifier::when_idle(std::function<void()> done) {
    idle_timer_.start(kScriptsPoll, [this, done = std::move(done)] {
        if (is_idle())
            done();
        else
            when_idle(done);
    });
}

void Notifier::stop() {
    runner_.cancel(runner::Purpose::notify);
    under_way_ = 0;
}

}  // namespace lvs::director
