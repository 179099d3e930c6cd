// SPDX-License-Identifier: GPL-2.0-or-later
#include <variant>

#include "lvsd/ctl/bus.hpp"
#include "lvsd/runtime/warden_link.hpp"

namespace lvs::ctl {
namespace {

int append(sd_bus_message* call, const Argument& argument) {
    if (const auto* text = std::get_if<std::string>(&argument)) return sd_bus_message_append(call, "s", text->c_str());
    if (const auto* truth = std::get_if<bool>(&argument))
        return sd_bus_message_append(call, "b", static_cast<int>(*truth));
    if (const auto* number = std::get_if<std::uint32_t>(&argument)) return sd_bus_message_append(call, "u", *number);
    return sd_bus_message_append(call, "t", std::get<std::uint64_t>(argument));
}

std::expected<std::string, CallFailure> ask_at(const Source& source, const MethodCall& question) {
    const auto connection = Connection::open(source);
    if (!connection) {
        const auto warden =
            source.way == BusKind::socket ? call_warden(source.socket, std::chrono::seconds(1)) : std::nullopt;
        return std::unexpected(CallFailure{connection.error(), warden ? warden->sentence : ""});
    }
    const auto fill = [&question](sd_bus_message* call) {
        int r = 0;
        for (const auto& argument : question.arguments)
            if (r = append(call, argument); r < 0) break;
        return r;
    };
    const auto reply = connection->request(question.method, fill, question.deadline_us);
    if (!reply) return std::unexpected(reply.error());
    const char* text = nullptr;
    const int r = sd_bus_message_read(reply->get(), "s", &text);
    if (r < 0) return std::unexpected(CallFailure{fail_errno(-r, connection->where()).error(), ""});
    return std::string(text);
}

Result<std::string> refused(const CallFailure& failure) {
    return fail(std::errc::operation_canceled, failure.refusal);
}

}  // namespace

// Never falls back from the socket to the system bus or the reverse, because another lvsd could answer there.
Result<std::string> ask(const Source& source, const MethodCall& question) {
    auto answer = ask_at(source, question);
    if (answer) return std::move(*answer);
    if (!answer.error().refusal.empty()) return refused(answer.error());
    return std::unexpected(answer.error().error);
}

Result<std::string> fetch_description(const Source& source) {
    return ask(source, {.method = "Describe"});
}

Result<state::Overview> fetch_overview(const Source& source, const state::Selection& selection,
                                       std::uint64_t deadline_us) {
    const auto& [pattern, order, first, count, with_servers] = selection;
    const auto json = ask(source, {"Overview",
                                   {state::to_utf8(pattern), std::string(to_string(order)), first, count, with_servers},
                                   deadline_us});
    return json ? state::parse_overview(*json) : std::unexpected(json.error());
}

}  // namespace lvs::ctl
