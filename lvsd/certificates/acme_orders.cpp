// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/acme_orders.hpp"

#include <fmt/format.h>
#include <tuple>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/certificates/certificates.hpp"
#include "lvsd/config/model/acme.hpp"
#include "lvsd/net/tls/expiry.hpp"

namespace lvs::director {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr Duration kMasterFirst = minutes(1);
constexpr Duration kSharingLimit = seconds(10);                  // a member that hangs does not stop an order
constexpr Duration kToWorkers = std::chrono::milliseconds(200);  // from a director to its lvsd-proxy
constexpr Duration kAbandoned = AcmeOrders::kLongestOrder + minutes(1);
constexpr std::uint32_t kMaxChallenges = 8, kRefusalsBeforeAlert = 3, kAttemptsBeforeAlert = 7;
// An order that is slow makes room for another. Each type of challenge has these limits for itself.
constexpr std::size_t kMaxFreshOrders = 4, kMaxOrders = 16;
constexpr Duration kFreshOrder = seconds(5);
constexpr Duration kBetweenInquiries = hours(6);

// Not more than a year, so that any date of a certificate gives a valid Duration.
Duration span_of(std::int64_t count) {
    constexpr std::int64_t kYear = std::int64_t{366} * 86400;
    return seconds(std::clamp(count, -kYear, kYear));
}

bool is_reserved_by_other(Time now, const cluster::Item<AcmeAttempt>& item, const TlsFacts& facts) {
    return item.value.is_running && facts.reaches(item.value.director) && now - item.added < kAbandoned;
}

std::uint64_t hash_of_settings(const model::Acme& acme) {
    return hash_of(fmt::format("{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}", acme.directory, acme.email, acme.ca_file,
                               acme.challenge, acme.proxy, acme.eab_key_id, model::eab_key(acme),
                               fmt::join(acme.dns_hook, "\n")));
}

void mark_as_due(cluster::ReplicatedSet& set, const std::string& host) {
    for (auto& item : set.all<AcmeCertificate>()) {
        if (item.value.host != host || item.value.is_due || !item.blob) continue;
        item.value.is_due = true;
        set.erase(item.id);
        set.add(item.added, item.value, item.blob);
    }
}

}  // namespace

void AcmeOrders::configure(const model::Acme& settings, std::set<std::string> hosts) {
    settings_ = settings;
    settings_hash_ = hash_of_settings(settings);
    std::erase_if(hosts_, [&hosts](const auto& entry) { return !hosts.contains(entry.first); });
    for (const auto& host : hosts)
        hosts_[host];
}

void AcmeOrders::renew(cluster::ReplicatedSet& set, const std::string& host) const {
    mark_as_due(set, host);
    set.erase_if<AcmeAttempt>([&host](const auto& item) { return item.value.host == host; });
}

void AcmeOrders::on_report(AcmeReported reported) {
    if (inquiry_ && inquiry_->job.serial == reported.serial && !inquiry_->report) inquiry_->report = reported.report;
    for (auto& [host, own] : own_)
        if (own.job && own.job->serial == reported.serial) own.reports.push_back(reported.report);
}

cluster::Blob AcmeOrders::text_of(const std::string& host) const {
    const auto found = hosts_.find(host);
    return found != hosts_.end() && found->second.served ? found->second.served->blob : nullptr;
}

bool AcmeOrders::has_valid(const std::string& host) const {
    return text_of(host) && is_valid_at(hosts_.at(host).served->value.info, wall_);
}

// ---- the replicated set -----------------------------------------------------------------------------------

bool AcmeOrders::has_settings(const AcmeAttempt& attempt) const {
    return attempt.settings == 0 ? attempt.directory == settings_.directory : attempt.settings == settings_hash_;
}

