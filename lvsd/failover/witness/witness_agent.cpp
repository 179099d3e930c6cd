// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/witness_agent.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::director {
namespace {

constexpr Duration kSessionClosing = std::chrono::milliseconds(100);
constexpr Duration kLongestFailover = std::chrono::seconds(3);  // from the end of the election to the grant
constexpr Duration kTrialInterval = std::chrono::seconds(30), kTrialRetry = std::chrono::seconds(5);
constexpr std::size_t kMaxPortions =
    32;  // about 200 election states, and at most a third of what lvsd-witness can report

std::set<model::ListId> host_names_of(const std::optional<model::Witness>& settings) {
    std::set<model::ListId> names;
    if (!settings) return names;

    for (const auto& url : settings->etcd) {
        const auto host = model::parse_etcd_url(url).value_or(model::EtcdUrl{}).host;
        if (host.empty() || IpAddress::parse(host)) continue;
        for (const auto family : {Family::ipv4, Family::ipv6})
            names.insert({host, family});
    }
    return names;
}

std::string first_of(const std::vector<IpAddress>& addresses) {
    return to_string(addresses.front()) + and_more(addresses.size() - 1);
}

}  // namespace

// ---- inputs -----------------------------------------------------------------------------------------------

void WitnessAgent::on_grant_request(model::GrantRequest request) {
    if (!settings()) return;
    ++inputs_;
    request_ = std::move(request);
}

void WitnessAgent::on_peers(const heartbeat::Peers& peers) {
    const auto is_master = [](const auto& entry) { return entry.second.is_master; };
    const auto before = std::exchange(peers_, {});
    for (const auto& peer : peers.list)
        peers_[peer.id] = {.name = peer.name,
                           .answers = peer.answers(),
                           .is_deaf = peer.is_deaf(),
                           .is_master = std::ranges::any_of(peer.election_states, is_master)};
    if (peers_ != before) ++inputs_;
}

void WitnessAgent::on_ballot(Time now, const heartbeat::Ballot& ballot) {
    if (!arbiter_) return;

    // A promise would never reach a deaf director, and would only keep this one from the lease.
    const bool is_deaf = peers_.contains(ballot.director) && peers_.at(ballot.director).is_deaf;
    if (is_deaf && ballot.vote.kind == heartbeat::Vote::Kind::request) return;

    ++inputs_;
    last_ballots_[ballot.director] = now;
    out_.add(ReceivedBallot{ballot});
}

void WitnessAgent::on_progress(witness::Progress progress) {
    ++inputs_;
    for (auto& ballot : progress.ballots)
        out_.add(std::move(ballot));
}

void WitnessAgent::on_tried(Time now, std::string failure) {
    ++inputs_;
    trial_failure_ = std::move(failure);
    next_trial_ = now + (trial_failure_.empty() ? kTrialInterval : kTrialRetry);
}

void WitnessAgent::run(Time now, const Call& call, const dbus::Takeover& command) {
    if (!arbiter_) {
        out_.refuse(call.id, ErrorName::refused, "there is no witness, so a backup takes over by itself");
        return;
    }

    const auto addresses = unserved(now, {});
    if (addresses.empty()) {
        out_.refuse(call.id, ErrorName::refused,
                    "this director waits for no address that nobody serves; lvsctl routers shows the masters, "
                    "and lvsctl switchover moves them");
        return;
    }
    if (!command.force) {
        out_.refuse(call.id, ErrorName::guarded,
                    fmt::format("another director may still have {}; make sure that the others are switched "
                                "off, and then add --force",
                                first_of(addresses)));
        return;
    }

    out_.emit(now, events::daemon_event(ev::override_changed, Level::notice, "this director: takeover",
                                        {{"override", "takeover"}}));
    handoff_.set(&Handoff::is_forced, true);
    ++inputs_;
    out_.add(Reply{call.id, {R"({"action":"takeover"})"}});
}

// ---- the step ---------------------------------------------------------------------------------------------

std::uint64_t WitnessAgent::sources() const {
    return inputs_ + config_.reloads() + out_.desired().election_states.generation;
}

Deadline WitnessAgent::deadline() const {
    const bool is_behind = request_ && updated_.is_behind(sources());
    if (is_behind) return kAtOnce;
    return earliest({next_expiry_, next_trial_});
}

