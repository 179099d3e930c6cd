// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/certificates.hpp"

#include <fmt/format.h>
#include <glob.h>
#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "lvsd/proxy/io/certificate.hpp"
#include "lvsd/proxy/wire.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {
namespace {

constexpr std::int64_t kSecond = 1'000'000'000;  // in nanoseconds
constexpr std::int64_t kDay = 86400;             // in seconds
constexpr std::int64_t kWarnDays = 14;
constexpr Duration kCertificatePoll = std::chrono::seconds(5);

std::vector<std::string> matching(const std::string& pattern) {
    glob_t found{};
    std::vector<std::string> out;
    if (::glob(pattern.c_str(), 0, nullptr, &found) == 0) out.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
    ::globfree(&found);
    return out;
}

std::string expiry_fault(std::int64_t left) {
    if (left < 0) return "the certificate has expired; clients warn their users or refuse it";
    return left < kWarnDays * kDay ? fmt::format("the certificate expires in {} days", left / kDay) : "";
}

}  // namespace

void CertificateReader::read(const std::string& path, CertificateFiles::File& file) {
    std::ifstream in(path);
    std::stringstream text;
    text << in.rdbuf();
    if (!in)
        file.fault = "the file cannot be read";
    else if (text.view().size() > proxy::wire::kMaxCertificate)
        file.fault = fmt::format("the file has more than {} bytes", proxy::wire::kMaxCertificate);
    else if (const auto certificate = proxy::read_certificate(text.view()))
        file = {file.changed_ns, text.str(), certificate->expires, certificate->names, {}};
    else
        file.fault = certificate.error().context;
}

CertificateFiles::News CertificateReader::reload(CertificateFiles& files, std::int64_t wall_ns) {
    files.now_ = wall_ns / kSecond;
    const auto told = std::exchange(files.faults_, {});
    auto found = std::exchange(files.found_, {});
    std::set<std::string> in_use;
    CertificateFiles::News news;
    for (const auto& pattern : files.patterns_) {
        auto& paths = files.found_[pattern] = matching(pattern);
        if (paths.empty() && found.contains(pattern)) paths = found[pattern];  // all files are gone: keep their texts
        if (paths.empty()) files.faults_.insert(fmt::format("certificate {}: there is no such file", pattern));
        news.has_changed |= !found.contains(pattern) || found[pattern] != paths;
        for (const auto& path : paths) {
            in_use.insert(path);
            struct stat about {};
            auto& file = files.files_[path];
            const auto changed =
                ::stat(path.c_str(), &about) == 0 ? about.st_ctim.tv_sec * kSecond + about.st_ctim.tv_nsec : 1;
            if (std::exchange(file.changed_ns, changed) == changed) continue;
            read(path, file);
            if (found.empty()) file.is_lost = file.text.empty();
            news.has_changed = true;
        }
    }
    std::erase_if(files.files_, [&in_use](const auto& entry) { return !in_use.contains(entry.first); });
    for (const auto& [path, file] : files.files_)
        if (const auto fault = file.fault.empty() ? expiry_fault(file.expires - files.now_) : file.fault;
            !fault.empty())
            files.faults_.insert(fmt::format("certificate {}: {}", path, fault));
    std::ranges::set_difference(files.faults_, told, std::back_inserter(news.faults));
    return news;
}

// Only a reload may take the last certificate from a host name, because it has a plan and a guard.
void CertificateReader::restore_removed(const CertificateFiles& before, CertificatesRead& now) {
    const auto lost = before.names_without(now.files);
    if (lost.empty()) return;
    const auto is_lost = [&lost](const std::string& name) { return std::ranges::binary_search(lost, name); };
    for (const auto& [pattern, former] : before.found_)
        for (auto& paths = now.files.found_.at(pattern); const auto& path : former) {
            const auto& file = before.files_.at(path);
            const auto name = std::ranges::find_if(file.names, is_lost);
            if (name == file.names.end() || std::ranges::count(paths, path) != 0) continue;
            paths.push_back(path);  // last, so that its other names get a newer certificate
            now.files.files_.emplace(path, file);
            const auto fault = fmt::format(
                "certificate {}: the file is gone, and {} has no other; lvsd still uses its text", path, *name);
            if (now.files.faults_.insert(fault).second && !before.faults_.contains(fault))
                now.news.faults.push_back(fault);
        }
    const auto has_same_text = [](const auto& a, const auto& b) { return a.second.text == b.second.text; };
    now.news.has_changed =
        now.files.found_ != before.found_ || !std::ranges::equal(now.files.files_, before.files_, has_same_text);
}

void CertificateReader::watch(const CertificateFiles& files) {
    timer_.expires_after(kCertificatePoll);
    if (files.is_empty()) return;
    timer_.async_wait([this, files](error_code error) {
        if (error) return;
        const auto read_copy = [files] {
            CertificatesRead out{files, {}};
            out.news = reload(out.files, wall_clock_ns());
            restore_removed(files, out);
            return out;
        };
        blocking_worker_.run(read_copy, [this, due = timer_.expiry()](CertificatesRead result) {
            if (timer_.expiry() != due) return;  // a reload has read them since
            watch(result.files);
            on_read_(std::move(result));
        });
    });
}

std::vector<config::Diagnostic> certificate_warnings(const model::Config& config, const std::string& path) {
    std::vector<config::Diagnostic> out;
    CertificateFiles files;
    files.configure(config);
    const auto news = CertificateReader::reload(files, wall_clock_ns());
    for (const auto& fault : news.faults)
        out.push_back({path, 0, 0, fault});
    return out;
}

}  // namespace lvs::director