// A certificate of another CA serves until the configured one has issued a valid successor.
void AcmeOrders::read(Time now, const cluster::ReplicatedSet& set, const TlsFacts& facts) {
    const auto former = hosts_;
    for (auto& [name, host] : hosts_)
        host = {.served = {}, .newest = {}, .attempt = {}, .seen_due = host.seen_due, .asked = host.asked};

    const auto date = [](const AcmeCertificate& each) { return std::pair(each.info.begins, each.info.expires); };
    const auto merit = [&](const AcmeCertificate& each) {
        return std::tuple(is_valid_at(each.info, wall_), each.directory == settings_.directory, date(each));
    };
    for (const auto& item : set.all<AcmeCertificate>()) {
        if (!hosts_.contains(item.value.host) || !item.blob) continue;
        auto& host = hosts_.at(item.value.host);
        if (!host.served || merit(item.value) > merit(host.served->value)) host.served = item;
        if (item.value.directory != settings_.directory) continue;
        if (!host.newest || date(item.value) > date(host.newest->value)) host.newest = item;
    }

    // A director with a wrong clock may have replaced a valid certificate with an invalid one.
    for (const auto& [name, host] : former) {
        const bool was_valid = host.served && is_valid_at(host.served->value.info, wall_);
        if (was_valid && text_of(name) && !has_valid(name)) hosts_.at(name).served = host.served;
    }

    const auto progress = [](const AcmeAttempt& each) { return std::pair(each.number, !each.is_running); };
    for (const auto& item : set.all<AcmeAttempt>()) {
        if (!hosts_.contains(item.value.host)) continue;
        auto& host = hosts_.at(item.value.host);
        host.is_reserved |= is_reserved_by_other(now, item, facts);
        if (!has_settings(item.value)) continue;
        if (!host.attempt || progress(item.value) > progress(host.attempt->value)) host.attempt = item;
    }

    account_key_.clear();
    for (const auto& item : set.all<AcmeAccount>())
        if (item.value.directory == settings_.directory) account_key_ = item.value.key;

    challenges_.clear();
    for (const auto& item : set.all<AcmeChallenge>())
        challenges_["/.well-known/acme-challenge/" + item.value.challenge.token] = item.value.challenge.authorization;
}

// A certificate stays while it is valid: its host may return, or another director may have another configuration. This
// director's clock may be wrong, so the start of a later certificate must confirm the date.
void AcmeOrders::erase_unused(Time now, cluster::ReplicatedSet& set) const {
    std::int64_t confirmed = 0;
    for (const auto& item : set.all<AcmeCertificate>())
        confirmed = std::max(confirmed, item.value.info.begins);

    set.erase_if<AcmeCertificate>([&](const auto& item) {
        if (item.value.info.expires >= std::min(wall_, confirmed)) return false;
        const auto found = hosts_.find(item.value.host);
        if (found != hosts_.end() && found->second.newest && found->second.newest->id == item.id) return false;
        return item.blob != text_of(item.value.host);
    });

    set.erase_if<AcmeAttempt>([now](const auto& item) { return now - item.added > acme::kLongestRetryAfter; });
    set.erase_if<AcmeChallenge>([now](const auto& item) { return now - item.added > kAbandoned; });
}

// ---- the start of an order --------------------------------------------------------------------------------

void AcmeOrders::schedule(Time now, Host& host) const {
    host.due = now;
    if (host.newest && !host.newest->value.is_due) {
        const auto& info = host.newest->value.info;
        const auto third = (info.expires - info.begins) / 3;
        // With a wrong clock every certificate seems old. Let's Encrypt issues five for a host in a week.
        const auto earliest = host.newest->added + std::clamp<Duration>(span_of(third), seconds(1), hours(36));
        host.due = std::max(now + span_of(info.expires - third - wall_), earliest);
    }

    if (!host.attempt || host.is_reserved) return;
    PauseFacts facts{.has_reloaded = reloaded_ > host.attempt->added};
    if (host.served) {
        const auto& info = host.served->value.info;
        facts.life = span_of(info.expires - info.begins);
        facts.left = span_of(info.expires - wall_) + (now - host.attempt->added);
    }
    host.pause = pause_after(host.attempt->value, facts);
    host.due = std::max(host.due, host.attempt->added + host.pause);
}

