// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gives tls.hpp the facts of this director and of its cluster. Pure. Owner: the director.
#pragma once

#include <string>

#include "lvsd/certificates/tls.hpp"
#include "lvsd/cluster/cluster_agent.hpp"
#include "lvsd/director/output.hpp"

namespace lvs::director {

class TlsAgent final : public Part {
public:
    // `local`: the certificate files of the running configuration.
    TlsAgent(std::string seed, CertificateFiles& local, const engine::Engine& engine, ClusterAgent& cluster,
             Output& out, DesiredCertificates& own);

    // Replaces `local` with the files that were read. If they or their faults have changed, update() becomes due.
    void on_read(CertificatesRead read);

    // Stores a report of lvsd-acme for the next update().
    void on_report(AcmeReported reported) { tls_.on_report(std::move(reported)); }

    // Notes a new configuration, also the first one. The next update() acts on it.
    void on_reload(Time now, MissingFiles missing) { tls_.on_reload(now, missing); }

    // Shares the files of a configuration before the other directors plan it.
    void offer(Time now, const CertificateFiles& candidate);

    // The files that would be in use after a reload.
    [[nodiscard]] CertificateFiles preview(const CertificateFiles& candidate, MissingFiles missing) const;

    // Makes the ACME certificate of the host due, or all for an empty host, and replies at once with the hosts. It
    // refuses the call with `unreachable` on a backup that reaches no member, and with `invalid_argument` if ACME has
    // no such host.
    void run(Time now, const Call& call, const dbus::RenewCertificates& command);

    // Updates the files, the orders and the ticket keys, emits their events, and sets the desired ticket secrets. While
    // `has_rollout` is true, no new order begins.
    void update(Time now, const Observed& observed, bool has_rollout);

    [[nodiscard]] const Tls& state() const { return tls_; }

    [[nodiscard]] Deadline deadline() const override { return tls_.deadline(); }

    // Adds the problems of certificates, and sets the list of certificates and the services that have none.
    void describe(Readings& readings) const override;

    // Rises with each update() after which the status may differ, also if only time has passed.
    [[nodiscard]] std::uint64_t generation() const override { return updated_.generation; }

private:
    CertificateFiles& local_;
    const engine::Engine& engine_;
    ClusterAgent& cluster_;
    Output& out_;
    DesiredCertificates& own_;
    Tls tls_;
    const bool is_restored_ = cluster_.is_restored();
    Versioned<Time> updated_;  // the alerts about certificates depend on the date, too
};

}  // namespace lvs::director
