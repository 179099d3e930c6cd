// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/certificates.hpp"

#include <fmt/format.h>
#include <fnmatch.h>
#include <algorithm>

#include "lvsd/base/host.hpp"

namespace lvs::director {
namespace {

std::string expiry_fault(std::int64_t seconds_left) {
    constexpr std::int64_t kSecondsPerDay = 86400, kWarnDays = 14;
    if (seconds_left < 0) return "the certificate has expired; clients warn their users or refuse it";
    const auto days = seconds_left / kSecondsPerDay;
    return days < kWarnDays ? fmt::format("the certificate expires in {} days", days) : "";
}

}  // namespace

// WallTime ends in the year 2262, certificates in 9999.
state::WallTime wall_time_of(std::int64_t seconds) {
    return state::WallTime(std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, INT64_MAX / std::nano::den)));
}

CertificateFiles::CertificateFiles(const model::Config& config, std::map<std::string, File> files) {
    configure(config);
    for (const auto& pattern : patterns_)
        found_[pattern];
    for (const auto& [path, file] : files)
        for (const auto& pattern : patterns_of(path)) {
            found_[pattern].push_back(path);
            files_[path] = file;
        }
    update_faults();
}

void CertificateFiles::configure(const model::Config& config) {
    patterns_.clear();
    for (const auto& service : config.services)
        patterns_.insert(service.certificates.begin(), service.certificates.end());
}

std::vector<std::string> CertificateFiles::patterns_of(const std::string& path) const {
    std::vector<std::string> out;
    for (const auto& pattern : patterns_)
        if (::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0) out.push_back(pattern);
    return out;
}

void CertificateFiles::update_faults() {
    faults_.clear();
    const auto add = [this](const std::string& path, const std::string& fault) {
        if (!fault.empty()) faults_.insert(fmt::format("certificate {}: {}", path, fault));
    };
    for (const auto& [pattern, paths] : found_)
        if (paths.empty()) add(pattern, "there is no such file; one director of a cluster must have it");
    for (const auto& [path, file] : files_)
        add(path, file.fault.empty() ? expiry_fault(file.info.expires - now_) : file.fault);
    for (const auto& [path, name] : gone_)
        add(path, fmt::format("the file is gone, and {} has no other; lvsd still uses its text", name));
}

std::set<std::string> CertificateFiles::names(const model::VirtualService& service) const {
    std::set<std::string> out;
    for (const auto& pattern : service.certificates)
        if (const auto found = found_.find(pattern); found != found_.end())
            for (const auto& path : found->second)
                out.insert(files_.at(path).info.names.begin(), files_.at(path).info.names.end());
    return out;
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

bool CertificateFiles::is_removed(const std::string& path) const {
    return files_.contains(path) && (files_.at(path).is_missing || gone_.contains(path));
}

bool CertificateFiles::has_valid_file(const std::string& pattern) const {
    const auto found = found_.find(pattern);
    return found != found_.end() && std::ranges::any_of(found->second, [this](const std::string& path) {
               const auto& file = files_.at(path);
               return !file.text.empty() && file.info.expires >= now_;
           });
}

std::set<std::string> CertificateFiles::services_without(const model::Config& config) const {
    const auto is_valid = [this](const std::string& pattern) { return has_valid_file(pattern); };
    std::set<std::string> out;
    for (const auto& service : config.services)
        if (!service.certificates.empty() && !service.acme && std::ranges::none_of(service.certificates, is_valid))
            out.insert(service.name);
    return out;
}

std::vector<std::string> CertificateFiles::names_without(const CertificateFiles& next) const {
    std::set<std::string> has, lost;
    for (const auto& [path, file] : next.files_)
        has.insert(file.info.names.begin(), file.info.names.end());
    for (const auto& [path, file] : files_)
        for (const auto& name : file.info.names)
            if (!has.contains(name) && !has.contains(wildcard_of(name))) lost.insert(name);
    return {lost.begin(), lost.end()};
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

}  // namespace lvs::director