bool AcmeOrders::has_room(Time now, const std::string& host) const {
    const auto is_reserved = [](const auto& entry) { return entry.second.is_reserved; };
    if (account_key_.empty()) return own_.empty() && std::ranges::none_of(hosts_, is_reserved);

    const bool uses_dns = model::uses_dns_challenge(settings_, host);
    // A domain and its wildcard have the same TXT record.
    const auto twin = hosts_.find(host.starts_with("*.") ? host.substr(2) : "*." + host);
    if (twin != hosts_.end() && uses_dns && model::uses_dns_challenge(settings_, twin->first))
        if (is_reserved(*twin) || own_.contains(twin->first)) return false;

    std::size_t all = 0, fresh = 0;
    for (const auto& [name, own] : own_) {
        if (model::uses_dns_challenge(settings_, name) != uses_dns) continue;
        ++all;
        if (now < own.begun + kFreshOrder) ++fresh;
    }
    return all < kMaxOrders && fresh < kMaxFreshOrders;
}

// Takes the host with the fewest attempts first.
void AcmeOrders::reserve(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts) {
    const bool can_order = facts.is_settled && facts.is_serving && facts.reaches_master();
    // While the master works through many hosts, a backup has no reason to step in.
    const auto is_fresh = [now](const auto& entry) {
        const auto& host = entry.second;
        return host.is_reserved && host.attempt && now < host.attempt->added + kFreshOrder;
    };
    const bool stands_by = !facts.is_master && std::ranges::any_of(hosts_, is_fresh);

    std::optional<AcmeAttempt> next;
    for (auto& [name, host] : hosts_) {
        if (host.due > now) deadline_ = std::min(deadline_, host.due);
        const bool is_open = can_order && host.due <= now && !host.is_reserved && !own_.contains(name);
        host.seen_due = is_open ? std::min(host.seen_due, now) : Time::max();
        if (!is_open) continue;

        if (stands_by && !host.attempt) host.seen_due = now;
        const auto last = host.attempt ? host.attempt->value : AcmeAttempt{"", name, 0, 0};
        const auto turn = last.is_running ? kMasterFirst : std::min(host.pause / 4, kMasterFirst);
        auto begins = host.seen_due + (facts.is_master ? Duration{} : turn);
        if (!last.is_running && last.director == facts.id && !facts.connected.empty()) begins += 2 * turn;

        if (begins > now)
            deadline_ = std::min(deadline_, begins);
        else if ((!next || last.number + 1 < next->number) && has_room(now, name))
            next = {settings_.directory, name,           facts.id,      last.number + 1, true,
                    last.failure,        last.transient, settings_hash_};
    }

    if (!next) return;
    own_.emplace(
        next->host,
        Own{.reservation = set.add(now, *next), .attempt = *next, .begun = now, .proceeds = now + kSharingLimit});
    deadline_ = now;
}

AcmeJob AcmeOrders::make_job(const std::string& host) {
    AcmeJob out{++serial_, {settings_.directory, settings_.email, host}, settings_.ca_file};
    out.order.proxy = settings_.proxy;
    return out;
}

// ---- an order that runs -----------------------------------------------------------------------------------

// Whether the other directors have what this one has last added.
bool AcmeOrders::may_proceed(Time now, Own& own, const TlsFacts& facts) {
    auto& proceeds = own.proceeds;
    if (!proceeds) return false;

    if (facts.is_shared) proceeds = std::min(*proceeds, now + kToWorkers);
    if (*proceeds <= now) {
        proceeds.reset();
        return true;
    }
    deadline_ = std::min(deadline_, *proceeds);
    return false;
}

std::optional<acme::Report> AcmeOrders::take_reports(Time now, Own& own, cluster::ReplicatedSet& set) {
    const auto& host = own.attempt.host;
    for (const auto& report : std::exchange(own.reports, {})) {
        if (std::holds_alternative<acme::Failed>(report)) return report;

        if (const auto* account = std::get_if<acme::Account>(&report)) {
            const auto closed = std::exchange(own.job->order.account_key, account->key);
            set.erase_if<AcmeAccount>([&closed](const auto& item) { return item.value.key == closed; });
            set.add(now, AcmeAccount{own.attempt.directory, account->key});
        }

        if (const auto* challenge = std::get_if<acme::Challenge>(&report)) {
            if (++own.challenges > kMaxChallenges) return acme::Failed{"the CA sent too many challenges"};
            set.add(now, AcmeChallenge{host, *challenge});
            own.proceeds = now + kSharingLimit;
            deadline_ = now;  // the next facts say whether it has arrived
        }

        const auto* issued = std::get_if<acme::Issued>(&report);
        if (issued == nullptr) continue;
        if (issued->info.names != std::vector{host}) return acme::Failed{"the CA sent a certificate for another host"};
        if (issued->info.expires < wall_ && has_valid(host))
            return acme::Failed{"the CA sent a certificate that has expired; check both clocks"};
        return report;
    }

    if (now < own.begun + kLongestOrder) return std::nullopt;
    return acme::Failed{fmt::format("the order took more than {} minutes", kLongestOrder.count())};
}

