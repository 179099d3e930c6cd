// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/cluster_requests.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <boost/json.hpp>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

// "192.0.2.2", "192.0.2.2:8849"
std::optional<Endpoint> with_port(const std::string& text, std::uint16_t port) {
    const auto address = IpAddress::parse(text);
    return address ? std::optional(Endpoint{*address, port}) : parse_endpoint(text);
}

// The address at which a new director probably reaches this one.
std::optional<IpAddress> best_address(const model::Config& config, cluster::InterfaceAddresses usable) {
    const auto rank = [&config](const auto& each) {
        const auto& [prefix, interface] = each;
        const bool has_router = std::ranges::count(config.routers, interface, &model::VirtualRouter::interface) != 0;
        return std::tuple(interface != config.sync.interface, !has_router, prefix.address.family());
    };
    std::erase_if(usable, [](const auto& each) { return each.second == "lo" || each.first.address.is_link_local(); });
    return usable.empty() ? std::nullopt : std::optional(std::ranges::min_element(usable, {}, rank)->first.address);
}

std::string absent_names(const std::vector<cluster::MemberStatus>& members) {
    std::string out;
    for (const auto& member : members)
        if (!member.is_connected) out += (out.empty() ? "" : ", ") + member.name;
    return out;
}

void add_refusal(Effects& out, RequestId id, ErrorName error, std::string text) {
    out.emplace_back(Reply{id, refuse(error, std::move(text))});
}

void add_cluster_event(Effects& out, Time now, std::string text) {
    out.emplace_back(Emit{events::daemon_event(ev::cluster, Level::notice, std::move(text)), now});
}

const char* drain_state(const cluster::Counted& counted) {
    if (counted.is_in_use) return "in-use";
    if (counted.is_counting) return "counting";
    return counted.is_draining ? "draining" : "drained";
}

// Returns the files of a configuration by name; none if `entry` is null.
std::map<std::string, cluster::Bundle::File> files_in(const cluster::History::Entry* entry) {
    std::map<std::string, cluster::Bundle::File> out;
    if (const auto bundle = entry != nullptr ? cluster::decode<cluster::Bundle>(entry->files->text) : std::nullopt)
        for (const auto& file : bundle->files)
            out.emplace(file.name, file);
    return out;
}

json::array changed_files(const cluster::History::Entry* former, const cluster::History::Entry& entry) {
    auto before = files_in(former), after = files_in(&entry);
    for (const auto& [name, file] : before)
        after.try_emplace(name);

    json::array changes;
    for (const auto& [name, file] : after) {
        const auto& old = before[name];
        if (old.text == file.text) continue;

        const bool is_hidden = old.is_private || file.is_private;
        changes.push_back({{"name", name},
                           {"hidden", is_hidden},
                           {"old", is_hidden ? "" : old.text},
                           {"new", is_hidden ? "" : file.text}});
    }
    return changes;
}

}  // namespace

bool ClusterRequests::require_cluster(RequestId id, Effects& out) const {
    if (!files_.cluster.channel)
        add_refusal(out, id, ErrorName::invalid_argument,
                    "`channel` of [cluster] is false, so this director is in no cluster");
    return files_.cluster.channel;
}

bool ClusterRequests::require_key(RequestId id, Effects& out) const {
    if (!require_cluster(id, out)) return false;
    if (!replica_.key().empty() && !replica_.is_clone()) return true;
    add_refusal(out, id, ErrorName::invalid_argument,
                replica_.key().empty() ? "this director has no key; see lvsctl cluster init"
                                       : "this director is a clone, and no member; see lvsctl status");
    return false;
}