// A name keeps its last addresses, because etcd proves its identity itself. A name often lacks one family, and that is
// no fault. lvsd-witness reports a name that has no address at all.
void WitnessAgent::on_list(const model::ListAnswer& answer) {
    constexpr std::size_t kMaxAddresses = 16;  // for each family
    if (!answer.servers || answer.servers->empty()) return;

    auto hosts = handoff_->witness_hosts;
    auto& addresses = hosts[answer.id.name];
    std::erase_if(addresses, [&answer](const IpAddress& each) { return each.family() == answer.id.family; });
    for (const auto& server : *answer.servers | std::views::take(kMaxAddresses))
        addresses.insert(server.address.address);
    handoff_.set(&Handoff::witness_hosts, hosts);
}

void WitnessAgent::update_names() {
    const auto& trial = out_.desired().witness_trial;
    if (named_.catch_up(config_.reloads() + trial.generation)) {
        auto names = host_names_of(settings());
        names.merge(host_names_of(trial.value));

        ListsWanted wanted{config_.written().global.checker_user};
        for (const auto& name : names)
            wanted.requests.push_back({name, true, static_cast<std::uint32_t>(config_.reloads())});
        own_.witness_lists.set(std::move(wanted));

        auto hosts = handoff_->witness_hosts;
        std::erase_if(hosts, [&names](const auto& entry) { return !names.contains({entry.first}); });
        handoff_.set(&Handoff::witness_hosts, hosts);
    }
    own_.witness_hosts.set(handoff_->witness_hosts);
}

void WitnessAgent::update(Time now, const Observed& observed) {
    if (config_.reloads() == 0) return;
    update_names();

    if (!settings()) request_.reset();
    if (!arbiter_) begun_ = now;
    arbiter_ = request_ ? observed.arbiter : nullptr;
    if (!updated_.catch_up(sources()) && !has_come(deadline(), now)) return;

    update_identity();
    end_force(now);
    read_election_states(now);
    own_.arbiter.set(request_ ? std::optional(settings_of_arbiter()) : std::nullopt);
    update_routine_trial(now);

    find_expiring(now);
    find_lost(now);
    own_.grants.set(arbiter_ ? std::optional(arbiter_->grants()) : std::nullopt);

    is_usable_.set(!arbiter_ || why_no_lease(now).empty());
    own_.can_get_grants.set(is_usable_.value || handoff_->is_forced || why_no_promise(now).empty());
    show(now);
}

// The operator's word is about one outage.
void WitnessAgent::end_force(Time now) {
    if (!settings()) handoff_.set(&Handoff::is_forced, false);
    if (!arbiter_) return;

    const auto reasons = arbiter_->reasons(now);
    const bool has_nothing_to_serve = arbiter_->grants().ends.empty() && unserved(now, {}).empty();
    if (reasons.lease || reasons.promise || has_nothing_to_serve) handoff_.set(&Handoff::is_forced, false);
}

// The key keeps a cluster together before its members have met, and their replicated entries do while the key changes.
// Each entry has a random number, whereas a copy of a machine may have the ID of its original.
std::vector<std::uint64_t> WitnessAgent::cluster_numbers() const {
    if (replica_.key().empty()) return {};

    std::set numbers{hash_of(heartbeat::derive_key(replica_.key(), "cluster in the witness"))};
    for (const auto& entry : replica_.shared().all<cluster::Member>())
        numbers.insert(entry.id.writer);
    return {numbers.begin(), numbers.end()};
}

void WitnessAgent::update_identity() {
    const auto& link = out_.desired().cluster;
    if (!identified_.catch_up(config_.reloads() + link.generation + replica_.shared().generation())) return;

    cluster_numbers_ = cluster_numbers();
    states_key_ = heartbeat::derive_key(link.value.key, "election states in the witness");
}

witness::Settings WitnessAgent::settings_of_arbiter() const {
    witness::Settings out{.own = replica_.id(),
                          .name = replica_.name(),
                          .ttl = settings()->ttl,
                          .cluster = cluster_numbers_,
                          .is_clone = replica_.is_clone(),
                          .election_states = sealed_election_states(),
                          .request = *request_,
                          .is_forced = handoff_->is_forced};

    for (const auto& [id, other] : others()) {
        out.others.insert(id);
        if (!other.answers) out.unheard.insert(id);
    }
    return out;
}

