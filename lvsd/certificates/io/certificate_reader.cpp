// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/io/certificate_reader.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/net/tls/credentials.hpp"
#include "lvsd/proxy/wire.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;  // in nanoseconds
constexpr Duration kCertificatePoll = std::chrono::seconds(5);

// Changes when the certificate or its key changes, or when lvsd gains or loses the right to read it.
std::uint64_t stamp_of(const std::string& path) {
    auto paths = key_files_of(path);
    paths.push_back(path);

    std::uint64_t stamp = 1;
    for (const auto& each : paths) {
        const auto file = open_path(each, O_RDONLY | O_NONBLOCK);
        if (struct stat about{}; file && ::fstat(file->get(), &about) == 0)
            stamp = mixed(stamp + static_cast<std::uint64_t>(about.st_ctim.tv_sec * kSecond + about.st_ctim.tv_nsec));
        else if (!file)
            stamp = mixed(stamp + static_cast<std::uint64_t>(file.error().code.value()));
    }
    return stamp;
}

bool is_absent(const std::string& path) {
    const auto resolved = resolve_path(path);
    return resolved ? !resolved->file : !is_refusal(resolved.error());
}

// The file, followed by its key file if it has a certificate and no key.
Result<std::string> text_with_key(const std::string& path) {
    const auto text = read_path(path);
    if (!text) return fail(std::errc::io_error, "the file cannot be read: " + reason_of(text.error()));
    if (text->contains("PRIVATE KEY-----") || !text->contains("CERTIFICATE-----")) return text;

    const auto key_files = key_files_of(path);
    for (const auto& key_file : key_files) {
        const auto key = read_path(key_file);
        if (key) return *text + '\n' + *key;
        if (key.error().code != std::errc::no_such_file_or_directory)
            return fail(std::errc::io_error,
                        fmt::format("its key {} cannot be read: {}", key_file, reason_of(key.error())));
    }
    return fail(
        std::errc::invalid_argument,
        fmt::format("no private key in PEM format is in the file, and there is no {}", fmt::join(key_files, " or ")));
}

}  // namespace

void CertificateReader::read(const std::string& path, CertificateFiles::File& file) {
    const auto text = text_with_key(path);
    if (!text)
        file.fault = text.error().context;
    else if (text->size() > proxy::wire::kMaxCertificate)
        file.fault = fmt::format("the file has more than {} bytes", proxy::wire::kMaxCertificate);
    else if (const auto certificate = tls::read_certificate(*text))
        file = {.stamp = file.stamp,
                .text = *text,
                .info = certificate->info,
                .key_type = certificate->key_type(),
                .is_self_signed = X509_self_signed(certificate->first.get(), 0) == 1};
    else
        file.fault = certificate.error().context;
}

bool CertificateReader::reload(CertificateFiles& files, std::int64_t wall_ns) {
    files.now_ = wall_ns / kSecond;
    files.gone_.clear();
    auto found = std::exchange(files.found_, {});
    std::set<std::string> in_use;
    bool has_changed = false;

    for (const auto& pattern : files.patterns_) {
        auto& paths = files.found_[pattern];
        paths = without_key_files(paths_matching(pattern));
        if (paths.empty() && found.contains(pattern)) paths = found[pattern];  // all files are gone: keep their texts
        has_changed |= !found.contains(pattern) || found[pattern] != paths;

        for (const auto& path : paths) {
            in_use.insert(path);
            auto& file = files.files_[path];
            const auto stamp = stamp_of(path);
            if (stamp == file.stamp) continue;

            file.stamp = stamp;
            read(path, file);
            if (found.empty()) file.is_lost = file.text.empty();
            file.is_missing = is_absent(path);
            has_changed = true;
        }
    }

    std::erase_if(files.files_, [&in_use](const auto& entry) { return !in_use.contains(entry.first); });
    files.update_faults();
    return has_changed;
}