void ClusterRequests::run(Time now, RequestId id, const dbus::ClusterInit& command, const model::Config& config,
                          const cluster::InterfaceAddresses& addresses, Effects& out) {
    if (!require_cluster(id, out)) return;

    const auto listening = cluster::link_addresses(addresses, agent_.client_addresses());
    const auto own = best_address(config, listening);
    const auto via = with_port(command.address.empty() && own ? to_string(*own) : command.address, files_.cluster.port);
    if (!via) {
        add_refusal(out, id, ErrorName::invalid_argument,
                    "expected an address of this director that the new one can reach; give --address");
        return;
    }
    if (cluster::has_address(addresses, via->address) && !cluster::has_address(listening, via->address)) {
        add_refusal(out, id, ErrorName::invalid_argument,
                    to_string(via->address) +
                        " is for clients, so the replication link does not listen on it; give another --address");
        return;
    }

    add_cluster_event(out, now, "a new director is invited");
    const bool is_new = replica_.key().empty() || replica_.is_clone();
    const json::object answer{
        {"address", via->port == model::Cluster().port ? to_string(via->address) : to_string(*via)},
        {"token", replica_.invite(now)},
        {"expires_us", cluster::kTokenLife / 1us},
        {"new_key", is_new}};
    waiting_.push_back({id, now + 10s, AwaitKey{replica_.key(), json::serialize(answer)}});
}

void ClusterRequests::run(Time now, RequestId id, const dbus::ClusterJoin& command, Effects& out) {
    if (!require_cluster(id, out)) return;

    const auto via = with_port(command.address, model::Cluster().port);
    if (!via) {
        add_refusal(
            out, id, ErrorName::invalid_argument,
            fmt::format("{} is no address; copy the line that lvsctl cluster init has printed", command.address));
        return;
    }

    add_cluster_event(out, now, "asking to join the cluster of " + to_string(*via));
    replica_.join(*via, command.token, command.force ? cluster::Holdings() : holdings());
    waiting_.push_back({id, now + 60s, AwaitJoin{}});
}

// The only configuration of a new director is no history, and the join makes a copy of its files.
cluster::Holdings ClusterRequests::holdings() const {
    cluster::Holdings own{.addresses = {replica_.addresses().begin(), replica_.addresses().end()}};
    if (history_.entries().size() > 1 || !replica_.members().empty()) own.configurations = history_.hashes();
    for (const auto& [id, payload] : replica_.set(cluster::Topic::overrides).state({}).items)
        own.overrides.push_back(id);

    for (const auto& item : replica_.shared().all<AcmeCertificate>())
        own.private_keys.push_back(item.id);
    for (const auto& item : replica_.shared().all<SharedFile>())
        if (item.blob && !files_.certificates.is_on_disk(item.value.path, item.blob->text))
            own.private_keys.push_back(item.id);
    return own;
}

// A removed director still has the key, so it gets none of the next.
void ClusterRequests::run(Time now, RequestId id, const dbus::ClusterRemove& command, Effects& out) {
    if (!require_key(id, out)) return;

    const auto members = replica_.members();
    const auto is_named = [&command](const cluster::Member& each) {
        return each.name == command.member || IpAddress::parse(command.member) == each.address;
    };
    if (const auto count = std::ranges::count_if(members, is_named); count != 1) {
        add_refusal(out, id, ErrorName::invalid_argument,
                    count != 0 ? fmt::format("several members are called {}; give the address", command.member)
                               : fmt::format("no other member is called {}; see lvsctl cluster", command.member));
        return;
    }

    const auto found = std::ranges::find_if(members, is_named);
    add_cluster_event(out, now, found->name + " is removed");
    replica_.remove(now, found->id);

    const json::object answer{{"action", "remove"}};
    waiting_.push_back(
        {id, now + 10s,
         AwaitKey{replica_.change_key(now), json::serialize(answer), found->name + " is removed, but "}});
}

void ClusterRequests::run(Time now, RequestId id, const dbus::ClusterRekey&, Effects& out) {
    if (!require_key(id, out)) return;
    if (const auto absent = absent_names(replica_.members()); !absent.empty()) {
        add_refusal(out, id, ErrorName::unreachable,
                    absent + " cannot be reached, and would be locked out; nothing was changed");
        return;
    }

    add_cluster_event(out, now, "a new key is requested");
    const json::object answer{{"action", "rekey"}};
    waiting_.push_back({id, now + 10s, AwaitKey{replica_.change_key(now), json::serialize(answer)}});
}

