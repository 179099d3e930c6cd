// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/tls.hpp"

#include <fmt/format.h>
#include <utility>

#include "lvsd/base/host.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/config/model/acme.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::director {
namespace {

constexpr Duration kTlsPoll = std::chrono::minutes(1);  // for ages and dates
constexpr std::uint16_t kHttpsPort = 443;

std::uint64_t tls_generation(const cluster::ReplicatedSet& set) {
    return std::max({set.generation<SharedFile>(), set.generation<TicketKey>(), set.generation<AcmeAttempt>(),
                     set.generation<AcmeChallenge>(), set.generation<AcmeCertificate>(),
                     set.generation<AcmeAccount>()});
}

// The time until a certificate becomes valid or expires, and kTlsPoll at most.
Duration until_next_date(const cluster::ReplicatedSet& set, std::int64_t wall) {
    auto out = std::chrono::floor<std::chrono::seconds>(kTlsPoll);
    const auto consider = [&](const auto& item) {
        for (const auto date : {item.value.info.begins, item.value.info.expires})
            if (date >= wall) out = std::min(out, std::chrono::seconds(date - wall));
    };
    std::ranges::for_each(set.all<SharedFile>(), consider);
    std::ranges::for_each(set.all<AcmeCertificate>(), consider);
    return std::max(out, std::chrono::seconds(1));  // it is still valid in the second `expires`
}

// The hosts of a service with `acme` that none of its files covers.
std::vector<std::string> uncovered_hosts(const model::Acme& acme, const model::VirtualService& service,
                                         const CertificateFiles& files, CertificateFiles::Validity validity) {
    auto out = model::acme_hosts(acme, service);
    const auto names = out.empty() ? std::set<std::string>() : files.names(service, validity);
    std::erase_if(out,
                  [&names](const auto& host) { return names.contains(host) || names.contains(wildcard_of(host)); });
    return out;
}

// They can change with the date and with the files of other directors, while all texts stay the same.
std::uint64_t served_names(const model::Config& config, const CertificateFiles& files) {
    std::uint64_t out = 0;
    for (const auto& service : config.services)
        for (const auto& text : files.texts(service)) {
            out = mixed(out + text.names.size() + 1);
            for (const auto& name : text.names)
                out = mixed(out + hash_of(name));
        }
    return out;
}

// Listens on port 80 where no service of the configuration does. It redirects the hosts that have port 443.
proxy::Service challenge_service(const model::Config& config) {
    proxy::Service port_80;
    port_80.name = "port 80";  // no service of the configuration has a space in its name
    port_80.is_optional = true;

    std::vector<Endpoint> taken;
    for (const auto& service : config.services)
        for (const auto& ports : service.ports)
            if (const Endpoint address{ports.first.address, model::kChallengePort};
                ports.contains(model::Protocol::tcp, address))
                taken.push_back(address);

    std::set<std::string> hosts;
    for (const auto& service : config.services) {
        for (const auto& address : model::challenge_addresses(config.acme, service)) {
            const auto covers = [&address](const Endpoint& each) {
                return model::overlap(each, address) && (each == address || each.address.is_unspecified());
            };
            if (std::ranges::any_of(taken, covers)) continue;
            taken.push_back(address);
            port_80.addresses.push_back(address);
        }

        if (service.acme && std::ranges::count(addresses_of(service), kHttpsPort, &Endpoint::port) != 0)
            for (const auto& route : service.routes)
                for (auto& host : host_patterns(route.match))
                    hosts.insert(std::move(host));
    }

    for (const auto& host : hosts)
        port_80.routes.push_back({.match = {host.empty() ? std::vector<std::string>() : std::vector{host}},
                                  .action = model::Redirect{"https"}});
    return port_80;
}

events::Event renewal_event(const status::Certificate& certificate, bool is_first) {
    const auto names = fmt::format("{}", fmt::join(certificate.names, " "));
    const auto origin = certificate.file.empty() ? "ACME" : certificate.file;
    const auto expires = std::chrono::floor<std::chrono::seconds>(certificate.expires.time_since_epoch()).count();
    return events::daemon_event(ev::certificate_renewed, Level::notice,
                                fmt::format("{} certificate for {}, from {} on {}", is_first ? "a" : "a new", names,
                                            origin, certificate.director),
                                {{"names", names},
                                 {"origin", origin},
                                 {"issuer", certificate.issuer},
                                 {"expires", fmt::format("{}", expires)}});
}

}  // namespace

void Tls::on_reload(Time now, MissingFiles missing) {
    files_.on_reload(missing);
    if (has_config_) orders_.on_reload(now);
    has_config_ = true;
    deadline_ = Time{};
}

void Tls::on_report(AcmeReported reported) {
    orders_.on_report(std::move(reported));
    deadline_ = Time{};
}

std::vector<std::string> Tls::renew(cluster::ReplicatedSet& set, const std::string& name) {
    std::vector<std::string> out;
    for (const auto& each : orders_.shown())
        if (name.empty() || normalise_pattern(name) == each.names.front()) out.push_back(each.names.front());
    for (const auto& host : out)
        orders_.renew(set, host);
    deadline_ = Time{};
    return out;
}

void Tls::offer(Time now, cluster::ReplicatedSet& set, const CertificateFiles& candidate) {
    files_.offer(now, set, facts_, candidate);
    deadline_ = Time{};
}