void CertificateReader::read_witness(CertificateFiles& files, const std::optional<model::Witness>& witness) {
    files.witness_.clear();
    if (!witness) return;

    const auto certificates_in = [](const auto& file) {
        return file.text ? tls::describe_certificates(*file.text) : std::vector<tls::CertificateInfo>();
    };

    // A chain ends with the first of its certificates that expires.
    if (const auto chain = certificates_in(witness->certificate); !chain.empty())
        files.witness_["certificate"] = std::ranges::min(chain, {}, &tls::CertificateInfo::expires);

    // A former authority may stay in the file beside its successor.
    if (const auto authorities = certificates_in(witness->ca); !authorities.empty())
        files.witness_["ca"] = std::ranges::max(authorities, {}, &tls::CertificateInfo::expires);
}

// Only a reload may take the last certificate from a host name, because it has a plan and a guard.
void CertificateReader::restore_removed(const CertificateFiles& before, CertificatesRead& now) {
    const auto lost = before.names_without(now.files);
    if (lost.empty()) return;

    const auto is_lost = [&lost](const std::string& name) { return std::ranges::binary_search(lost, name); };
    for (const auto& [pattern, former] : before.found_)
        for (auto& paths = now.files.found_.at(pattern); const auto& path : former) {
            const auto& file = before.files_.at(path);
            const auto name = std::ranges::find_if(file.info.names, is_lost);
            if (name == file.info.names.end() || std::ranges::count(paths, path) != 0) continue;
            paths.push_back(path);  // last, so that its other names get a newer certificate
            now.files.files_.emplace(path, file);
            now.files.gone_.emplace(path, *name);
        }
    now.files.update_faults();

    const auto has_same_text = [](const auto& a, const auto& b) { return a.second.text == b.second.text; };
    now.has_changed =
        now.files.found_ != before.found_ || !std::ranges::equal(now.files.files_, before.files_, has_same_text);
}

void CertificateReader::watch(const CertificateFiles& files) {
    stop();
    if (!files.is_empty()) timer_.start(kCertificatePoll, [this, files] { read_again(files); });
}

void CertificateReader::stop() {
    timer_.cancel();
    ++watches_;
}

void CertificateReader::read_again(const CertificateFiles& files) {
    const auto read_copy = [files] {
        CertificatesRead read{files};
        read.has_changed = reload(read.files, wall_clock_ns());
        restore_removed(files, read);
        return read;
    };

    blocking_worker_.run(read_copy, [this, begun = watches_](CertificatesRead read) {
        if (watches_ != begun) return;  // a reload has read them since

        watch(read.files);
        on_read_(std::move(read));
    });
}

std::vector<config::Diagnostic> certificate_warnings(const model::Config& config, const std::string& path,
                                                     const std::string& state_dir) {
    std::vector<config::Diagnostic> warnings;
    CertificateFiles files;
    files.configure(config);
    CertificateReader::reload(files, wall_clock_ns());
    for (const auto& fault : files.shadowed(config))
        warnings.push_back({path, 0, 0, fault});

    cluster::ReplicatedSet shared;
    if (const auto store = cluster::read_store(state_dir).store; shared.merge(store.taken, store.shared))
        files = SharedFiles().preview(shared, {.id = store.owner.director}, files, MissingFiles::remove);
    for (const auto& fault : files.faults())
        warnings.push_back({path, 0, 0, fault, status::alert_of({status::Cause::certificate}, {}).command});

    if (std::ranges::any_of(config.services, &model::VirtualService::acme) && ::access("/usr/bin/uacme", X_OK) != 0)
        warnings.push_back({path, 0, 0, "`acme` needs the program /usr/bin/uacme; install the package uacme"});
    if (const auto& file = config.acme.ca_file; !file.empty() && !read_path(file))
        warnings.push_back({path, 0, 0, fmt::format("`ca_file` {} cannot be read", file)});
    return warnings;
}

}  // namespace lvs::director
