// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides when this director orders a certificate by ACME, and keeps the results. lvsd-acme carries out the order
// (lvsd/certificates/acme/acme.hpp). Each host has a certificate of its own, so one that fails blocks no other.
//
//   due ─► reserved ─► running ─► a certificate, or a failed attempt
//
// All state is in the replicated set, so another director or the next lvsd goes on. An attempt is added before it
// begins. It is a reservation: no connected director orders that host, and of two simultaneous reservations the one
// with the lower id stays. It also counts towards the backoff if its director dies. A backup leaves an order to the
// master for a minute, and directors take turns after a failure. A challenge is on all connected directors before the
// CA hears of it.
//
// A certificate is due after two thirds of its life, or when the operator or the CA's renewal information says so.
// Orders of different hosts run side by side, once there is an account.
#pragma once

#include <map>
#include <set>

#include "lvsd/certificates/acme/acme.hpp"
#include "lvsd/certificates/facts.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/proxy/service_config.hpp"
#include "lvsd/status/events.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// The account of the cluster at the CA with this directory URL. `key` is its private key, as PEM.
struct AcmeAccount {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_account;
    std::string directory, key;
    cluster::UnknownFields unknown{};
};

// An order that runs or has failed. While it runs, it is its director's reservation of the host.
struct AcmeAttempt {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_order;
    std::string directory, host;
    std::uint64_t director = 0;
    std::uint32_t number = 1;  // since the last success
    bool is_running = true;
    acme::Failed failure{};       // while it runs: that of the attempt before
    std::uint32_t transient = 0;  // how many of `number` have had a transient failure
    std::uint64_t settings = 0;   // a hash of [acme]; 0: not known
    cluster::UnknownFields unknown{};
};

// A challenge of the type http-01, which every director answers.
struct AcmeChallenge {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_challenge;
    std::string host;
    acme::Challenge challenge;
    cluster::UnknownFields unknown{};
};

// A certificate that a CA has issued. The blob of its item has the text.
struct AcmeCertificate {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_certificate;
    std::string directory, host, director_name;
    tls::CertificateInfo info;
    bool is_due = false;  // whatever its age
    cluster::UnknownFields unknown{};
};

// An order or an inquiry, for which the driver runs one lvsd-acme.
struct AcmeJob {
    std::uint64_t serial = 0;
    acme::Order order{};
    std::string ca_file{};
    std::uint32_t approved = 0;  // how many challenges may proceed
};

struct AcmeReported {
    std::uint64_t serial = 0;  // names the job
    acme::Report report;
};

struct PauseFacts {
    bool has_reloaded = false;  // since the attempt; the operator may have repaired something
    Duration life{};            // that of the host's certificate; 0: it has none
    Duration left{};            // from the attempt to its expiry; negative: it had expired
};

// Returns the pause from this attempt to the next one. It grows with the failures: from 5 s to 10 min for transient
// ones, and from 2 s to 6 h for others. A reload or a near expiry shortens it. It is at least the CA's `retry_after`,
// unless the certificate would expire meanwhile.
[[nodiscard]] Duration pause_after(const AcmeAttempt& attempt, const PauseFacts& facts);

class AcmeOrders {
public:
    // The hook, the validation and the signing get ten minutes each. uacme doubles its pauses, and so asks after 315 s
    // and then after 635 s.
    static constexpr std::chrono::minutes kLongestOrder{35};

    // Sets the settings and the hosts that need a certificate, and forgets all other hosts. The next update() acts on
    // them.
    void configure(const model::Acme& settings, std::set<std::string> hosts);

    // Shortens the pauses after earlier failures from the next update() on, because the operator may have repaired
    // something.
    void on_reload(Time now) { reloaded_ = now; }

    // Makes the certificate due, and ends the pause or the order of this host.
    void renew(cluster::ReplicatedSet& set, const std::string& host) const;

    // Stores a report of lvsd-acme for the next update(). It ignores one whose serial belongs to no present job.
    void on_report(AcmeReported reported);