void ClusterRequests::run(Time now, RequestId id, const dbus::Confirm&, Effects& out) {
    if (!history_.confirm(now, replica_.shared())) {
        add_refusal(out, id, ErrorName::invalid_argument,
                    "no configuration waits for a confirmation; see lvsctl history");
        return;
    }

    const auto number = history_.head(now)->revision.number;
    out.emplace_back(Emit{
        events::daemon_event(ev::reload, Level::notice, fmt::format("configuration {} is confirmed", number)), now});

    agent_.update_history(now);
    waiting_.push_back({id, now + 3s,
                        AwaitArrival{cluster::Topic::shared, replica_.shared().version(),
                                     json::serialize(json::object{{"revision", number}})}});
}

void ClusterRequests::run(Time now, RequestId id, const dbus::ReadRevision& command, Effects& out) const {
    const auto* entry = history_.find(now, command.number);
    if (entry == nullptr) {
        add_refusal(out, id, ErrorName::invalid_argument,
                    fmt::format("the history has no configuration {}; see lvsctl history", command.number));
        return;
    }

    const cluster::History::Entry* former = nullptr;
    for (const auto* each = history_.entries().data(); each != entry; ++each)
        if (!each->has_lapsed(entry->applied)) former = each;

    const json::object answer{{"number", entry->revision.number},
                              {"previous", former != nullptr ? former->revision.number : 0},
                              {"files", changed_files(former, *entry)}};
    out.emplace_back(Reply{id, {json::serialize(answer)}});
}

// ---- replies that wait ------------------------------------------------------------------------------------

void ClusterRequests::await_overrides(Time now, RequestId id, std::string answer) {
    waiting_.push_back({id, now + kStoreTimeout,
                        AwaitArrival{cluster::Topic::overrides, replica_.overrides().version(), std::move(answer)}});
}

// The store answers in a later step, and by then the driver has the blocks.
void ClusterRequests::await_blocks(Time now, RequestId id, std::string answer) {
    await_overrides(now, id, std::move(answer));
    waiting_.back().needs_blocks = true;
}

void ClusterRequests::await_counts(Time now, RequestId id, const dbus::CountConnections& command,
                                   const cluster::Counted& own) {
    const auto deadline = now + 3s;
    AwaitCounts counts{own};
    if (!command.is_local)
        counts.others.emplace(replica_, cluster::CountConnections{std::to_underlying(id), command.target}, deadline);
    waiting_.push_back({id, deadline, std::move(counts)});
}

void ClusterRequests::on_counted(cluster::DirectorId from, const cluster::Counted& counted) {
    const auto found = std::ranges::find(waiting_, RequestId{counted.question}, &Waiting::id);
    if (found == waiting_.end()) return;

    auto* counts = std::get_if<AwaitCounts>(&found->what);
    if (counts != nullptr && counts->others) counts->others->on_answer(from, counted);
}

void ClusterRequests::update(Time now, bool is_writing_blocks, Effects& out) {
    is_writing_blocks_ = is_writing_blocks;
    std::erase_if(waiting_, [&](const Waiting& each) {
        if (is_held(each)) return false;
        const auto answer =
            std::visit([&](const auto& what) { return answer_to(now, what, now >= each.deadline); }, each.what);
        if (answer) out.emplace_back(Reply{each.id, *answer});
        return answer.has_value();
    });
}

void ClusterRequests::answer_all(Time now, Effects& out) {
    for (auto& each : waiting_)
        each.deadline = now;
    update(now, false, out);
}

std::optional<Time> ClusterRequests::deadline() const {
    std::optional<Time> out;
    for (const auto& each : waiting_)
        if (!is_held(each)) out = earliest({out, each.deadline});
    return out;
}

