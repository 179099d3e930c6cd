// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>
#include <utility>

#include "lvsd/cluster/heartbeat/member.hpp"

namespace lvs::heartbeat {
namespace {

// A director that has heard no other director slows down after kEagerTicks. A newcomer is still found at once, because
// it sends its own hellos.
constexpr std::uint64_t kEagerTicks = 5;
constexpr Duration kLonelyInterval = std::chrono::seconds(2);
constexpr std::uint8_t kHops = 255;                              // proves that no router forwarded the packet
constexpr Duration kHaste = std::chrono::milliseconds(50);       // minimum gap between reports, or between challenges
constexpr Duration kChallengeTimeout = std::chrono::seconds(5);  // timeout for the answer to a challenge
constexpr Duration kWrongKeyShown = std::chrono::seconds(10);
constexpr unsigned kNewKeyTicks = 3;
constexpr std::size_t kMaxCandidates = 16;

template <class T>
void add_once(std::vector<T>& list, const T& item, std::size_t max) {
    if (list.size() < max && std::ranges::find(list, item) == list.end()) list.push_back(item);
}

// A reinstalled director gets a second entry if it appears before its first one counts as gone. This removes the first.
void remove_replaced(std::vector<Known>& all, Time now, Effects& out) {
    const auto replaced = std::ranges::find_if(all, [&](const Known& old) {
        const auto had_address = [&old](const Path& path) {
            return std::ranges::count(old.member.paths, path.address, &Path::address) != 0;
        };
        const auto is_successor = [&](const Known& next) {
            return now - next.member.last_seen <= kSilence &&
                   next.member.last_report.name == old.member.last_report.name &&
                   std::ranges::any_of(next.member.paths, had_address);
        };
        return now - old.member.last_seen > kSilence && std::ranges::any_of(all, is_successor);
    });
    if (replaced == all.end()) return;

    out.notices.push_back({Notice::Kind::changed, replaced->member});
    all.erase(replaced);
}

}  // namespace

std::uint64_t router_id(std::uint8_t vrid, const IpAddress& address) {
    return hash_of(std::to_string(vrid) + " " + lvs::to_string(address));
}

IpAddress group_of(Family family) {
    return *IpAddress::parse(family == Family::ipv4 ? "224.0.0.18" : "ff02::12");
}

std::string_view to_string(Ignored reason) {
    constexpr std::array<std::string_view, kIgnored> kNames{"malformed", "format",  "authentication", "stranger",
                                                            "replay",    "session", "full",           "cluster"};
    return kNames.at(static_cast<std::size_t>(reason));
}

Channel::Channel(std::uint64_t session) : session_(session) {}
Channel::~Channel() = default;

void Channel::configure(Settings settings) {
    if (!settings_.key.empty() && settings.key != settings_.key) new_key_ticks_ = kNewKeyTicks;
    if (settings.key != settings_.key) wrong_key_.reset();
    on_other_tables();
    settings_ = std::move(settings);

    std::erase_if(known_,
                  [this](const Known& known) { return settings_.removed.contains(known.member.last_report.id); });
    std::ranges::sort(settings_.ids);

    std::erase_if(answered_, [this](const IpAddress& address) {
        return std::ranges::find(settings_.peers, address) == settings_.peers.end();
    });
    for (const auto& known : known_)
        for (const auto& path : known.member.paths)
            note_answer(path.address);
}

void Channel::note_answer(const IpAddress& from) {
    if (std::ranges::find(settings_.peers, from) != settings_.peers.end()) add_once(answered_, from, kMaxTargets);
}

void Channel::set_digest(std::shared_ptr<const ConfigDigest> digest) {
    digest_ = std::move(digest);
}

// ---- our own state ----------------------------------------------------------------------------------------

void Channel::set_report(Time now, Report report, std::vector<IpAddress> advert_senders, Effects& out) {
    advert_senders_ = std::move(advert_senders);
    if (advert_senders_.size() > kMaxTargets) advert_senders_.resize(kMaxTargets);

    if (report.roles.size() > kMaxRoles) report.roles.resize(kMaxRoles);
    config_since_ = now - report.config_age;
    report.config_age = {};
    if (report == report_) return;

    if (report.roles != report_.roles) on_other_tables();
    report_ = std::move(report);
    mastered_.clear();
    for (const auto& role : report_.roles)
        if (role.role == RouterRole::master) mastered_.push_back(role.router);
    std::ranges::sort(mastered_);

    for (auto& known : known_) {
        update_contests(now, known, out);
        compare(now, known, out);
    }
    send_reports_soon(now, out);
}

void Channel::set_choices(Time now, std::vector<Choice> choices, Effects& out) {
    if (choices == choices_) return;
    choices_ = std::move(choices);
    on_other_tables();
    send_reports_soon(now, out);
}

void Channel::send_reports_soon(Time now, Effects& out) {
    if (now - sent_ >= kHaste)
        send_reports(now, out);
    else
        next_ = std::min(next_, sent_ + kHaste);
}

void Channel::tick(Time now, Effects& out) {
    if (now < next_) return;

    remove_foreign(now, out);
    remove_replaced(known_, now, out);
    if (new_key_ticks_ != 0) --new_key_ticks_;

    for (auto& known : known_) {
        auto& member = known.member;
        // Silence counts until the tick was due. If this director has paused, the other one may have paused with it.
        if (member.state == PeerState::present && next_ - member.last_seen > kSilence) {
            member.state = PeerState::gone;
            member.since = now;
            out.notices.push_back({Notice::Kind::gone, member});
        }

        known.forget_old(now, settings_.networks);
        update_networks(known, out);
        if (known.forget_choices(now)) out.notices.push_back({Notice::Kind::changed, member});
        update_contests(now, known, out);
        compare(now, known, out);
    }
    std::erase_if(candidates_, [now](const Candidate& one) { return now - one.since > kChallengeTimeout; });

    update_relays(now);
    update_adverts(out);
    send_hellos(now, out);
    find_networks(out);
    send_reports(now, out);

    if (!known_.empty() || !candidates_.empty() || !advert_senders_.empty()) lonely_ticks_ = 0;
    ++lonely_ticks_;
    next_ = now + (lonely_ticks_ > kEagerTicks ? kLonelyInterval : kInterval);
}

void Channel::leave(Time /*now*/, Effects& out, bool is_final) {
    Message bye;
    bye.is_final = is_final;
    bye.kind = Kind::bye;
    for (const auto& known : known_) {
        bye.to = known.session;
        for (const auto& path : known.member.paths)
            if (known.session != 0) send(bye, path.address, path.interface, out);
    }
}

// ---- messages of others -----------------------------------------------------------------------------------

void Channel::receive(Time now, const Arrival& arrival, std::span<const std::uint8_t> bytes, Effects& out) {
    next_ = std::min(next_, now + kInterval);
    if (settings_.key.empty() && !trusts(arrival)) {
        ignore(Ignored::stranger);
        return;
    }

    const auto message = read(bytes, settings_.key);
    if (!message) {
        // Other clusters are there, too.
        const bool is_elsewhere = arrival.is_multicast && !has_link(arrival.interface);
        const bool has_wrong_key = message.error() == Ignored::authentication && !is_elsewhere && new_key_ticks_ == 0;
        if (has_wrong_key && (known_.empty() || is_expected(arrival.source))) wrong_key_ = {arrival.source, now};
        ignore(message.error());
        return;
    }
    if (wrong_key_ && wrong_key_->first == arrival.source) wrong_key_.reset();
    if (message->from == session_ || message->from == 0) return;  // our own hello

    const auto from = std::ranges::find(known_, message->from, &Known::session);
    if (from == known_.end())
        on_stranger(now, arrival, *message, out);
    else if (message->kind != Kind::hello && message->to != session_)
        ignore(Ignored::session);
    else if (!from->window.accept(message->counter))
        ignore(Ignored::replay);
    else
        on_member(now, arrival, *message, *from, out);
}

bool Channel::has_link(const std::string& interface) const {
    return std::ranges::count(settings_.links, interface, &Link::interface) != 0;
}

bool Channel::trusts(const Arrival& arrival) const {
    return arrival.hops == kHops &&
           (has_link(arrival.interface) || std::ranges::find(settings_.peers, arrival.source) != settings_.peers.end());
}

// A sender of adverts for one of our virtual routers shares that router, even if it has other addresses. Returns 0 if
// no id of the message counts.
std::uint64_t Channel::common_id(const Arrival& arrival, const Message& message) const {
    const bool sends_adverts = std::ranges::count(advert_senders_, arrival.source) != 0;
    for (const auto id : message.ids)
        if (sends_adverts || std::ranges::binary_search(settings_.ids, id)) return id;
    return 0;
}

// The roles count, too: a message has room for only a few ids.
bool Channel::is_of_cluster(const Arrival& arrival, const Message& message) const {
    const auto is_ours = [this](std::uint64_t id) { return std::ranges::binary_search(settings_.ids, id); };
    return common_id(arrival, message) != 0 || std::ranges::any_of(message.report.roles, is_ours, &Role::router);
}

bool Channel::is_expected(const IpAddress& sender) const {
    const auto has_it = [&sender](const Known& known) {
        return std::ranges::count(known.member.paths, sender, &Path::address) != 0;
    };
    return std::ranges::count(advert_senders_, sender) != 0 || std::ranges::count(settings_.peers, sender) != 0 ||
           std::ranges::count(settings_.members, sender) != 0 || std::ranges::any_of(known_, has_it);
}

// After a reload on either side, a director may belong to another cluster.
void Channel::remove_foreign(Time now, Effects& out) {
    std::erase_if(known_, [&](const Known& known) {
        const bool is_foreign = known.foreign_since && now - *known.foreign_since > kSilence;
        if (is_foreign) out.notices.push_back({Notice::Kind::changed, known.member});
        return is_foreign;
    });
}

// An unknown session is not trusted until it has returned the nonce of our challenge.
void Channel::on_stranger(Time now, const Arrival& arrival, const Message& message, Effects& out) {
    const bool has_all_ids = !message.ids.empty() && message.ids.size() < kIdsPerMessage;
    if (message.kind == Kind::hello && has_all_ids && !is_of_cluster(arrival, message)) {
        ignore(Ignored::cluster);
        return;
    }

    const bool is_for_us = message.to == session_;
    auto candidate = std::ranges::find(candidates_, message.from, &Candidate::session);
    const bool answers_challenge = message.kind == Kind::report && is_for_us && candidate != candidates_.end() &&
                                   message.nonce == candidate->nonce;
    if (answers_challenge) {
        if (admit(now, arrival, message, out))
            candidates_.erase(candidate);
        else  // without a pause, two full directors would challenge each other forever
            candidate->challenged = now + kChallengeTimeout;
        return;
    }

    if (message.kind == Kind::bye) return;
    if (message.kind != Kind::hello && !is_for_us) ignore(Ignored::session);
    if (message.kind == Kind::challenge && is_for_us && !is_repeated(message))
        send_report(now, message.from, message.nonce, {arrival.source, arrival.interface, now, {}}, 1, out);

    if (candidate == candidates_.end()) {
        if (candidates_.size() == kMaxCandidates && now - candidates_.front().since > kSilence)
            candidates_.erase(candidates_.begin());  // its session has probably ended
        if (candidates_.size() == kMaxCandidates) {
            ignore(Ignored::full);
            return;
        }
        candidate = candidates_.insert(candidates_.end(), {message.from, ++last_nonce_, now, {}});
        send_multicast_hellos(out);  // so that it knows at the end of the handshake whether multicast arrives
    }
    if (arrival.is_multicast && has_link(arrival.interface)) candidate->hellos[arrival.interface] = now;

    if (candidate->challenged == Time{} || now - candidate->challenged >= kHaste) {
        candidate->challenged = now;
        candidate->interfaces.clear();
    }
    // Each network gets a challenge, because the first one may work in only one direction.
    if (now < candidate->challenged || !candidate->interfaces.insert(arrival.interface).second) return;

    Message challenge;
    challenge.kind = Kind::challenge;
    challenge.to = message.from;
    challenge.nonce = candidate->nonce;
    send(challenge, arrival.source, arrival.interface, out);
}

// Detects a replayed challenge, which could otherwise make us send reports to a spoofed address.
bool Channel::is_repeated(const Message& challenge) {
    const std::pair which{challenge.from, challenge.counter};
    if (std::ranges::find(challenges_, which) != challenges_.end()) return true;
    if (challenges_.size() == kMaxCandidates) challenges_.erase(challenges_.begin());
    challenges_.push_back(which);
    return false;
}

bool Channel::admit(Time now, const Arrival& arrival, const Message& message, Effects& out) {
    if (!is_of_cluster(arrival, message) || settings_.removed.contains(message.report.id)) {
        ignore(Ignored::cluster);
        return false;
    }

    auto* known = place_for(arrival.source, message.report.id);
    if (known == nullptr) {
        ignore(Ignored::full);
        return false;
    }

    const bool is_new = known->member.paths.empty() || known->member.state != PeerState::present;
    // Reject a delayed answer from an earlier session of this director. A later session has a higher nonce.
    if (message.nonce < known->nonce) {
        ignore(Ignored::session);
        return false;
    }

    known->begin(message.from, message.nonce);
    for (auto& path : known->member.paths)
        path.since = now;
    known->common_id = common_id(arrival, message);
    known->foreign_since.reset();
    known->hellos = std::ranges::find(candidates_, message.from, &Candidate::session)->hellos;
    known->member.state = PeerState::present;
    if (is_new) known->member.since = now;

    (void)known->window.accept(message.counter);
    known->record_arrival(now, arrival, message.is_mutual);
    (void)known->learn(now, message.report);
    note_answer(arrival.source);

    if (is_new) out.notices.push_back({Notice::Kind::present, known->member});
    send_report(now, known->session, 0, known->best_path(), kMaxRoles, out);
    compare(now, *known, out);
    return true;
}

// A restarted director has a new session but the same id, and keeps its entry. A reinstalled director has a new id, and
// is recognised by its address.
Known* Channel::place_for(const IpAddress& address, std::uint64_t id) {
    const auto has_address = [&address](const Known& known) {
        return known.member.state != PeerState::present &&
               std::ranges::find(known.member.paths, address, &Path::address) != known.member.paths.end();
    };
    const auto same = std::ranges::find(known_, id, [](const Known& known) { return known.member.last_report.id; });
    if (same != known_.end()) return &*same;

    if (const auto old = std::ranges::find_if(known_, has_address); old != known_.end()) {
        *old = Known{};
        return &*old;
    }

    if (known_.size() < kMaxMembers) return &known_.emplace_back();
    const auto silent = std::ranges::min_element(known_, {}, [](const Known& known) { return known.member.last_seen; });
    if (silent->member.state == PeerState::present) return nullptr;
    *silent = Known{};
    return &*silent;
}

void Channel::on_member(Time now, const Arrival& arrival, const Message& message, Known& from, Effects& out) {
    auto& member = from.member;
    from.record_arrival(now, arrival, message.is_mutual);
    note_answer(arrival.source);
    if (message.kind == Kind::report) {
        from.common_id = common_id(arrival, message);
        from.foreign_since =
            is_of_cluster(arrival, message) ? std::nullopt : std::optional(from.foreign_since.value_or(now));
    }

    // Messages on two networks overtake each other, so only the newest one counts as the director's state.
    const bool is_newest = message.counter == from.window.highest();
    if (message.kind == Kind::report && is_newest && from.learn(now, message.report))
        out.notices.push_back({Notice::Kind::changed, member});
    if (message.kind == Kind::choices && is_newest && from.learn(now, message.choices))
        out.notices.push_back({Notice::Kind::changed, member});
    if (message.kind == Kind::election_states && !settings_.key.empty()) on_election_states(now, message, from, out);
    if (message.kind == Kind::digests && is_newest) on_digests(now, message, from, out);
    if (message.kind == Kind::vote && !settings_.key.empty())
        out.ballots.push_back({member.last_report.id, message.vote});

    if (message.kind == Kind::bye) {
        if (message.is_final && !settings_.key.empty())
            out.ballots.push_back({member.last_report.id, {Vote::Kind::release}});
        from.session = 0;
        member.state = PeerState::stopped;
        member.is_final = message.is_final;
        member.since = now;
        out.notices.push_back({Notice::Kind::stopped, member});
    } else if (member.state != PeerState::present) {
        // Its states from before the silence may be untrue by now: a backup has probably become master.
        from.forget_old(now, settings_.networks);
        member.state = PeerState::present;
        member.since = now;
        out.notices.push_back({Notice::Kind::present, member});
    }

    if (message.kind == Kind::challenge)
        send_report(now, message.from, message.nonce, {arrival.source, arrival.interface, now, {}}, 1, out);
    if (message.kind == Kind::ask && digest_) {
        Message answer;
        answer.kind = Kind::answer;
        answer.branch = message.branch;
        answer.sums = digest_->sums(message.branch);
        answer.report.config = digest_->hash();
        send_to(from, answer, out);
    }
    if (message.kind == Kind::answer) on_answer(now, message, from, out);

    update_contests(now, from, out);
    compare(now, from, out);
    if (arrival.is_multicast && has_link(arrival.interface)) from.hellos[arrival.interface] = now;

    if (message.kind != Kind::sources || !is_newest) return;
    const bool is_news = from.learn(now, message.sources) || !from.contests.empty();
    if (is_news && update_adverts(out)) send_reports_soon(now, out);
}

// ---- two masters ------------------------------------------------------------------------------------------

void Channel::update_contests(Time now, Known& known, Effects& out) const {
    const bool is_contested = known.contest(now, mastered_);
    if (is_contested == known.is_contested) return;
    known.is_contested = is_contested;
    out.notices.push_back({is_contested ? Notice::Kind::contested : Notice::Kind::settled, known.member});
}

// ---- two configurations -----------------------------------------------------------------------------------

// Starts the search for the difference when either hash has changed. Repeats an unanswered question.
void Channel::compare(Time now, Known& with, Effects& out) {
    const auto ours = report_.config, theirs = with.member.last_report.config;
    if (ours == 0 || theirs == 0 || with.member.state != PeerState::present) return;

    if (ours != with.ours || theirs != with.theirs) {
        with.ours = ours;
        with.theirs = theirs;
        with.branch = {};
        with.asked = {};
        with.searched = now;
        with.member.difference.reset();
        with.is_searching = ours != theirs;
        if (ours == theirs && with.member.differs) {
            with.member.differs = false;
            out.notices.push_back({Notice::Kind::agrees, with.member});
        }
    }

    // The peer may be unable to answer.
    if (with.is_searching && !with.member.differs && now - with.searched > kSilence) {
        with.member.differs = true;
        out.notices.push_back({Notice::Kind::differs, with.member});
    }

    if (!with.is_searching || !digest_ || digest_->hash() != ours || now - with.asked < kInterval) return;
    with.asked = now;
    Message ask;
    ask.kind = Kind::ask;
    ask.branch = with.branch;
    send_to(with, ask, out);
}

void Channel::on_answer(Time now, const Message& message, Known& from, Effects& out) {
    if (!from.is_searching || !digest_ || message.branch != from.branch) return;
    // The answer can describe a configuration that no report has announced yet.
    if (message.report.config != from.theirs) return;

    const auto next = digest_->compare(from.branch, message.sums);
    if (const auto* branch = std::get_if<Branch>(&next)) {
        from.branch = *branch;
        from.asked = {};
        compare(now, from, out);
        return;
    }

    const auto* found = std::get_if<Difference>(&next);
    if (found == nullptr) {  // a configuration changed during the search
        from.branch = {};
        return;
    }

    from.is_searching = false;
    from.member.differs = true;
    from.member.difference = *found;
    out.notices.push_back({Notice::Kind::differs, from.member});
}

// ---- sending ----------------------------------------------------------------------------------------------

void Channel::send(Message message, const IpAddress& to, const std::string& interface, Effects& out) {
    message.from = session_;
    message.counter = ++counter_;
    out.send.push_back({to, interface, write(message, settings_.key)});
}

void Channel::send_to(Known& to, const Message& message, Effects& out) {
    auto copy = message;
    copy.to = to.session;
    const auto& path = to.best_path();
    send(std::move(copy), path.address, path.interface, out);
}

// The lowest ids, which directors with similar configurations have in common. A known director also gets the id by
// which it was recognised, so that it recognises this one.
std::vector<std::uint64_t> Channel::ids_for(std::uint64_t session) const {
    std::vector<std::uint64_t> out;
    const auto to = std::ranges::find(known_, session, &Known::session);
    if (session != 0 && to != known_.end() && to->common_id != 0) out.push_back(to->common_id);
    for (auto id = settings_.ids.begin(); id != settings_.ids.end() && out.size() < kIdsPerMessage; ++id)
        add_once(out, *id, kIdsPerMessage);
    return out;
}

// Routers that do not fit into one message follow in further ones, at most `parts` in all.
void Channel::send_report(Time now, std::uint64_t session, std::uint64_t nonce, const Path& path, std::size_t parts,
                          Effects& out) {
    Message message;
    message.kind = Kind::report;
    message.to = session;
    message.nonce = nonce;
    message.is_mutual = path.last_seen != Time{} && now - path.last_seen <= kSilence;
    message.ids = ids_for(session);
    message.report = report_;
    message.report.config_age = std::max(now - config_since_, Duration{});

    const auto& all = report_.roles;
    std::size_t done = 0, left = parts;
    do {
        const auto count = std::min(all.size() - done, kRolesPerMessage);
        const auto first = all.begin() + static_cast<std::ptrdiff_t>(done);
        message.report.roles.assign(first, first + static_cast<std::ptrdiff_t>(count));
        send(message, path.address, path.interface, out);
        done += count;
    } while (done < all.size() && --left > 0);

    send_choices(session, path, parts, out);
    send_sources(session, path, parts, out);
    if (nonce == 0) send_election_states(election_states_, session, path, parts, out);
}

void Channel::send_choices(std::uint64_t session, const Path& path, std::size_t parts, Effects& out) {
    for (std::span rest(choices_); !rest.empty() && parts > 0; --parts) {
        const auto part = rest.first(std::min(rest.size(), kChoicesPerMessage));
        Message message;
        message.kind = Kind::choices;
        message.to = session;
        message.choices.assign(part.begin(), part.end());
        send(std::move(message), path.address, path.interface, out);
        rest = rest.subspan(part.size());
    }
}

void Channel::send_reports(Time now, Effects& out) {
    sent_ = now;
    for (auto& known : known_)
        for (const auto& path : known.member.paths)
            if (known.session != 0) send_round(now, known, path, out);
}

void Channel::send_multicast_hellos(Effects& out) {
    Message hello;
    hello.ids = ids_for(0);
    for (const auto& link : settings_.links)
        send(hello, group_of(link.family), link.interface, out);
}

void Channel::send_hellos(Time now, Effects& out) {
    send_multicast_hellos(out);

    Message hello;
    hello.ids = ids_for(0);
    for (const auto& known : known_)  // the other directors get reports, which a new session answers, too
        for (const auto& path : known.member.paths)
            if (known.session == 0) send(hello, path.address, path.interface, out);

    std::vector<IpAddress> targets;
    for (const auto* list : {&settings_.peers, &settings_.members, &advert_senders_})
        for (const auto& address : *list)
            add_once(targets, address, kMaxTargets);

    for (const auto& address : targets) {
        const bool is_reached = std::ranges::any_of(known_, [&](const Known& known) {
            return std::ranges::any_of(known.member.paths, [&](const Path& path) {
                return path.address == address && now - path.last_seen <= kSilence;
            });
        });
        if (!is_reached) send(hello, address, "", out);
    }
}

// ---- status -----------------------------------------------------------------------------------------------

std::vector<Member> Channel::members() const {
    std::vector<Member> out;
    for (const auto& known : known_)
        out.push_back(known.member);
    return out;
}

std::vector<RemoteChoice> Channel::choices() const {
    std::map<std::uint64_t, std::pair<Choice, std::uint64_t>> best;  // with the id of its director
    for (const auto& known : known_) {
        if (known.member.state != PeerState::present) continue;
        const auto id = known.member.last_report.id;
        for (const auto& [service, reported] : known.choices) {
            auto& [choice, by] = best.try_emplace(service, reported.first, id).first->second;
            const bool is_better = std::pair(reported.first.rank, by) > std::pair(choice.rank, id);
            if (is_better) std::tie(choice, by) = std::pair(reported.first, id);
        }
    }

    std::vector<RemoteChoice> winners;
    for (const auto& [service, entry] : best)
        winners.push_back({entry.first, entry.second < report_.id});
    return winners;
}

bool Channel::has_pending_handshake() const {
    return !candidates_.empty();
}

std::vector<IpAddress> Channel::unanswered() const {
    std::vector<IpAddress> out;
    for (const auto& address : settings_.peers)
        if (std::ranges::find(answered_, address) == answered_.end()) out.push_back(address);
    return out;
}

std::optional<IpAddress> Channel::wrong_key(Time now) const {
    if (!wrong_key_ || now - wrong_key_->second > kWrongKeyShown) return std::nullopt;
    return known_.empty() || is_expected(wrong_key_->first) ? std::optional(wrong_key_->first) : std::nullopt;
}

}  // namespace lvs::heartbeat