// The certificate in use stays until its successor is valid.
void AcmeOrders::take_issued(Time now, const acme::Issued& issued, cluster::ReplicatedSet& set,
                             const TlsFacts& facts) const {
    const auto& host = issued.info.names.front();
    const auto stays = issued.info.begins > wall_ && has_valid(host) ? text_of(host) : nullptr;
    const auto is_former = [&](const auto& item) {
        return item.value.host == host && item.value.directory == settings_.directory && (!stays || item.blob != stays);
    };
    set.erase_if<AcmeCertificate>(is_former);
    set.erase_if<AcmeAttempt>(is_former);
    set.add(now, AcmeCertificate{settings_.directory, host, facts.name, issued.info}, cluster::make_blob(issued.text));
}

bool AcmeOrders::advance(Time now, Own& own, cluster::ReplicatedSet& set, const TlsFacts& facts,
                         std::vector<events::Event>& events) {
    auto attempt = own.attempt;
    const auto attempts = set.all<AcmeAttempt>();
    const auto is_earlier = [&](const auto& item) {
        const bool competes = item.value.host == attempt.host || account_key_.empty();
        return competes && item.id < own.reservation && is_reserved_by_other(now, item, facts);
    };
    // The reservation is gone if another director has ended an order for this host, and after renew() or a join.
    const bool must_give_up = !hosts_.contains(attempt.host) || !has_settings(attempt) ||
                              std::ranges::count(attempts, own.reservation, &cluster::Item<AcmeAttempt>::id) == 0 ||
                              (!own.job && std::ranges::any_of(attempts, is_earlier));
    if (must_give_up) {
        set.erase(own.reservation);
        return false;
    }

    if (may_proceed(now, own, facts)) {
        if (!own.job) {
            own.job = make_job(attempt.host);
            auto& order = own.job->order;
            order.account_key = account_key_;
            if (model::uses_dns_challenge(settings_, attempt.host)) order.dns_hook = settings_.dns_hook;
            if (!settings_.eab_key_id.empty()) order.binding = settings_.eab_key_id + ':' + model::eab_key(settings_);
        }
        own.job->approved = own.challenges;
    }

    const auto end = take_reports(now, own, set);
    if (!end) {
        deadline_ = std::min(deadline_, own.begun + (now < own.begun + kFreshOrder ? kFreshOrder : kLongestOrder));
        return true;
    }

    set.erase_if<AcmeChallenge>([&](const auto& item) { return item.value.host == attempt.host; });
    if (const auto* issued = std::get_if<acme::Issued>(&*end)) {
        take_issued(now, *issued, set, facts);
        return false;
    }

    set.erase_if<AcmeAttempt>(
        [&](const auto& item) { return item.value.host == attempt.host && has_settings(item.value); });
    attempt.is_running = false;
    attempt.failure = std::get<acme::Failed>(*end);
    if (attempt.failure.is_transient) ++attempt.transient;
    set.add(now, attempt);
    events.push_back(
        events::daemon_event(ev::certificate_failed, Level::error,
                             fmt::format("no certificate for {} by ACME: {}", attempt.host, attempt.failure.reason),
                             {{"names", attempt.host}, {"attempt", fmt::format("{}", attempt.number)}}));
    return false;
}

// ---- renewal information ----------------------------------------------------------------------------------

