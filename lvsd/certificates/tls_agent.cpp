// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/tls_agent.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {

TlsAgent::TlsAgent(std::string seed, CertificateFiles& local, const engine::Engine& engine, ClusterAgent& cluster,
                   Output& out, DesiredCertificates& own)
    : local_(local), engine_(engine), cluster_(cluster), out_(out), own_(own), tls_(std::move(seed)) {
    own_.tls = &tls_;
}

void TlsAgent::on_read(CertificatesRead read) {
    if (read.has_changed || read.files.faults() != local_.faults()) tls_.on_files();
    local_ = std::move(read.files);
}

void TlsAgent::offer(Time now, const CertificateFiles& candidate) {
    tls_.offer(now, cluster_.replica().shared(), candidate);
}

CertificateFiles TlsAgent::preview(const CertificateFiles& candidate, MissingFiles missing) const {
    return tls_.preview(cluster_.replica().shared(), candidate, missing);
}

void TlsAgent::run(Time now, const Call& call, const dbus::RenewCertificates& command) {
    if (!tls_.facts().reaches_master()) {
        out_.refuse(call.id, ErrorName::unreachable,
                    "this director is no master and reaches no other member; run the command on the master");
        return;
    }

    const auto hosts = tls_.renew(cluster_.replica().shared(), command.host);
    if (hosts.empty()) {
        out_.refuse(call.id, ErrorName::invalid_argument,
                    "lvsd orders no certificate" + (command.host.empty() ? "" : " for " + command.host) +
                        "; `lvsctl certificates` lists those by ACME. To renew a file, replace it");
        return;
    }

    out_.emit(
        now, events::daemon_event(ev::cluster, Level::notice,
                                  "a renewal is requested for " + (command.host.empty() ? "all hosts" : command.host)));
    out_.add(Reply{call.id, renewal_answer(hosts)});
}

void TlsAgent::update(Time now, const Observed& observed, bool has_rollout) {
    auto& replica = cluster_.replica();
    const auto& config = engine_.config();
    const auto is_master = [this](const model::VirtualRouter& router) { return engine_.is_master(router.name); };
    // Few configurations need the roles, and there can be a thousand routers.
    const bool is_any_master =
        !config.acme.accept_terms || config.routers.empty() || std::ranges::any_of(config.routers, is_master);
    const bool is_applying = has_rollout || cluster_.is_writing(now);

    TlsFacts facts{.id = replica.id(),
                   .name = replica.name(),
                   .connected = replica.connected(),
                   .is_settled = replica.is_settled(),
                   .is_shared = replica.is_shared_everywhere(),
                   .is_serving = out_.desired().is_serving() && !is_applying,  // an order needs the files of an apply
                   .is_master = is_any_master,
                   .key_generation = replica.key_generation(),
                   .removed = replica.removed(),
                   .is_restored = is_restored_};
    facts.members.emplace();
    for (const auto& member : replica.members())
        facts.members->insert(member.id);

    std::vector<events::Event> events;
    if (!tls_.update(now, observed.wall_seconds, replica.shared(), std::move(facts), config, local_, events)) return;

    out_.emit(now, std::move(events));
    own_.ticket_secrets.set(tls_.ticket_secrets());
    updated_.replace(now);
}

void TlsAgent::describe(Readings& readings) const {
    tls_.add_problems(readings.problems);
    readings.certificates = tls_.shown();
    readings.without_certificate = tls_.files().services_without(engine_.config());
}

}  // namespace lvs::director
