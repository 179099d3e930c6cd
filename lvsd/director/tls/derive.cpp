// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connects the director with tls.hpp.
#include "lvsd/director/director.hpp"

namespace lvs::director {

bool Director::on(Time, CertificatesRead& read) {
    if (!desired_.is_running()) return false;
    const bool differs = read.has_changed || read.files.faults() != files_.certificates.faults();
    files_.certificates = std::move(read.files);
    if (differs) tls_.on_files();
    return differs;
}

bool Director::on(Time, AcmeReported& reported) {
    tls_.on_report(std::move(reported));
    return true;
}

void Director::offer_certificates(Time now, const ConfigLoaded& candidate) {
    tls_.offer(now, cluster_.replica().shared(), candidate.files.certificates);
}

CertificateFiles Director::certificates_after(const Reload& reload) const {
    return tls_.preview(cluster_.replica().shared(), reload.candidate->files.certificates, reload.missing_files());
}

void Director::derive_tls(Time now, const Observed& observed) {
    const auto& config = engine_.config();
    const auto is_master = [this](const model::VirtualRouter& router) {
        return engine_.is_master(router.name, Family::ipv4) || engine_.is_master(router.name, Family::ipv6);
    };
    // Few configurations need the roles, and there can be a thousand routers.
    const bool is_any_master =
        !config.acme.accept_terms || config.routers.empty() || std::ranges::any_of(config.routers, is_master);
    const bool is_applying = has_rollout() || cluster_.is_writing(now);
    TlsFacts facts{.id = cluster_.replica().id(),
                   .name = cluster_.replica().name(),
                   .connected = cluster_.replica().connected(),
                   .is_settled = cluster_.replica().is_settled(),
                   .is_shared = cluster_.replica().is_shared_everywhere(),
                   .is_serving = desired_.is_serving() && !is_applying,  // an order needs the files of an apply
                   .is_master = is_any_master,
                   .key_generation = cluster_.replica().key_generation(),
                   .removed = cluster_.replica().removed()};
    facts.members.emplace();
    for (const auto& member : cluster_.replica().members())
        facts.members->insert(member.id);
    std::vector<events::Event> events;
    if (!tls_.update(now, observed.wall_seconds, cluster_.replica().shared(), std::move(facts), config,
                     files_.certificates, events))
        return;
    emit(now, std::move(events));
    sources_.certificates = tls_.generation();
    desired_.ticket_secrets.set(tls_.ticket_secrets());
    out_.has_changed = true;
}

}  // namespace lvs::director