std::optional<dbus::Answer> ClusterRequests::answer_to(Time, const AwaitArrival& what, bool is_late) const {
    const auto has_stored = [&](cluster::DirectorId id) { return replica_.has_stored(id, what.topic, what.version); };
    if (!is_late && !(has_stored(replica_.id()) && std::ranges::all_of(replica_.connected(), has_stored)))
        return std::nullopt;

    auto answer = json::parse(status::to_utf8(what.answer)).as_object();
    json::array directors{{{"name", replica_.name()}, {"arrived", true}}};
    for (const auto& member : replica_.members())
        directors.push_back(
            {{"name", member.name}, {"arrived", replica_.has_seen(member.id, what.topic, what.version)}});

    answer["stored"] = has_stored(replica_.id());
    answer["directors"] = std::move(directors);
    return dbus::Answer{json::serialize(answer)};
}

std::optional<dbus::Answer> ClusterRequests::answer_to(Time now, const AwaitCounts& what, bool is_late) const {
    if (!is_late && what.others && !what.others->is_over(now, replica_)) return std::nullopt;

    json::array directors;
    const auto add = [&directors](const std::string& name, const char* state, std::uint64_t connections) {
        directors.push_back({{"name", name}, {"state", state}, {"connections", connections}});
    };

    add(replica_.name(), drain_state(what.own), what.own.connections);
    for (const auto& member : what.others ? replica_.members() : std::vector<cluster::MemberStatus>()) {
        if (const auto* counted = what.others->answer_of(member.id))
            add(member.name, drain_state(*counted), counted->connections);
        else
            add(member.name, member.is_stopped && !member.is_connected ? "stopped" : "unknown", 0);
    }
    return dbus::Answer{json::serialize(json::object{{"directors", std::move(directors)}})};
}

std::optional<dbus::Answer> ClusterRequests::answer_to(Time, const AwaitKey& what, bool is_late) const {
    const auto absent = absent_names(replica_.members());
    const bool has_new_key = replica_.key() == what.key;
    if (has_new_key && replica_.is_key_written() && (replica_.is_shared_everywhere() || is_late))
        return dbus::Answer{what.answer};

    if (has_new_key && !agent_.key_failure().empty())
        return refuse(ErrorName::refused, what.done + agent_.key_failure());
    if (!has_new_key && !absent.empty())
        return refuse(ErrorName::unreachable,
                      what.done + "the key changes only when " + absent + " is back, or is removed, too");

    if (!is_late) return std::nullopt;
    return refuse(ErrorName::refused,
                  what.done +
                      "the key has not changed yet. It changes once every member can store it, unless another change "
                      "came between; see lvsctl status on each");
}

std::optional<dbus::Answer> ClusterRequests::answer_to(Time now, const AwaitJoin&, bool is_late) const {
    const auto& [via, connection, needs, has_key, failure, refusal, cause] = *replica_.joining();
    if (!refusal.empty()) return refuse(ErrorName::guarded, refusal);
    if (cause == cluster::CloseCause::wrong_secret)
        return refuse(ErrorName::refused,
                      to_string(via) +
                          " does not take this token. A token works once, expires, and ends with a rekey; run lvsctl "
                          "cluster init there for a new one");
    if (!failure.empty())
        return refuse(ErrorName::unreachable,
                      fmt::format("{}: {}; lvsd must run there with the key that lvsctl cluster init makes, "
                                  "and its firewall must accept this TCP port",
                                  to_string(via), failure));

    const auto& why = agent_.key_failure().empty() ? agent_.why_behind() : agent_.key_failure();
    if (has_key && !why.empty()) return refuse(ErrorName::refused, "this director has the key, but " + why);

    const bool has_joined = has_key && history_.head(now) != nullptr && agent_.runs_head(now) &&
                            history_.is_written(now) && agent_.is_history_stored(now);
    if (has_joined) {
        json::array members;
        for (const auto& member : replica_.members())
            if (member.is_connected) members.emplace_back(member.name);
        const json::object answer{{"members", std::move(members)},
                                  {"revision", history_.head(now)->revision.number},
                                  {"notes", json::array(agent_.replaced().begin(), agent_.replaced().end())}};
        return dbus::Answer{json::serialize(answer)};
    }

    if (!is_late) return std::nullopt;
    return refuse(ErrorName::unreachable,
                  has_key ? "this director has the key, but the configuration has not arrived; see lvsctl cluster"
                          : to_string(via) + " does not answer");
}

}  // namespace lvs::director
