// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/tls/acme_orders.hpp"

#include <fmt/core.h>
#include <tuple>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/tls/certificates.hpp"
#include "lvsd/model/acme.hpp"

namespace lvs::director {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr Duration kMasterFirst = minutes(1);
constexpr Duration kSharingLimit = seconds(10);                  // a member that hangs does not stop an order
constexpr Duration kToWorkers = std::chrono::milliseconds(200);  // from a director to its lvsd-proxy
constexpr Duration kAbandoned = AcmeOrders::kLongestOrder + minutes(1);
constexpr std::uint32_t kMaxChallenges = 8, kAttemptsBeforeAlert = 3;

// Let's Encrypt allows five failed validations of a host in an hour. These pauses give four, or five if the
// first attempt is interrupted.
Duration backoff_after(std::uint32_t attempts) {
    constexpr std::array<Duration, 7> kPauses{seconds(2),  minutes(1), minutes(4), minutes(16),
                                              minutes(64), hours(3),   hours(6)};
    return kPauses.at(std::min<std::size_t>(attempts, kPauses.size() - 1));
}

// Not more than a year, so that any date of a certificate gives a valid Duration.
Duration span_of(std::int64_t count) {
    return seconds(std::clamp<std::int64_t>(count, 0, std::int64_t{366} * 86400));
}

bool is_claim_of_other(Time now, const cluster::Item<AcmeAttempt>& item, const TlsFacts& facts) {
    return item.value.is_running && facts.reaches(item.value.director) && now - item.added < kAbandoned;
}

}  // namespace

void AcmeOrders::configure(const model::Acme& settings, std::set<std::string> hosts) {
    settings_ = settings;
    std::erase_if(hosts_, [&hosts](const auto& entry) { return !hosts.contains(entry.first); });
    for (const auto& host : hosts)
        hosts_[host];
}

void AcmeOrders::on_report(AcmeReported reported) {
    if (job() != nullptr && job()->serial == reported.serial) own_->reports.push_back(std::move(reported.report));
}

cluster::Blob AcmeOrders::text_of(const std::string& host) const {
    const auto found = hosts_.find(host);
    return found != hosts_.end() && found->second.certificate ? found->second.certificate->blob : nullptr;
}

// A certificate of another CA serves until the configured one has issued its successor.
void AcmeOrders::read(const cluster::ReplicatedSet& set) {
    for (auto& [name, host] : hosts_)
        host = {.certificate = {}, .attempt = {}, .seen_due = host.seen_due};
    const auto merit = [this](const AcmeCertificate& each) {
        return std::pair(each.directory == settings_.directory, each.info.expires);
    };
    for (const auto& item : set.all<AcmeCertificate>())
        if (const auto found = hosts_.find(item.value.host); found != hosts_.end() && item.blob)
            if (auto& best = found->second.certificate; !best || merit(item.value) > merit(best->value)) best = item;
    const auto progress = [](const AcmeAttempt& each) { return std::pair(each.number, !each.is_running); };
    for (const auto& item : set.all<AcmeAttempt>())
        if (const auto found = hosts_.find(item.value.host);
            found != hosts_.end() && item.value.directory == settings_.directory)
            if (auto& last = found->second.attempt; !last || progress(item.value) > progress(last->value)) last = item;
    challenges_.clear();
    for (const auto& item : set.all<AcmeChallenge>())
        challenges_["/.well-known/acme-challenge/" + item.value.challenge.token] = item.value.challenge.authorization;
}

// A certificate stays while it is valid: its host may return, or another director may have another configuration.
void AcmeOrders::erase_unused(Time now, std::int64_t wall, cluster::ReplicatedSet& set) const {
    set.erase_if<AcmeCertificate>([&](const auto& item) {
        return item.value.info.expires < wall && now - item.added > hours(1) && item.blob != text_of(item.value.host);
    });
    set.erase_if<AcmeAttempt>([now](const auto& item) { return now - item.added > hours(24); });
    set.erase_if<AcmeChallenge>([now](const auto& item) { return now - item.added > kAbandoned; });
}

