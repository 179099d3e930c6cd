// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/timeline/io/timeline.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvs::timeline {
namespace {

namespace json = boost::json;

constexpr std::size_t kMessageBytes = 128U << 10U;  // an override waits behind at most this much
constexpr std::size_t kPageBytes = 1U << 20U;

// Empty if the record is invalid.
json::object event_in(const Record& record) {
    boost::system::error_code error;
    auto value = json::parse(record.json, error);
    return value.is_object() ? std::move(value.as_object()) : json::object();
}

std::string text_in(const json::value& event, const char* pointer) {
    boost::system::error_code error;
    const auto* found = event.find_pointer(pointer, error);
    return found != nullptr && found->is_string() ? std::string(found->get_string()) : "";
}

json::object shown(const Record& record) {
    auto out = event_in(record);
    const auto* own = out["time_us"].if_int64();
    const auto ahead = own == nullptr ? 0 : static_cast<std::int64_t>(static_cast<std::uint64_t>(*own) - record.time);
    out["time_us"] = record.time;
    out["director"] = status::to_utf8(record.director);
    out["run"] = fmt::format("{:016x}", record.run);
    out["clock_ahead_us"] = ahead;
    return out;
}

}  // namespace

void Timeline::add(Record own) {
    if (unstored_.size() < kMaxUnstored)
        unstored_.push_back(std::move(own));
    else
        ++lost_;
}

void Timeline::receive(Clocks now, PeerMessage message) {
    if (std::holds_alternative<Connected>(message.content)) peers_[message.peer] = {.epoch = message.epoch};
    if (std::holds_alternative<Disconnected>(message.content)) peers_.erase(message.peer);
    const auto found = peers_.find(message.peer);
    if (found == peers_.end()) return;
    auto& peer = found->second;

    if (auto* question = std::get_if<cluster::WantEvents>(&message.content)) {
        peer.question = std::move(*question);
        peer.question_time = now.monotonic;
    }

    auto* answer = std::get_if<cluster::Events>(&message.content);
    if (answer == nullptr || !peer.asked) return;
    std::erase_if(answer->records, [this](const Record& each) {
        return each.run == run_ || bytes_of(each) > kMessageBytes || event_in(each).empty();
    });
    correct_times(*answer, *std::exchange(peer.asked, std::nullopt), now);
    if (peer.question)  // it needs no echo
        for (const auto& each : answer->records)
            peer.question->known[each.run] = std::max(peer.question->known[each.run], each.sequence);

    peer.answer = std::move(*answer);
    if (peer.losses != store_.losses()) peer.answer = {};  // it continues a file that is gone
    if (check(store_.add(peer.answer.records))) peer.answer.records.clear();
}

bool Timeline::check(const Result<void>& done) {
    if (!done) failure_ = done.error().context;
    return done.has_value();
}

std::optional<cluster::WantEvents> Timeline::next_question(Clocks now, Peer& peer) {
    if (peer.asked) return std::nullopt;

    if (peer.losses != store_.losses()) peer.answer = {};
    peer.losses = store_.losses();
    if (!check(store_.add(peer.answer.records))) return std::nullopt;
    peer.answer.records.clear();

    auto known = store_.known();
    if (!known) {
        failure_ = known.error().context;
        return std::nullopt;
    }
    peer.asked = now.monotonic;
    return cluster::WantEvents{*std::move(known), peer.answer.last};
}

std::optional<cluster::Events> Timeline::next_answer(Clocks now, Peer& peer) {
    if (!peer.question) return std::nullopt;

    auto& question = *peer.question;
    cluster::Events answer{{}, question.after, run_, microseconds_of(now.wall), now.monotonic - peer.question_time};
    std::size_t bytes = 0;
    const auto take = [&](std::uint64_t id, Record record) {
        answer.last = id;
        if (record.sequence <= question.known[record.run]) return true;
        bytes += record.json.size();
        answer.records.push_back(std::move(record));
        return bytes < kMessageBytes;
    };
    if (!check(store_.visit_after(question.after, take))) return std::nullopt;

    question.after = answer.last;
    if (answer.records.empty()) return std::nullopt;
    peer.question.reset();
    return answer;
}

std::vector<PeerMessage> Timeline::flush(Clocks now) {
    failure_.clear();
    if (check(store_.add(unstored_))) unstored_ = std::vector<Record>();
    std::vector<PeerMessage> out;
    for (auto& [id, peer] : peers_)
        if (auto question = next_question(now, peer)) out.push_back({id, peer.epoch, *std::move(question)});
    for (auto& [id, peer] : peers_)
        if (auto answer = next_answer(now, peer)) out.push_back({id, peer.epoch, *std::move(answer)});
    return out;
}

std::string Timeline::read(const events::Query& query, const std::string& director, std::vector<std::string> notes) {
    json::array found;
    json::value earlier;
    auto rest = query;
    std::size_t bytes = 0;
    const auto take = [&](std::uint64_t id, const Record& record) {
        if (found.size() >= std::min(query.max, events::Query::kMax) || bytes >= kPageBytes) {
            earlier = json::object{{"until_us", rest.until}, {"until_id", rest.until_id}};
            return false;
        }
        rest.until = record.time;
        rest.until_id = id;
        bytes += record.json.size();
        found.push_back(shown(record));
        return true;
    };
    if (const auto done = store_.visit_span(query, take); !done) notes.push_back("cannot read " + done.error().context);
    std::reverse(found.begin(), found.end());

    if (!failure_.empty()) notes.push_back("the latest events are only in `lvsctl events --local`: " + failure_);
    if (lost_ != 0) notes.push_back(fmt::format("{} events are missing, because the disk refused them", lost_));
    if (store_.losses() != 0) notes.emplace_back("events may be missing, because their file was damaged or removed");
    json::array sentences;
    for (const auto& note : notes)
        sentences.emplace_back(status::to_utf8(note));

    return json::serialize(json::object{{"director", status::to_utf8(director)},
                                        {"run", fmt::format("{:016x}", run_)},
                                        {"events", std::move(found)},
                                        {"earlier", earlier},
                                        {"notes", sentences}});
}

Result<std::string> Timeline::read_stored(std::string path, const events::Query& query) {
    Store store(std::move(path));
    const auto readable = store.visit_span(query, [](std::uint64_t, const Record&) { return false; });
    if (!readable) return std::unexpected(readable.error());
    return Timeline(std::move(store)).read(query, "", {});
}

std::vector<events::AlertName> Timeline::open_alerts(const std::string& director) {
    std::map<std::string, events::AlertName> open;
    (void)store_.visit_alerts(director, [&open](std::uint64_t, const Record& record) {
        const json::value event = event_in(record);
        const auto id = text_in(event, "/details/id");
        open[id] = {id, text_in(event, "/details/kind"), text_in(event, "/details/service"),
                    text_in(event, "/message")};
        if (text_in(event, "/to") != "firing") open.erase(id);
        return true;
    });

    std::vector<events::AlertName> names;
    for (auto& [id, name] : open)
        names.push_back(std::move(name));
    return names;
}

}  // namespace lvs::timeline
