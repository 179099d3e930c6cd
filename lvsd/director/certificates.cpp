// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/certificates.hpp"

#include <fmt/format.h>
#include <algorithm>

#include "lvsd/base/host.hpp"

namespace lvs::director {

void CertificateFiles::configure(const model::Config& config) {
    patterns_.clear();
    for (const auto& service : config.services)
        patterns_.insert(service.certificates.begin(), service.certificates.end());
}

std::map<std::string, state::WallTime> CertificateFiles::expiries() const {
    std::map<std::string, state::WallTime> out;
    for (const auto& [path, file] : files_)  // WallTime ends in the year 2262, certificates in 9999
        out.emplace(path, std::chrono::seconds(std::clamp<std::int64_t>(file.expires, 0, INT64_MAX / std::nano::den)));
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

std::vector<std::string> CertificateFiles::names_without(const CertificateFiles& next) const {
    std::set<std::string> has, lost;
    for (const auto& [path, file] : next.files_)
        has.insert(file.names.begin(), file.names.end());
    for (const auto& [path, file] : files_)
        for (const auto& name : file.names)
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