Time AcmeOrders::due_of(Time now, std::int64_t wall, const Host& host, const TlsFacts& facts) const {
    auto due = now;
    if (host.certificate && host.certificate->value.directory == settings_.directory) {
        const auto& info = host.certificate->value.info;
        const auto third = (info.expires - info.begins) / 3;
        // With a wrong clock every certificate seems old. Let's Encrypt issues five for a host in a week.
        const auto earliest = host.certificate->added + std::clamp<Duration>(span_of(third), seconds(1), hours(36));
        due = std::max(now + span_of(info.expires - third - wall), earliest);
    }
    if (!host.attempt) return due;
    const auto& [id, added, attempt, blob] = *host.attempt;
    if (is_claim_of_other(now, *host.attempt, facts)) return due;
    auto pause = backoff_after(attempt.is_running ? attempt.number - 1 : attempt.number);
    if (reloaded_ > added) pause = std::min<Duration>(pause, minutes(40));
    if (attempt.failure.is_limited) pause = std::max<Duration>(pause, hours(3));
    return std::max(due, added + pause);
}

// Takes the host with the fewest attempts first.
void AcmeOrders::claim(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts) {
    const auto is_other = [&](const auto& item) { return is_claim_of_other(now, item, facts); };
    // The CA would ask the master, which does not get the challenges of a director without a link.
    const bool can_order = facts.is_settled && facts.is_serving && (facts.is_master || !facts.connected.empty()) &&
                           !own_ && std::ranges::none_of(set.all<AcmeAttempt>(), is_other);
    std::optional<AcmeAttempt> next;
    for (auto& [name, host] : hosts_) {
        if (host.due > now) deadline_ = std::min(deadline_, host.due);
        host.seen_due = can_order && host.due <= now ? std::min(host.seen_due, now) : Time::max();
        if (host.seen_due == Time::max()) continue;
        const auto* last = host.attempt ? &host.attempt->value : nullptr;
        auto begins = host.seen_due + (facts.is_master ? Duration{} : kMasterFirst);
        if (last != nullptr && !last->is_running && last->director == facts.id && !facts.connected.empty())
            begins += 2 * kMasterFirst;
        const auto number = last != nullptr ? last->number + 1 : 1;
        if (begins > now)
            deadline_ = std::min(deadline_, begins);
        else if (!next || number < next->number)
            next = {
                settings_.directory, name, facts.id, number, true, last != nullptr ? last->failure : acme::Failed{}};
    }
    if (!next) return;
    own_ = {.claim = set.add(now, *next), .attempt = *next, .begun = now, .proceeds = now + kSharingLimit};
    deadline_ = now;
}

// Whether the other directors have what this one has last added.
bool AcmeOrders::may_proceed(Time now, const TlsFacts& facts) {
    auto& proceeds = own_->proceeds;
    if (!proceeds) return false;
    if (facts.is_shared) proceeds = std::min(*proceeds, now + kToWorkers);
    if (*proceeds <= now) {
        proceeds.reset();
        return true;
    }
    deadline_ = std::min(deadline_, *proceeds);
    return false;
}

void AcmeOrders::end_order(cluster::ReplicatedSet& set) {
    const auto own = std::exchange(own_, std::nullopt)->attempt;
    set.erase_if<AcmeChallenge>([&own](const auto& item) { return item.value.host == own.host; });
    set.erase_if<AcmeAttempt>(
        [&own](const auto& item) { return item.value.host == own.host && item.value.directory == own.directory; });
}

// Ends the order if it has succeeded.
std::optional<acme::Failed> AcmeOrders::take_reports(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts) {
    const auto attempt = own_->attempt;
    for (const auto& report : std::exchange(own_->reports, {})) {
        if (const auto* failed = std::get_if<acme::Failed>(&report)) return *failed;
        if (const auto* account = std::get_if<acme::Account>(&report);
            account && own_->job->order.account_key.empty()) {
            own_->job->order.account_key = account->key;
            set.add(now, AcmeAccount{attempt.directory, account->key});
        }
        if (const auto* challenge = std::get_if<acme::Challenge>(&report)) {
            if (++own_->challenges > kMaxChallenges) return acme::Failed{"the CA sent too many challenges"};
            set.add(now, AcmeChallenge{attempt.host, *challenge});
            own_->proceeds = now + kSharingLimit;
            deadline_ = now;  // the next facts say whether it has arrived
        }
        const auto* issued = std::get_if<acme::Issued>(&report);
        if (issued == nullptr) continue;
        if (issued->info.names != std::vector{attempt.host})
            return acme::Failed{"the CA sent a certificate for another host"};
        set.erase_if<AcmeCertificate>([&attempt](const auto& item) {
            return item.value.host == attempt.host && item.value.directory == attempt.directory;
        });
        set.add(now, AcmeCertificate{attempt.directory, attempt.host, facts.name, issued->info},
                cluster::make_blob(issued->text));
        end_order(set);
        break;
    }
    return std::nullopt;
}