    // Advances this director's orders, and reserves one that is due. `wall` is in seconds since 1970.
    // A failed order appends an event to `events`, and is tried again after a pause.
    void update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                std::vector<events::Event>& events);

    // Returns when update() is due next, or Time::max() if nothing is planned.
    [[nodiscard]] Time deadline() const { return deadline_; }

    // Returns the orders and the inquiry for which this director must run lvsd-acme, as of the last update().
    [[nodiscard]] const std::vector<AcmeJob>& jobs() const { return jobs_; }

    // Returns the open http-01 challenges of all directors. The map leads from the URL's path to the key authorization.
    [[nodiscard]] const proxy::Challenges& challenges() const { return challenges_; }

    // Returns the PEM chain and key that serve this host, even if they have expired. It is null if the host has no
    // certificate, or is not configured.
    [[nodiscard]] cluster::Blob text_of(const std::string& host) const;

    // Returns whether the host has a certificate that was valid at the last update().
    [[nodiscard]] bool has_valid(const std::string& host) const;

    // Returns the status of each configured host as of the last update(), also of one without a certificate.
    [[nodiscard]] const std::vector<status::Certificate>& shown() const { return shown_; }

    // Returns "HOST: FAULT" for the first host whose fault needs an alert. It is empty if there is none.
    [[nodiscard]] const std::string& failure() const { return failure_; }

private:
    struct Host {
        std::optional<cluster::Item<AcmeCertificate>> served, newest;  // `newest` is of the configured CA
        std::optional<cluster::Item<AcmeAttempt>> attempt;             // the last one with these settings
        bool is_reserved = false;                                      // by another director
        Duration pause{};
        Time due{};
        Time seen_due = Time::max();  // since when this director could have ordered it
        std::optional<Time> asked;    // for renewal information
    };
    struct Inquiry {
        AcmeJob job;
        std::optional<acme::Report> report{};
    };
    struct Own {
        cluster::ItemId reservation;
        AcmeAttempt attempt;
        Time begun{};
        std::optional<AcmeJob> job{};
        std::uint32_t challenges = 0;
        std::optional<Time> proceeds{};  // the end of the wait for the other directors
        std::vector<acme::Report> reports{};
    };

    [[nodiscard]] bool has_settings(const AcmeAttempt& attempt) const;
    void read(Time now, const cluster::ReplicatedSet& set, const TlsFacts& facts);
    void erase_unused(Time now, cluster::ReplicatedSet& set) const;
    void schedule(Time now, Host& host) const;
    [[nodiscard]] bool has_room(Time now, const std::string& host) const;
    void reserve(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts);
    [[nodiscard]] AcmeJob make_job(const std::string& host);
    [[nodiscard]] bool may_proceed(Time now, Own& own, const TlsFacts& facts);
    // False: the order has ended.
    [[nodiscard]] bool advance(Time now, Own& own, cluster::ReplicatedSet& set, const TlsFacts& facts,
                               std::vector<events::Event>& events);
    // Issued or Failed; absent: the order goes on.
    [[nodiscard]] std::optional<acme::Report> take_reports(Time now, Own& own, cluster::ReplicatedSet& set);
    void take_issued(Time now, const acme::Issued& issued, cluster::ReplicatedSet& set, const TlsFacts& facts) const;
    void inquire(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts);
    void describe(Time now);

    model::Acme settings_;
    std::uint64_t settings_hash_ = 0, former_hash_ = 0;  // the latter as of the last update
    std::int64_t wall_ = 0;                              // at the last update, in seconds since 1970
    std::string account_key_;
    std::map<std::string, Host> hosts_;
    std::map<std::string, Own> own_;  // the orders of this director, by host
    std::optional<Inquiry> inquiry_;
    std::vector<AcmeJob> jobs_;
    std::uint64_t serial_ = 0;
    std::optional<Time> reloaded_;
    Time deadline_ = Time::max();
    proxy::Challenges challenges_;
    std::vector<status::Certificate> shown_;
    std::string failure_;
};

}  // namespace lvs::director
