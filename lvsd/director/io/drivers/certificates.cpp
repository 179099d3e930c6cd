// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/certificates.hpp"

#include <fmt/format.h>
#include <glob.h>
#include <sys/stat.h>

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

void CertificateFiles::configure(const model::Config& config) {
    patterns_.clear();
    for (const auto& service : config.services)
        patterns_.insert(service.certificates.begin(), service.certificates.end());
}

void CertificateFiles::read(const std::string& path, File& file) {
    std::ifstream in(path);
    std::stringstream text;
    text << in.rdbuf();
    if (!in)
        file.fault = "the file cannot be read";
    else if (text.view().size() > proxy::wire::kMaxCertificate)
        file.fault = fmt::format("the file has more than {} bytes", proxy::wire::kMaxCertificate);
    else if (const auto certificate = proxy::read_certificate(text.view()))
        file = {file.changed_ns, text.str(), certificate->expires, {}};
    else
        file.fault = certificate.error().context;
}

std::map<std::string, state::WallTime> CertificateFiles::expiries() const {
    std::map<std::string, state::WallTime> out;
    for (const auto& [path, file] : files_)  // WallTime ends in the year 2262, certificates in 9999
        out.emplace(path, std::chrono::seconds(std::clamp<std::int64_t>(file.expires, 0, INT64_MAX / kSecond)));
    return out;
}

CertificateFiles::News CertificateFiles::reload(std::int64_t wall_ns) {
    now_ = wall_ns / kSecond;
    const auto told = std::exchange(faults_, {});
    auto found = std::exchange(found_, {});
    std::set<std::string> in_use;
    News news;
    for (const auto& pattern : patterns_) {
        auto& paths = found_[pattern] = matching(pattern);
        if (paths.empty() && found.contains(pattern)) paths = found[pattern];  // all files are gone: keep their texts
        if (paths.empty()) faults_.insert(fmt::format("certificate {}: there is no such file", pattern));
        news.has_changed |= !found.contains(pattern) || found[pattern] != paths;
        for (const auto& path : paths) {
            in_use.insert(path);
            struct stat about {};
            auto& file = files_[path];
            const auto changed =
                ::stat(path.c_str(), &about) == 0 ? about.st_ctim.tv_sec * kSecond + about.st_ctim.tv_nsec : 1;
            if (std::exchange(file.changed_ns, changed) == changed) continue;
            read(path, file);
            if (found.empty()) file.is_lost = file.text.empty();
            news.has_changed = true;
        }
    }
    std::erase_if(files_, [&in_use](const auto& entry) { return !in_use.contains(entry.first); });
    for (const auto& [path, file] : files_)
        if (const auto fault = file.fault.empty() ? expiry_fault(file.expires - now_) : file.fault; !fault.empty())
            faults_.insert(fmt::format("certificate {}: {}", path, fault));
    std::ranges::set_difference(faults_, told, std::back_inserter(news.faults));
    return news;
}

std::vector<std::string> CertificateFiles::texts(const model::VirtualService& service) const {
    std::vector<std::string> out;
    for (const auto& pattern : service.certificates) {
        const auto found = found_.find(pattern);
        if (found == found_.end()) continue;
        for (const auto& path : found->second)
            if (const auto& text = files_.at(path).text; !text.empty()) out.push_back(text);
    }
    return out;
}

bool CertificateFiles::has_valid_file(const std::string& pattern) const {
    const auto found = found_.find(pattern);
    return found != found_.end() && std::ranges::any_of(found->second, [this](const std::string& path) {
               const auto& file = files_.at(path);
               return !file.text.empty() && file.expires >= now_;
           });
}

std::set<std::string> CertificateFiles::services_without(const model::Config& config) const {
    const auto is_valid = [this](const std::string& pattern) { return has_valid_file(pattern); };
    std::set<std::string> out;
    for (const auto& service : config.services)
        if (!service.certificates.empty() && std::ranges::none_of(service.certificates, is_valid))
            out.insert(service.name);
    return out;
}

std::set<std::string> CertificateFiles::unusable() const {
    std::set<std::string> out;
    for (const auto& [path, file] : files_)
        if (file.text.empty()) out.insert(path);
    return out;
}

std::string CertificateFiles::obstacle(const model::Config& config) const {
    if (const auto names = services_without(config); !names.empty())
        return "lvsd-proxy has no usable certificate for virtual service " + *names.begin();
    const auto lost = std::ranges::find_if(files_, [](const auto& entry) { return entry.second.is_lost; });
    return lost == files_.end() ? "" : "lvsd-proxy cannot use the certificate " + lost->first;
}

std::vector<config::Diagnostic> lost_certificates(const model::Config& before, const CertificateFiles& files_before,
                                                  const model::Config& next, const CertificateFiles& next_files,
                                                  const std::string& path) {
    const auto known = files_before.services_without(before);
    std::vector<config::Diagnostic> out;
    for (const auto& name : next_files.services_without(next))
        if (!known.contains(name))
            out.push_back({path, 0, 0,
                           fmt::format("[virtual_service.{}] would have no usable certificate; `certificates` must "
                                       "name a file with a valid certificate and its key",
                                       name)});
    const auto was_unusable = files_before.unusable();
    for (const auto& file : next_files.unusable())
        if (!was_unusable.contains(file))
            out.push_back(
                {path, 0, 0, fmt::format("{} is not usable; repair it, or remove it from `certificates`", file)});
    if (!out.empty())
        for (const auto& fault : next_files.faults())
            out.push_back({path, 0, 0, fault});
    return out;
}

void CertificateWatch::arm() {
    timer_.expires_after(kCertificatePoll);
    if (files_.is_empty()) return;
    timer_.async_wait([this](error_code error) {
        if (error) return;
        auto read_copy = [copy = files_]() mutable {
            auto found = copy.reload(wall_clock_ns());
            return std::pair(std::move(copy), std::move(found));
        };
        blocking_worker_.run(std::move(read_copy), [this, due = timer_.expiry()](auto result) {
            if (lifecycle_.is_ending() || timer_.expiry() != due) return;  // a reload has read them since
            files_ = std::move(result.first);
            on_reload_(result.second);
        });
    });
}

std::vector<config::Diagnostic> certificate_warnings(const model::Config& config, const std::string& path) {
    std::vector<config::Diagnostic> out;
    CertificateFiles files;
    files.configure(config);
    const auto news = files.reload(wall_clock_ns());
    for (const auto& fault : news.faults)
        out.push_back({path, 0, 0, fault});
    return out;
}

}  // namespace lvs::director