void AcmeOrders::advance(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts,
                         std::vector<events::Event>& events) {
    auto attempt = own_->attempt;
    const auto attempts = set.all<AcmeAttempt>();
    const auto is_earlier = [&](const auto& item) {
        return item.id < own_->claim && is_claim_of_other(now, item, facts);
    };
    // The claim is gone if another director has ended an order for this host, or after a join.
    if (!hosts_.contains(attempt.host) || attempt.directory != settings_.directory ||
        std::ranges::count(attempts, own_->claim, &cluster::Item<AcmeAttempt>::id) == 0 ||
        (!own_->job && std::ranges::any_of(attempts, is_earlier)))
        return set.erase(std::exchange(own_, std::nullopt)->claim);
    if (may_proceed(now, facts)) {
        if (own_->job) own_->job->approved = own_->challenges;
        if (!own_->job) {
            own_->job = {++serial_, {attempt.directory, settings_.email, attempt.host}, settings_.ca_file};
            auto& order = own_->job->order;
            if (model::uses_dns_challenge(settings_, attempt.host)) order.dns_hook = settings_.dns_hook;
            for (const auto& account : set.all<AcmeAccount>())
                if (account.value.directory == attempt.directory) order.account_key = account.value.key;
        }
    }
    auto failure = take_reports(now, set, facts);
    if (!own_) return;
    if (!failure && now >= own_->begun + kLongestOrder) failure = {"the order took more than ten minutes"};
    deadline_ = std::min(deadline_, own_->begun + kLongestOrder);
    if (!failure) return;
    end_order(set);
    attempt.is_running = false;
    attempt.failure = *failure;
    set.add(now, attempt);
    events.push_back(
        events::daemon_event(ev::certificate_failed, Level::error,
                             fmt::format("no certificate for {} by ACME: {}", attempt.host, failure->reason),
                             {{"names", attempt.host}, {"attempt", fmt::format("{}", attempt.number)}}));
}

// A renewal may fail twice without an alert. But it is an alert for any reason when half of its time has passed.
void AcmeOrders::describe(Time now, std::int64_t wall) {
    shown_.clear();
    failure_.clear();
    for (const auto& [name, host] : hosts_) {
        auto& shown = shown_.emplace_back(state::Certificate{.names = {name}});
        if (host.due > now) shown.next_order = wall_time_of(wall + std::chrono::ceil<seconds>(host.due - now).count());
        if (host.attempt) shown.error = host.attempt->value.failure.reason;
        auto fault = !host.certificate || (host.attempt && host.attempt->value.number >= kAttemptsBeforeAlert)
                         ? shown.error
                         : "";
        if (host.certificate) {
            const auto& info = host.certificate->value.info;
            shown.issuer = info.issuer;
            shown.expires = wall_time_of(info.expires);
            shown.director = host.certificate->value.director_name;
            if (info.expires - wall < (info.expires - info.begins) / 6)
                fault = fmt::format("its certificate {}{}{}", info.expires < wall ? "has expired" : "expires soon",
                                    shown.error.empty() ? "" : "; ", shown.error);
        }
        if (failure_.empty() && !fault.empty()) failure_ = name + ": " + fault;
    }
}

void AcmeOrders::update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                        std::vector<events::Event>& events) {
    deadline_ = Time::max();
    if (own_) advance(now, set, facts, events);
    // An order of a former lvsd has ended with it. The other directors cannot know that.
    for (auto& item : set.all<AcmeAttempt>())
        if (item.value.is_running && item.value.director == facts.id && (!own_ || item.id != own_->claim)) {
            set.erase(item.id);
            item.value.director = 0;
            set.add(item.added, item.value);
        }
    read(set);
    if (facts.is_settled) erase_unused(now, wall, set);
    for (auto& [name, host] : hosts_)
        host.due = own_ && own_->attempt.host == name ? now : due_of(now, wall, host, facts);
    claim(now, set, facts);
    describe(now, wall);
}

}  // namespace lvs::director
