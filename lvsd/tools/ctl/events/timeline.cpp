// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/events/timeline.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "lvsd/tools/ctl/bus.hpp"

namespace lvs::ctl {
namespace {

// A member of a later version may have written the event, so any member can be absent.
struct LooseJson {
    const boost::json::value& value;

    [[nodiscard]] LooseJson operator[](const char* name) const {
        static const boost::json::value none;
        const auto* found = value.is_object() ? value.get_object().if_contains(name) : nullptr;
        return {found != nullptr ? *found : none};
    }
    [[nodiscard]] std::string text() const { return value.is_string() ? std::string(value.get_string()) : ""; }
    [[nodiscard]] std::int64_t number() const { return value.is_int64() ? value.get_int64() : 0; }
    [[nodiscard]] Duration span() const {
        return std::chrono::microseconds(std::clamp<std::int64_t>(number(), INT64_MIN / 1000, INT64_MAX / 1000));
    }
};

TimelineEvent timeline_event(LooseJson in, LooseJson page) {
    TimelineEvent entry;
    entry.director = in["director"].text();
    entry.clock_ahead = in["clock_ahead_us"].span();
    entry.is_of_former_run = entry.director == page["director"].text() && in["run"].text() != page["run"].text();
    entry.json = boost::json::serialize(in.value);

    entry.watched.name = in["event"].text();
    auto& event = entry.watched.event;
    event.sequence = static_cast<std::uint64_t>(in["sequence"].number());
    event.time = status::WallTime(in["time_us"].span());
    event.level = level_of(in["severity"].text());
    event.subject = subject_of(in["subject"].text());
    event.object = in["object"].text();
    event.message = in["message"].text();
    event.from = in["from"].text();
    event.to = in["to"].text();
    event.reason = in["reason"].text();
    if (const auto* details = in["details"].value.if_object())
        for (const auto& each : *details)
            event.details.emplace_back(each.key(), LooseJson{each.value()}.text());
    return entry;
}

Result<std::string> fetch_page(const Connection& connection, const events::Query& query, std::uint64_t deadline_us) {
    const auto fill = [&query](sd_bus_message* m) {
        return sd_bus_message_append(m, "tttu", query.since, query.until, query.until_id, query.max);
    };
    const auto reply = connection.request("Timeline", fill, deadline_us);
    if (!reply && !reply.error().refusal.empty()) return fail(std::errc::operation_canceled, reply.error().refusal);
    if (!reply) return std::unexpected(reply.error().error);

    const char* text = "";
    (void)sd_bus_message_read(reply->get(), "s", &text);
    return text;
}

Result<boost::json::value> parse_page(const std::string& text) {
    boost::system::error_code error;
    auto page = boost::json::parse(text, error);
    if (!LooseJson{page}["events"].value.is_array() || !LooseJson{page}["notes"].value.is_array())
        return fail(std::errc::bad_message, "answer of Timeline()");
    return page;
}

}  // namespace

Result<Timeline> fetch_timeline(const Source& source, events::Query query, std::uint64_t count,
                                const std::function<bool(const TimelineEvent&)>& is_wanted, std::uint64_t deadline_us) {
    const auto connection = Connection::open(source);
    if (!connection) return std::unexpected(connection.error());
    const auto read_page = [&](const events::Query& rest) { return fetch_page(*connection, rest, deadline_us); };
    return read_timeline(read_page, query, count, is_wanted);
}

Result<Timeline> read_timeline(const ReadPage& read_page, events::Query query, std::uint64_t count,
                               const std::function<bool(const TimelineEvent&)>& is_wanted) {
    Timeline collected;
    do {
        const auto text = read_page(query);
        if (!text) return std::unexpected(text.error());
        const auto answer = parse_page(*text);
        if (!answer) return std::unexpected(answer.error());

        const LooseJson page{*answer};
        const auto& list = answer->at("events").get_array();
        for (auto each = list.rbegin(); each != list.rend() && collected.events.size() < count; ++each)
            if (auto event = timeline_event({*each}, page); is_wanted(event))
                collected.events.push_back(std::move(event));

        collected.notes.clear();
        for (const auto& note : answer->at("notes").get_array())
            collected.notes.push_back(LooseJson{note}.text());

        query.until = static_cast<std::uint64_t>(page["earlier"]["until_us"].number());
        query.until_id = static_cast<std::uint64_t>(page["earlier"]["until_id"].number());
    } while (query.until != 0 && collected.events.size() < count);

    std::ranges::reverse(collected.events);
    return collected;
}

}  // namespace lvs::ctl
