// SPDX-License-Identifier: GPL-2.0-or-later
//
// The secrets with which lvsd-proxy ends TLS. They are items of the cluster's replicated set, so all directors have
// them, and they outlive a restart.
//
//   shared_files.hpp   the files of `certificates` on all directors
//   acme_orders.hpp    certificates by ACME, and the answers to challenges
//   ticket_keys.hpp    the keys of session tickets
//
// Pure. Owner: the director. tests/sim/tls_sim.cpp runs several of them in virtual time.
#pragma once

#include "lvsd/certificates/acme_orders.hpp"
#include "lvsd/certificates/shared_files.hpp"
#include "lvsd/certificates/ticket_keys.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/proxy/service.hpp"
#include "lvsd/status/alerts.hpp"

namespace lvs::director {

class Tls {
public:
    explicit Tls(std::string seed) : tickets_(std::move(seed)) {}  // secret random bytes

    void on_reload(Time now, MissingFiles missing = MissingFiles::remove);  // also for the first configuration
    void on_files() { deadline_ = Time{}; }                                 // the local files have changed
    void on_report(AcmeReported reported);

    // Orders the certificate of this host again, or all for "". Returns the hosts; empty: ACME has no such host.
    std::vector<std::string> renew(cluster::ReplicatedSet& set, const std::string& name);

    // Shares the files of a configuration before the other directors plan it.
    void offer(Time now, cluster::ReplicatedSet& set, const CertificateFiles& candidate);

    // Updates the files, the orders and the ticket keys. It is cheap unless something has changed. `wall` is in seconds
    // since 1970. Returns whether the status may be different now.
    bool update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, TlsFacts facts, const model::Config& config,
                const CertificateFiles& local, std::vector<events::Event>& events);

    [[nodiscard]] Time deadline() const { return deadline_; }

    [[nodiscard]] const CertificateFiles& files() const { return files_.in_use(); }

    // Returns the files that would be in use after a reload that has read `candidate`.
    [[nodiscard]] CertificateFiles preview(const cluster::ReplicatedSet& set, const CertificateFiles& candidate,
                                           MissingFiles missing = MissingFiles::remove) const {
        return files_.preview(set, facts_, candidate, missing);
    }

    // Adds certificates and challenges to the services, and a service for port 80 if the CA needs one.
    [[nodiscard]] std::vector<proxy::Service> complete(std::vector<proxy::Service> services,
                                                       const model::Config& config) const;

    // Rises when files() or complete() change.
    [[nodiscard]] std::uint64_t generation() const {
        return texts_.generation + served_.generation + challenges_.generation + faults_.generation;
    }

    [[nodiscard]] const std::vector<std::string>& ticket_secrets() const { return tickets_.secrets(); }
    [[nodiscard]] const std::vector<AcmeJob>& jobs() const { return orders_.jobs(); }
    [[nodiscard]] const TlsFacts& facts() const { return facts_; }
    [[nodiscard]] const std::vector<status::Certificate>& shown() const { return shown_; }
    [[nodiscard]] std::map<std::string, status::WallTime> expiries() const;  // by file, or by "acme:HOST"
    void add_problems(status::Problems& out) const;

private:
    [[nodiscard]] std::vector<std::string> hosts_served_by_acme(const model::Acme& acme,
                                                                const model::VirtualService& service) const;
    void describe(std::vector<events::Event>& events);

    SharedFiles files_;
    AcmeOrders orders_;
    TicketKeys tickets_;
    TlsFacts facts_;
    Time deadline_{};
    bool has_config_ = false, is_used_ = false;
    std::uint64_t seen_ = 0;                               // the generation of our items in the set
    Versioned<std::map<std::string, std::string>> texts_;  // in use, by path or host
    Versioned<std::uint64_t> served_;                      // a hash of the names that the files serve, in their order
    Versioned<proxy::Challenges> challenges_;
    Versioned<std::set<std::string>> faults_;  // events have reported them
    std::vector<status::Certificate> shown_;
};

}  // namespace lvs::director
