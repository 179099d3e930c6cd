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

    // Notes a new configuration, also the first one, and makes update() due. A reload shortens the pauses of failed
    // orders.
    void on_reload(Time now, MissingFiles missing = MissingFiles::remove);

    // Makes update() due, because the local files have changed.
    void on_files() { deadline_ = Time{}; }

    // Stores a report of lvsd-acme, and makes update() due. The report of a job that has ended is ignored.
    void on_report(AcmeReported reported);

    // Orders the certificate of this host again, or all for "". Returns the hosts; empty: ACME has no such host.
    std::vector<std::string> renew(cluster::ReplicatedSet& set, const std::string& name);

    // Shares the files of a configuration before the other directors plan it.
    void offer(Time now, cluster::ReplicatedSet& set, const CertificateFiles& candidate);

    // Updates the files, the orders and the ticket keys. It is cheap unless something has changed. `wall` is in seconds
    // since 1970. Returns whether the status may be different now.
    bool update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, TlsFacts facts, const model::Config& config,
                const CertificateFiles& local, std::vector<events::Event>& events);

    // Returns when update() is due next; the time may have passed. It is Time::max() while TLS is not in use.
    [[nodiscard]] Time deadline() const { return deadline_; }

    // Returns the certificate files in use, which the last update() has chosen from all directors.
    [[nodiscard]] const CertificateFiles& files() const { return files_.in_use(); }

    // Returns the files that would be in use after a reload that has read `candidate`.
    [[nodiscard]] CertificateFiles preview(const cluster::ReplicatedSet& set, const CertificateFiles& candidate,
                                           MissingFiles missing = MissingFiles::remove) const {
        return files_.preview(set, facts_, candidate, missing);
    }

    // Returns the services with the certificates and challenges of ACME, and with a service for port 80 if the CA needs
    // one. If no service has `acme`, it returns them unchanged.
    [[nodiscard]] std::vector<proxy::Service> complete(std::vector<proxy::Service> services,
                                                       const model::Config& config) const;

    // Rises when files() or complete() change.
    [[nodiscard]] std::uint64_t generation() const {
        return texts_.generation + served_.generation + challenges_.generation + faults_.generation;
    }

    // Returns the secrets for session tickets, of which the first one encrypts. The list is empty if there is no key.
    [[nodiscard]] const std::vector<std::string>& ticket_secrets() const { return tickets_.secrets(); }

    // Returns the orders and the inquiry for which this director must run lvsd-acme now.
    [[nodiscard]] const std::vector<AcmeJob>& jobs() const { return orders_.jobs(); }

    // Returns the facts that the last update() has got.
    [[nodiscard]] const TlsFacts& facts() const { return facts_; }

    // Returns the status of each file in use, and then of each ACME host, also of one without a certificate.
    [[nodiscard]] const std::vector<status::Certificate>& shown() const { return shown_; }

    // Returns when each certificate expires, by the path of its file or by "acme:HOST". An ACME host without a
    // certificate is left out. A file that was never usable has the time 0.
    [[nodiscard]] std::map<std::string, status::WallTime> expiries() const;

    // Appends the first fault of a file, the first failure of ACME that needs an alert, and each file of the witness
    // that expires soon.
    void add_problems(status::Problems& out) const;

private:
    // Returns the hosts for which ACME is on, and had no valid certificate at the last update().
    [[nodiscard]] std::set<std::string> awaited_hosts(const model::Config& config) const;
    // Returns the host's certificate by ACME, or the file that stands in for it; null if there is neither.
    [[nodiscard]] cluster::Blob text_of(const std::string& host) const;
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
    std::vector<std::string> witness_faults_;
};

}  // namespace lvs::director
