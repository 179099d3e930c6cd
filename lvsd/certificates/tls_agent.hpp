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

    void on_read(CertificatesRead read);
    void on_report(AcmeReported reported) { tls_.on_report(std::move(reported)); }
    void on_reload(Time now, MissingFiles missing) { tls_.on_reload(now, missing); }

    // Shares the files of a configuration before the other directors plan it.
    void offer(Time now, const CertificateFiles& candidate);

    // The files that would be in use after a reload.
    [[nodiscard]] CertificateFiles preview(const CertificateFiles& candidate, MissingFiles missing) const;

    void run(Time now, const Call& call, const dbus::RenewCertificates& command);
    void update(Time now, const Observed& observed, bool has_rollout);

    [[nodiscard]] const Tls& state() const { return tls_; }

    [[nodiscard]] Deadline deadline() const override { return tls_.deadline(); }
    void describe(Readings& readings) const override;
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