// The connection that renews the lease outlives its certificate and its password, so only a new one shows that.
void WitnessAgent::update_routine_trial(Time now) {
    const bool has_other_alert = arbiter_ && !why_no_lease(now).empty();
    if (tried_ != settings() || has_other_alert) {
        tried_ = settings();
        trial_failure_.clear();
        own_.routine_trial.set(std::nullopt);
        next_trial_ = tried_ ? Deadline(now + kTrialInterval) : std::nullopt;
    }

    if (!has_come(next_trial_, now)) return;
    next_trial_.reset();
    own_.routine_trial.replace(tried_);
}

// It compares with the former grants, too, because lvsd may have slept through their end.
void WitnessAgent::find_expiring(Time now) {
    next_expiry_.reset();
    if (!arbiter_) {
        expiring_.clear();
        return;
    }

    const auto& grants = arbiter_->grants();
    witness::Addresses ending;
    if (const auto& former = own_.grants.value)
        for (const auto& [address, end] : former->ends)
            if (std::max(end, grants.end_of(address)) <= now + kSessionClosing) ending.insert(address);
    if (!ending.empty()) expired_ = now;
    silent_.insert(ending.begin(), ending.end());

    std::erase_if(expiring_, [&](const IpAddress& address) {
        return grants.ends.contains(address) || now >= expired_ + witness::kRenewal;
    });
    expiring_.merge(ending);

    for (const auto& [address, end] : grants.ends)
        next_expiry_ = earliest({next_expiry_, if_after(now, end - kSessionClosing), if_after(now, end)});
}

bool WitnessAgent::has_select_one(const IpAddress& address) const {
    const auto is_here = [&address](const Endpoint& listener) { return model::listens_on(listener, address); };
    return std::ranges::any_of(config_.engine().config().services, [&](const model::VirtualService& service) {
        return service.select == model::Select::one && std::ranges::any_of(addresses_of(service), is_here);
    });
}

// A master whose grant ends only falls silent, and its sessions wait. But a server with `select = "one"` must not keep
// a session, with its locks, while another director brings new ones.
void WitnessAgent::find_lost(Time now) {
    if (!arbiter_) {
        silent_.clear();
        return;
    }

    for (const auto& address : std::exchange(silent_, {})) {
        if (now < arbiter_->grants().end_of(address)) continue;

        const bool has_other_holder =
            arbiter_->is_served_elsewhere(now, address) || !arbiter_->requested().contains(address);
        auto& state = has_other_holder || has_select_one(address) ? lost_ : silent_;
        state.insert(address);
    }
}

// ---- election states --------------------------------------------------------------------------------------

// A master only answers, so it writes no election states for a backup that is dead.
std::vector<std::string> WitnessAgent::sealed_election_states() const {
    const auto& states = out_.desired().election_states.value;
    const bool is_backup = !std::ranges::all_of(states, &heartbeat::ElectionState::is_master);
    const auto needs_them = [&](const auto& entry) {
        const bool has_written = std::ranges::count(witnessed_.value, entry.first, &heartbeat::Peer::id) != 0;
        return !entry.second.answers && (is_backup || has_written);
    };

    std::vector<std::string> sealed;
    if (std::ranges::any_of(others(), needs_them)) {
        auto portions = heartbeat::in_portions(states);
        if (portions.size() > kMaxPortions) portions.resize(kMaxPortions);
        for (auto& portion : portions) {
            heartbeat::Message message;
            message.kind = heartbeat::Kind::election_states;
            message.from = replica_.id();
            message.election_states = std::move(portion);
            const auto bytes = heartbeat::write(message, states_key_);
            sealed.emplace_back(bytes.begin(), bytes.end());
        }
    }
    return sealed;
}

void WitnessAgent::read_election_states(Time now) {
    if (!arbiter_) {
        witnessed_.set({});
        return;
    }

    std::vector<heartbeat::Peer> peers;
    for (const auto* key : arbiter_->lease().living_keys(now)) {
        heartbeat::Peer peer{.id = key->id.director, .name = key->name, .way = heartbeat::Way::witness};
        for (const auto& sealed : key->election_states) {
            const auto message = heartbeat::read(std::vector<std::uint8_t>(sealed.begin(), sealed.end()), states_key_);
            if (!message || message->from != peer.id) continue;
            for (const auto& state : message->election_states)
                peer.election_states.emplace(state.group, state);
        }
        if (!peer.election_states.empty() && others().contains(peer.id)) peers.push_back(std::move(peer));
    }
    witnessed_.set(std::move(peers));
}

// ---- facts ------------------------------------------------------------------------------------------------

