// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides when this director orders a certificate by ACME, and keeps the results. lvsd-acme carries out the order
// (lvsd/acme/acme.hpp). Each host has a certificate of its own, so one that fails blocks no other.
//
//   due ─► claimed ─► running ─► a certificate, or a failed attempt
//
// All state is in the replicated set, so another director or the next lvsd goes on. An attempt is added before it begins.
// It is a claim: no connected director begins another one, and of two simultaneous claims the one with the lower id stays.
// It also counts towards the backoff if its director dies. A backup leaves an order to the master for a minute, and
// directors take turns after a failure. A challenge is on all connected directors before the CA hears of it.
//
// A certificate is due after two thirds of its life.
#pragma once

#include <map>
#include <set>

#include "lvsd/acme/acme.hpp"
#include "lvsd/cluster/replicated_set.hpp"
#include "lvsd/director/tls/facts.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/proxy/service_config.hpp"
#include "lvsd/state/events.hpp"
#include "lvsd/state/state.hpp"

namespace lvs::director {

struct AcmeAccount {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_account;
    std::string directory, key;
    cluster::UnknownFields unknown{};
};
struct AcmeAttempt {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_order;
    std::string directory, host;
    std::uint64_t director = 0;
    std::uint32_t number = 1;  // since the last success
    bool is_running = true;
    acme::Failed failure{};  // while it runs: that of the attempt before
    cluster::UnknownFields unknown{};
};
struct AcmeChallenge {
    static constexpr cluster::Kind kKind = cluster::Kind::acme_challenge;
    std::string host;
    acme::Challenge challenge;
    cluster::UnknownFields unknown{};
};
struct AcmeCertificate {  // its blob has the text
    static constexpr cluster::Kind kKind = cluster::Kind::acme_certificate;
    std::string directory, host, director_name;
    proxy::CertificateInfo info;
    cluster::UnknownFields unknown{};
};

struct AcmeJob {  // for the driver
    std::uint64_t serial = 0;
    acme::Order order{};
    std::string ca_file{};
    std::uint32_t approved = 0;  // how many challenges may proceed
};
struct AcmeReported {
    std::uint64_t serial = 0;  // names the job
    acme::Report report;
};

class AcmeOrders {
public:
    static constexpr Duration kLongestOrder = std::chrono::minutes(10);

    void configure(const model::Acme& settings, std::set<std::string> hosts);
    void on_reload(Time now) { reloaded_ = now; }  // the operator may have repaired something
    void on_report(AcmeReported reported);
    void update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                std::vector<events::Event>& events);
    [[nodiscard]] Time deadline() const { return deadline_; }

    [[nodiscard]] const AcmeJob* job() const { return own_ && own_->job ? &*own_->job : nullptr; }
    [[nodiscard]] const proxy::Challenges& challenges() const { return challenges_; }
    [[nodiscard]] cluster::Blob text_of(const std::string& host) const;  // null: it has no certificate
    [[nodiscard]] const std::vector<state::Certificate>& shown() const { return shown_; }
    [[nodiscard]] const std::string& failure() const { return failure_; }

private:
    struct Host {
        std::optional<cluster::Item<AcmeCertificate>> certificate;
        std::optional<cluster::Item<AcmeAttempt>> attempt;  // the last one
        Time due{};
        Time seen_due = Time::max();  // since when this director could have ordered it
    };
    struct Own {
        cluster::ItemId claim;
        AcmeAttempt attempt;
        Time begun{};
        std::optional<AcmeJob> job{};
        std::uint32_t challenges = 0;
        std::optional<Time> proceeds{};  // the end of the wait for the other directors
        std::vector<acme::Report> reports{};
    };

    void read(const cluster::ReplicatedSet& set);
    void erase_unused(Time now, std::int64_t wall, cluster::ReplicatedSet& set) const;
    [[nodiscard]] Time due_of(Time now, std::int64_t wall, const Host& host, const TlsFacts& facts) const;
    void claim(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts);
    [[nodiscard]] bool may_proceed(Time now, const TlsFacts& facts);
    void advance(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, std::vector<events::Event>& events);
    [[nodiscard]] std::optional<acme::Failed> take_reports(Time now, cluster::ReplicatedSet& set,
                                                           const TlsFacts& facts);
    void end_order(cluster::ReplicatedSet& set);
    void describe(Time now, std::int64_t wall);

    model::Acme settings_;
    std::map<std::string, Host> hosts_;
    std::optional<Own> own_;  // the order of this director
    std::uint64_t serial_ = 0;
    std::optional<Time> reloaded_;
    Time deadline_ = Time::max();
    proxy::Challenges challenges_;
    std::vector<state::Certificate> shown_;
    std::string failure_;
};

}  // namespace lvs::director
