// SPDX-License-Identifier: GPL-2.0-or-later
#include <variant>

#include "lvsd/base/io/warden_link.hpp"
#include "lvsd/tools/ctl/bus.hpp"

namespace lvs::ctl {
namespace {

// The D-Bus type of a value, and the value as sd_bus_message_append() takes it.
std::pair<const char*, const char*> on_bus(const std::string& text) {
    return {"s", text.c_str()};
}
std::pair<const char*, int> on_bus(bool truth) {
    return {"b", truth};
}
std::pair<const char*, std::uint32_t> on_bus(std::uint32_t number) {
    return {"u", number};
}
std::pair<const char*, std::uint64_t> on_bus(std::uint64_t number) {
    return {"t", number};
}

// These return a negative errno after an error.
int append_option(sd_bus_message* call, const char* name, const auto& value) {
    return sd_bus_message_append(call, "{sv}", name, on_bus(value).first, on_bus(value).second);
}
int append_option(sd_bus_message* call, const char* name, const model::DraftFiles& files) {
    int r = sd_bus_message_open_container(call, 'e', "sv");
    if (r >= 0) r = sd_bus_message_append(call, "s", name);
    if (r >= 0) r = sd_bus_message_open_container(call, 'v', "a(sayb)");
    if (r >= 0) r = sd_bus_message_open_container(call, 'a', "(sayb)");

    for (const auto& file : files) {
        if (r >= 0) r = sd_bus_message_open_container(call, 'r', "sayb");
        if (r >= 0) r = sd_bus_message_append(call, "s", file.path.c_str());
        if (r >= 0) r = sd_bus_message_append_array(call, 'y', file.text.data(), file.text.size());
        if (r >= 0) r = sd_bus_message_append(call, "b", int{file.is_restricted});
        if (r >= 0) r = sd_bus_message_close_container(call);
    }

    for (int open = 3; r >= 0 && open > 0; --open)
        r = sd_bus_message_close_container(call);
    return r;
}

struct AppendArgument {
    int operator()(const auto& value) const {
        return sd_bus_message_append(call, on_bus(value).first, on_bus(value).second);
    }
    int operator()(const CallOptions& options) const {
        int r = sd_bus_message_open_container(call, 'a', "{sv}");
        for (const auto& option : options) {
            const auto append = [&](const auto& value) { return append_option(call, option.first.c_str(), value); };
            if (r >= 0) r = std::visit(append, option.second);
        }
        return r < 0 ? r : sd_bus_message_close_container(call);
    }

    sd_bus_message* call;
};

std::expected<std::string, CallFailure> ask_at(const Source& source, const MethodCall& question) {
    const auto connection = Connection::open(source);
    if (!connection) {
        const auto warden =
            source.bus == BusKind::socket ? call_warden(source.socket, std::chrono::seconds(1)) : std::nullopt;
        return std::unexpected(CallFailure{connection.error(), warden ? warden->sentence : ""});
    }

    const std::string_view method = question.method;
    if (!source.person.empty() && method != "Describe" && method != "Overview") {  // an older lvsd lacks SetUser()
        const auto named =
            connection->request("SetUser", [&](sd_bus_message* call) { return AppendArgument{call}(source.person); });
        if (!named && named.error().error.code == std::errc::timed_out) return std::unexpected(named.error());
    }

    const auto fill = [&question](sd_bus_message* call) {
        int r = 0;
        for (const auto& argument : question.arguments)
            if (r >= 0) r = std::visit(AppendArgument{call}, argument);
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

Result<status::Overview> fetch_overview(const Source& source, const status::Selection& selection,
                                        std::uint64_t deadline_us) {
    const auto& [pattern, order, first, count, with_servers] = selection;
    const auto json =
        ask(source, {"Overview",
                     {status::to_utf8(pattern), std::string(to_string(order)), first, count, with_servers},
                     deadline_us});
    return json ? status::parse_overview(*json) : std::unexpected(json.error());
}

}  // namespace lvs::ctl