std::map<cluster::DirectorId, WitnessAgent::Other> WitnessAgent::others() const {
    auto out = peers_;
    for (const auto& member : replica_.members())
        out.try_emplace(member.id, Other{member.name});
    out.erase(replica_.id());
    return out;
}

std::string WitnessAgent::why_no_promise(Time now) const {
    const auto all = others();
    std::vector<std::string> silent;
    for (const auto& [id, other] : all) {
        // A master that requests nothing has no witness in its configuration, so it promises nothing either.
        const bool votes = last_ballots_.contains(id) && now < last_ballots_.at(id) + witness::kRecent;
        if (!other.answers || (other.is_master && !votes)) silent.push_back(other.name);
    }
    if (all.empty()) return "this director knows no other member";
    return silent.empty() ? "" : fmt::format("no answer from {}", fmt::join(silent, ", "));
}

std::string WitnessAgent::why_no_lease(Time now) const {
    const auto& lease = arbiter_->lease();
    if (now >= std::max(begun_, lease.answered()) + witness::kRecent)
        return lease.failure().empty() ? "etcd answers too slowly" : lease.failure();
    if (lease.is_beside_original()) return "this director is a clone, and a member of its cluster may still run";
    return lease.obstacle();
}

std::vector<IpAddress> WitnessAgent::unserved(Time now, Duration at_least) const {
    std::vector<IpAddress> out;
    for (const auto& [address, since] : arbiter_->waiting())
        if (now >= since + at_least && !arbiter_->is_served_elsewhere(now, address)) out.push_back(address);
    return out;
}

// ---- the status -------------------------------------------------------------------------------------------

status::Problems WitnessAgent::find_problems(Time now) const {
    using status::Cause;
    status::Problems problems;
    const auto no_lease = why_no_lease(now);
    const auto addresses = unserved(now, kLongestFailover);
    if (!addresses.empty() && !no_lease.empty() && !handoff_->is_forced) {
        const auto no_promise = why_no_promise(now);
        const auto detail = fmt::format("{}; witness: {}", no_promise.empty() ? "no promise" : no_promise, no_lease);
        problems.push_back({Cause::no_lease, detail, first_of(addresses)});
    }

    if (handoff_->is_forced) problems.push_back({Cause::takeover_forced});
    add_error(problems, Cause::witness_failed, no_lease);
    if (!trial_failure_.empty())
        problems.push_back({Cause::witness_failed, "a new connection fails: " + trial_failure_});
    if (replica_.key().empty()) problems.push_back({Cause::witness_without_key});
    if (!no_lease.empty()) return problems;

    // During a move, and until a challenge has ended, a key may still have the address.
    for (const auto& address : arbiter_->requested()) {
        const auto* holder = arbiter_->lease().holder_of(address);
        if (holder == nullptr || !arbiter_->is_served_elsewhere(now, address)) continue;

        const auto waiting = arbiter_->waiting().find(address);
        const bool is_stuck = waiting != arbiter_->waiting().end() && now > waiting->second + 2 * settings()->ttl;
        if (others().contains(holder->id.director) && !is_stuck) continue;

        problems.push_back({Cause::leased_elsewhere, holder->name, to_string(address)});
        break;
    }
    return problems;
}

void WitnessAgent::show(Time now) {
    auto problems = arbiter_ ? find_problems(now) : status::Problems();
    for (const auto& problem : problems) {
        if (std::ranges::count(problems_.value, problem.cause, &status::Problem::cause) != 0) continue;
        const auto alert = alert_of(problem, {});
        out_.emit(now, events::daemon_event(ev::vrrp_problem, Level::warning, alert.summary + ": " + alert.detail));
    }
    if (arbiter_ && problems.empty() && !problems_.value.empty())
        out_.emit(now, events::daemon_event(ev::vrrp_problem, Level::notice, "the witness works again"));
    problems_.set(std::move(problems));

    if (!arbiter_) {
        shown_.set({});
        return;
    }
    const auto reasons = arbiter_->reasons(now);
    const auto answered = arbiter_->lease().answered();
    shown_.set({.configured = true,
                .reachable = answered != Time{} && now < answered + witness::kRecent,
                .lease = reasons.lease,
                .promise = reasons.promise,
                .forced = handoff_->is_forced});
}

void WitnessAgent::describe(Readings& readings) const {
    readings.problems.insert(readings.problems.end(), problems_.value.begin(), problems_.value.end());
    readings.cluster.witness = shown_.value;
}

}  // namespace lvs::director