bool Tls::update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, TlsFacts facts, const model::Config& config,
                 const CertificateFiles& local, std::vector<events::Event>& events) {
    const bool has_facts = facts != facts_;
    facts_ = std::move(facts);
    if (now < deadline_ && seen_ == tls_generation(set) && !(has_facts && is_used_)) return false;

    const auto before = set.generation();
    const bool ends_tls = std::ranges::any_of(config.services, &model::VirtualService::ends_tls);
    files_.update(now, wall, set, facts_, local, awaited_hosts(config));

    std::set<std::string> hosts;
    for (const auto& service : config.services)
        for (auto& host : uncovered_hosts(config.acme, service, files(), CertificateFiles::Validity::lasting))
            hosts.insert(std::move(host));
    orders_.configure(config.acme, std::move(hosts));
    orders_.update(now, wall, set, facts_, events);

    tickets_.update(now, set, facts_, ends_tls);
    describe(events);
    witness_faults_ = local.witness_faults(wall);

    auto served = served_names(config, files());
    for (const auto& service : config.services)
        for (const auto& host : hosts_served_by_acme(config.acme, service))
            served = mixed(served + hash_of(service.name + ' ' + host) + text_of(host)->hash);
    served_.set(served);

    seen_ = tls_generation(set);
    const bool was_used = std::exchange(is_used_, ends_tls || seen_ != 0 || local.has_witness_files());
    deadline_ = is_used_ ? std::min(orders_.deadline(), now + until_next_date(set, wall)) : Time::max();
    // The facts of the next update say whether the new items have arrived.
    if (set.generation() != before) deadline_ = now;
    return is_used_ || was_used;
}

void Tls::describe(std::vector<events::Event>& events) {
    std::vector<status::Certificate> shown;
    std::map<std::string, std::string> texts;
    for (const auto& [path, file] : files().files()) {
        shown.push_back(
            {path, file.info.names, file.info.issuer, wall_time_of(file.info.expires), file.director, {}, file.fault});
        texts.emplace(path, file.text);
        if (const auto former = texts_.value.find(path);
            former != texts_.value.end() && former->second != file.text && !file.text.empty())
            events.push_back(renewal_event(shown.back(), former->second.empty()));
    }

    for (const auto& each : orders_.shown()) {
        shown.push_back(each);
        const auto blob = orders_.text_of(each.names.front());
        texts.emplace(each.names.front(), blob ? blob->text : "");
        if (const auto former = texts_.value.find(each.names.front());
            former != texts_.value.end() && blob && former->second != blob->text)
            events.push_back(renewal_event(each, former->second.empty()));
    }

    // A file that is missing here may be about to arrive.
    const auto& faults = facts_.is_settled ? files().faults() : faults_.value;
    for (const auto& fault : faults)
        if (!faults_.value.contains(fault))
            events.push_back(events::daemon_event(ev::certificate_failed, Level::error, fault));

    faults_.set(faults);
    texts_.set(std::move(texts));
    challenges_.set(orders_.challenges());
    shown_ = std::move(shown);
}

std::map<std::string, status::WallTime> Tls::expiries() const {
    std::map<std::string, status::WallTime> out;
    for (const auto& each : shown_)
        if (!each.file.empty() || each.expires != status::WallTime{})
            out.emplace(each.file.empty() ? "acme:" + each.names.front() : each.file, each.expires);
    return out;
}

void Tls::add_problems(status::Problems& out) const {
    if (!faults_.value.empty()) out.push_back({status::Cause::certificate, *faults_.value.begin()});
    add_error(out, status::Cause::acme, orders_.failure());
    for (const auto& fault : witness_faults_)
        out.push_back({status::Cause::witness_certificate, fault});
}

std::set<std::string> Tls::awaited_hosts(const model::Config& config) const {
    std::set<std::string> hosts;
    for (const auto& service : config.services)
        for (auto& host : model::acme_hosts(config.acme, service))
            if (!orders_.has_valid(host)) hosts.insert(std::move(host));
    return hosts;
}

cluster::Blob Tls::text_of(const std::string& host) const {
    const auto stand_in = files_.stand_in(host);
    return stand_in && !orders_.has_valid(host) ? stand_in : orders_.text_of(host);
}

// A file that is about to expire gives way only to a valid certificate.
std::vector<std::string> Tls::hosts_served_by_acme(const model::Acme& acme,
                                                   const model::VirtualService& service) const {
    auto out = uncovered_hosts(acme, service, files(), CertificateFiles::Validity::lasting);
    const auto without_file = uncovered_hosts(acme, service, files(), CertificateFiles::Validity::present);
    std::erase_if(out, [&](const std::string& host) {
        if (orders_.has_valid(host)) return false;
        return !text_of(host) || std::ranges::count(without_file, host) == 0;
    });
    return out;
}

std::vector<proxy::Service> Tls::complete(std::vector<proxy::Service> services, const model::Config& config) const {
    if (std::ranges::none_of(config.services, &model::VirtualService::acme)) return services;

    for (const auto& each : config.services) {
        const auto service = each.acme ? std::ranges::find(services, each.name, &proxy::Service::name) : services.end();
        if (service == services.end()) continue;

        const auto hosts = hosts_served_by_acme(config.acme, each);
        auto& texts = service->tls.certificates;
        const auto is_taken = [&hosts](const std::string& name) { return std::ranges::count(hosts, name) != 0; };
        std::erase_if(
            texts, [&](const auto& file) { return !file.names.empty() && std::ranges::all_of(file.names, is_taken); });
        for (auto& file : texts)
            std::erase_if(file.names, is_taken);
        for (const auto& host : hosts)
            texts.push_back({text_of(host)->text, {host}});
    }

    if (auto own = challenge_service(config); !own.addresses.empty()) services.push_back(std::move(own));
    for (auto& service : services)
        if (service.mode == proxy::Mode::http && !service.is_encrypted) service.challenges = challenges_.value;
    return services;
}

}  // namespace lvs::director