// The master asks for one host at a time, also after a start or a reload. A failure changes nothing. It does not ask
// about a certificate that has just come, so a CA that always says "now" causes no loop.
void AcmeOrders::inquire(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts) {
    if (inquiry_) {
        const auto& order = inquiry_->job.order;
        const auto found = hosts_.find(order.host);
        const bool is_current =
            found != hosts_.end() && found->second.newest && found->second.newest->blob->text == order.certificate;
        if (is_current && !inquiry_->report && found->second.asked > now - kLongestOrder) return;

        const auto* advice = inquiry_->report ? std::get_if<acme::Advice>(&*inquiry_->report) : nullptr;
        if (is_current && advice != nullptr && advice->renew_from <= wall_) mark_as_due(set, order.host);
        inquiry_.reset();
    }

    if (!facts.is_settled || !facts.is_serving || !facts.is_master) return;
    for (auto& [name, host] : hosts_) {
        if (!host.newest || host.due <= now || host.attempt) {
            host.asked = now;
        } else if (!inquiry_ && (host.asked <= now - kBetweenInquiries || host.asked < reloaded_)) {
            host.asked = now;
            inquiry_ = Inquiry{make_job(name)};
            inquiry_->job.order.certificate = host.newest->blob->text;
        }
    }
}

// ---- each update ------------------------------------------------------------------------------------------

// A renewal may fail for some minutes without an alert. But it is an alert for any reason when the certificate expires
// soon.
void AcmeOrders::describe(Time now) {
    shown_.clear();
    failure_.clear();
    for (const auto& [name, host] : hosts_) {
        auto& shown = shown_.emplace_back(status::Certificate{.names = {name}});
        shown.is_ordering = host.is_reserved || own_.contains(name);
        if (host.due > now) shown.next_order = wall_time_of(wall_ + std::chrono::ceil<seconds>(host.due - now).count());

        std::string fault;
        if (host.attempt) {
            const auto& last = host.attempt->value;
            shown.error = last.failure.reason;
            const bool persists =
                last.number >= kAttemptsBeforeAlert || last.number - last.transient >= kRefusalsBeforeAlert;
            if (!host.served || persists) fault = shown.error;
        }

        if (host.served) {
            const auto& info = host.served->value.info;
            shown.issuer = info.issuer;
            shown.expires = wall_time_of(info.expires);
            shown.director = host.served->value.director_name;
            if (span_of(info.begins - wall_) > minutes(1)) fault = "its certificate is not valid yet; check the clock";
            if (tls::expires_soon(info.begins, info.expires, wall_))
                fault = fmt::format("its certificate {}{}{}", info.expires < wall_ ? "has expired" : "expires soon",
                                    shown.error.empty() ? "" : "; ", shown.error);
        }

        if (failure_.empty() && !fault.empty()) failure_ = name + ": " + fault;
    }
}

void AcmeOrders::update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                        std::vector<events::Event>& events) {
    deadline_ = Time::max();
    wall_ = wall;

    // The pauses of the former settings must not return with them.
    const auto former = std::exchange(former_hash_, settings_hash_);
    if (former != 0 && former != settings_hash_)
        set.erase_if<AcmeAttempt>([former](const auto& item) {
            return !item.value.is_running && (item.value.settings == former || item.value.settings == 0);
        });

    if (!own_.empty()) read(now, set, facts);
    for (auto own = own_.begin(); own != own_.end();)
        own = advance(now, own->second, set, facts, events) ? std::next(own) : own_.erase(own);

    // An order of a former lvsd has ended with it. The other directors cannot know that.
    for (auto& item : set.all<AcmeAttempt>()) {
        const auto own = own_.find(item.value.host);
        if (own != own_.end() && own->second.reservation == item.id) continue;
        if (!item.value.is_running || item.value.director != facts.id) continue;
        set.erase(item.id);
        item.value.director = 0;
        set.add(item.added, item.value);
    }

    read(now, set, facts);
    if (facts.is_settled) erase_unused(now, set);
    for (auto& [name, host] : hosts_)
        if (!own_.contains(name)) schedule(now, host);
    reserve(now, set, facts);
    inquire(now, set, facts);

    jobs_.clear();
    for (const auto& [name, own] : own_)
        if (own.job) jobs_.push_back(*own.job);
    if (inquiry_) jobs_.push_back(inquiry_->job);
    describe(now);
}

}  // namespace lvs::director
