// SPDX-License-Identifier: GPL-2.0-or-later
#include "tests/sim/cluster/certificates.hpp"

#include <algorithm>
#include <utility>

#include "checkers/checkers.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

constexpr const char* kCertificatePath = "/tls/a.pem";
constexpr const char* kFileHost = "intranet";  // no CA has it, so ACME cannot hide the loss of the file
constexpr const char* kAcmeHost = "www.test";

const model::Config& tls_site() {
    constexpr std::string_view kText =
        "[acme]\naccept_terms = true\n[virtual_service.tls]\naddress = '203.0.113.1:443'\nacme = true\n"
        "certificates = ['/tls/*.pem']\nroutes = [{ host = ['intranet', 'www.test'], respond = 200 }]\n";
    static const auto site = config::parse(kText, "site", checkers::kinds()).config.value();
    return site;
}

}  // namespace

Certificates::Certificates(World& world, std::uint64_t seed) : world_(world), is_on_(has_key(seed) && seed % 32 > 16) {}

model::Config Certificates::added_to(model::Config config) const {
    if (!is_on_) return config;
    config.acme = tls_site().acme;
    config.services.push_back(tls_site().services.front());
    return config;
}

std::int64_t Certificates::true_time() const {
    return 1'700'000'000 + world_.now.time_since_epoch() / 1s;
}

std::int64_t Certificates::clock_of(const Host& host) const {
    return true_time() + host.clock_error / 1s;
}

Certificates::Process& Certificates::process_of(const Host& host) {
    return processes_[{host.number, host.starts}];
}

// ---- operators --------------------------------------------------------------------------------------------

director::CertificateFiles::File Certificates::make(const std::string& name, Duration begins, Duration expires) {
    const auto text = fmt::format("certificate {} for {} ({}s to {}s)", made_.size(), name, begins / 1s, expires / 1s);
    made_[text] = {{name}, "CA", true_time() + begins / 1s, true_time() + expires / 1s};
    return {.text = text, .info = made_[text], .is_self_signed = name == "localhost"};
}

CertificateDisk Certificates::of_new_installation(Random& random) {
    if (!is_on_ || random.chance(40)) return {};
    return {{kCertificatePath, random.chance(50) ? make("localhost", 0s, 9000h) : make(kFileHost, -60h, -1h)}};
}

director::CertificateFiles Certificates::files_of(const Host& host) const {
    return is_on_ ? director::CertificateFiles(tls_site(), host.certificates) : director::CertificateFiles();
}

void Certificates::read_files(Host& host) const {
    if (is_on_ && host.daemon) host.daemon->handle(director::CertificatesRead{files_of(host), true});
}

void Certificates::put(Host& host, const director::CertificateFiles::File& file) {
    world_.say(&host, "gets " + file.text);
    host.certificates[kCertificatePath] = file;
    read_files(host);
}

void Certificates::renew_files() {
    if (!is_on_) return;
    const auto file = make(kFileHost, -1h, 2000h);
    for (auto& host : world_.hosts)
        put(host, file);
}

void Certificates::act(std::uint64_t seed) {
    if (!is_on_) return;
    Random random(~seed);
    auto& host = pick(random, world_.hosts);
    const auto choice = random.between(0, 99);
    if (choice < 15) {
        const auto file = make(kFileHost, -1h, random.chance(50) ? 20s : 24h);
        for (auto& each : world_.hosts)
            if (&each == &host || random.chance(60)) put(each, file);
    } else if (choice < 22) {
        put(host, random.chance(50) ? make(kFileHost, -60h, -1h) : make(kFileHost, 1h, 60h));
    } else if (choice < 34 && host.daemon) {
        world_.say(&host, "certificates renew");
        host.daemon->command(dbus::RenewCertificates{});
    } else if (choice < 42) {
        authority_ = static_cast<Authority>(random.between(0, 3));
    }
}

// Call it when all directors are members again.
void Certificates::heal() {
    if (!is_on_) return;
    authority_ = Authority::works;
    for (auto& host : world_.hosts)
        host.clock_error = {};
    renew_files();
    world_.wait(5s);
    world_.hosts.front().daemon->command(dbus::RenewCertificates{});
    const auto is_due = [this] {
        return world_.hosts.front().daemon->desired().tls->shown().back().next_order == status::WallTime{};
    };
    for (int i = 0; i < 15 && (i == 0 || is_due()); ++i)  // without a master, a backup orders after a minute
        world_.wait(5s);
    world_.wait(2s);
}

// ---- lvsd-acme and the CA ---------------------------------------------------------------------------------

void Certificates::run_orders(Host& host, const std::vector<director::AcmeJob>& jobs) {
    for (const auto& job : is_on_ ? jobs : std::vector<director::AcmeJob>()) {
        const auto report = [&](acme::Report message) {
            const director::AcmeReported reported{job.serial, std::move(message)};
            world_.at(world_.now + 300ms, [&host, start = host.starts, reported] {
                if (host.daemon && host.starts == start) host.daemon->handle(reported);
            });
        };
        const auto [known, is_new] = process_of(host).jobs.try_emplace(job.serial);
        if (is_new && !job.order.certificate.empty()) {
            report(acme::Advice{true_time() + 3600});
        } else if (is_new && authority_ == Authority::busy) {
            report(acme::Failed{.reason = "busy", .is_transient = true});
        } else if (is_new) {
            if (job.order.account_key.empty()) report(acme::Account{"key"});
            report(acme::Challenge{"token", "answer"});
        } else if (job.approved != 0 && !std::exchange(known->second, true)) {
            const auto issued = make(job.order.host, authority_ == Authority::sends_early ? 30s : -1h,
                                     authority_ == Authority::sends_expired ? -1s : 24h);
            world_.say(&host, "the CA issues " + issued.text);
            report(acme::Issued{issued.text, issued.info});
        }
    }
}

// ---- rules ------------------------------------------------------------------------------------------------

bool Certificates::is_valid(const std::string& text) const {
    return !text.empty() && made_.at(text).begins <= true_time() && true_time() <= made_.at(text).expires;
}

void Certificates::check(const Host& host, const std::vector<proxy::Service>& services) {
    const auto site = std::ranges::find(services, "tls", &proxy::Service::name);
    if (!is_on_ || site == services.end()) return;
    for (const auto* name : {kFileHost, kAcmeHost}) {
        std::string text;
        for (const auto& each : site->tls.certificates)
            if (text.empty() && std::ranges::count(each.names, name) != 0) text = each.pem;
        const auto former = std::exchange(process_of(host).served[name], text);
        if (former != text) world_.say(&host, "serves " + (text.empty() ? "nothing" : text));
        if (host.clock_error == Duration{} && &host != joining && is_valid(former) && !is_valid(text))
            world_.fail(host, fmt::format("it goes from the valid {} to {}", former, text.empty() ? "none" : text));
    }
}

void Certificates::check_end() {
    if (!is_on_) return;
    for (const auto& host : world_.hosts)
        for (const auto* name : {kFileHost, kAcmeHost}) {
            const auto& text = process_of(host).served[name];
            if (!is_valid(text) || text != process_of(world_.hosts.front()).served[name])
                world_.fail(host, fmt::format("it ends with an invalid certificate for {}, or another than d0", name));
        }
}

}  // namespace lvs::sim
