// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/certificates.hpp"

#include <fmt/format.h>
#include <fnmatch.h>
#include <algorithm>

#include "lvsd/base/host.hpp"
#include "lvsd/config/model/route_match.hpp"
#include "lvsd/net/tls/expiry.hpp"

namespace lvs::director {
namespace {

// The words change only once a day, because each new fault is an event.
std::string expiry_in_words(std::int64_t seconds_left) {
    constexpr std::int64_t kSecondsPerDay = 86400;
    if (seconds_left < 0) return "has expired";

    const auto days = seconds_left / kSecondsPerDay;
    if (days == 0) return "expires within a day";
    return fmt::format("expires in {} {}", days, days == 1 ? "day" : "days");
}

std::string expiry_fault(const tls::CertificateInfo& info, std::int64_t wall) {
    if (!tls::expires_soon(info.begins, info.expires, wall)) return {};

    const auto* consequence = info.expires < wall ? "; clients warn their users or refuse it" : "";
    return "the certificate " + expiry_in_words(info.expires - wall) + consequence;
}

std::string folder_of(const std::string& path) {  // with its slash
    return path.substr(0, path.rfind('/') + 1);
}

bool is_key_file(const std::string& path) {
    return path.ends_with(".key") || path.ends_with("/privkey.pem");
}

}  // namespace

std::vector<std::string> key_files_of(const std::string& path) {
    std::vector out{path + ".key"};
    const auto folder = folder_of(path);
    if (const auto dot = path.rfind('.'); dot != path.npos && dot > folder.size())
        out.push_back(path.substr(0, dot) + ".key");
    if (path.ends_with("/fullchain.pem") || path.ends_with("/cert.pem")) out.push_back(folder + "privkey.pem");
    return out;
}

std::vector<std::string> without_key_files(const std::vector<std::string>& paths) {
    std::vector<std::string> out;
    for (const auto& path : paths) {
        const bool is_part = (path.ends_with("/cert.pem") || path.ends_with("/chain.pem")) &&
                             std::ranges::count(paths, folder_of(path) + "fullchain.pem") != 0;
        if (!is_part && !is_key_file(path)) out.push_back(path);
    }
    return out;
}

bool has_name(const tls::CertificateInfo& info, const std::string& name) {
    return std::ranges::count(info.names, name) + std::ranges::count(info.names, wildcard_of(name)) != 0;
}

// WallTime ends in the year 2262, certificates in 9999.
status::WallTime wall_time_of(std::int64_t seconds) {
    return status::WallTime(std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, INT64_MAX / std::nano::den)));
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
        for (const auto& pattern : service.certificates)
            if (!is_key_file(pattern) || std::ranges::all_of(service.certificates, is_key_file))
                patterns_.insert(pattern);

    hosts_.clear();
    for (const auto& service : config.services) {
        if (service.certificates.empty()) continue;
        for (const auto& route : service.routes)
            for (const auto& host : host_patterns(route.match))
                for (const auto& name : std::set{host, wildcard_of(host)})
                    if (!name.empty()) ++hosts_[name];
    }
}

std::size_t CertificateFiles::count_hosts(const tls::CertificateInfo& info) const {
    const std::set<std::string> own(info.names.begin(), info.names.end());
    std::size_t out = 0;
    for (const auto& name : own) {
        const bool is_in_wildcard = wildcard_of(name) != name && own.contains(wildcard_of(name));
        if (!is_in_wildcard && hosts_.contains(name)) out += hosts_.at(name);
    }
    return out;
}

Grade CertificateFiles::grade_of(const tls::CertificateInfo& info, bool is_self_signed) const {
    if (!is_valid_at(info, now_)) return Grade::invalid;
    if (!is_self_signed) return Grade::issued;
    return hosts_.empty() || count_hosts(info) != 0 ? Grade::self_signed : Grade::placeholder;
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
        if (paths.empty())
            add(pattern, is_key_file(pattern) ? "this is the name of a key; name the file of the certificate"
                                              : "there is no such file; one director of a cluster must have it");

    for (const auto& [path, file] : files_)
        add(path, file.fault.empty() ? expiry_fault(file.info, now_) : file.fault);
    for (const auto& [path, name] : gone_)
        add(path, fmt::format("the file is gone, and {} has no other; lvsd still uses its text", name));
}

std::vector<std::string> CertificateFiles::witness_faults(std::int64_t wall) const {
    std::vector<std::string> faults;
    for (const auto& [key, info] : witness_)
        if (tls::expires_soon(info.begins, info.expires, wall))
            faults.push_back(fmt::format("`{}` of [cluster.witness] {}", key, expiry_in_words(info.expires - wall)));
    return faults;
}

std::set<std::string> CertificateFiles::names(const model::VirtualService& service, Validity validity) const {
    constexpr std::int64_t kWeek = std::int64_t{7} * 86400;
    std::set<std::string> valid_names;
    for (const auto& path : usable_paths(service)) {
        const auto& info = files_.at(path).info;
        const auto margin = validity == Validity::lasting ? std::min((info.expires - info.begins) / 10, kWeek) : 0;
        if (is_valid_at(info, now_) && is_valid_at(info, now_ + margin))
            valid_names.insert(info.names.begin(), info.names.end());
    }
    return valid_names;
}

std::vector<std::string> CertificateFiles::usable_paths(const model::VirtualService& service) const {
    std::vector<std::string> out;
    std::set<std::string_view> seen;
    for (const auto& pattern : service.certificates)
        if (const auto found = found_.find(pattern); found != found_.end())
            for (const auto& path : found->second)
                if (!files_.at(path).text.empty() && seen.insert(path).second) out.push_back(path);
    return out;
}

std::vector<tls::CertificateText> CertificateFiles::texts(const model::VirtualService& service) const {
    std::vector<const File*> all;
    std::map<std::string, std::vector<const File*>> by_name;
    for (const auto& path : usable_paths(service))
        for (const auto& name : all.emplace_back(&files_.at(path))->info.names)
            by_name[name].push_back(all.back());

    const auto yields = [this](const File* file, const std::vector<const File*>& others) {
        return std::ranges::any_of(others, [&](const File* other) {
            return !std::ranges::includes(file->holders, other->holders) && grade_of(*file) < grade_of(*other);
        });
    };
    const auto first = std::ranges::find_if(all, [&](const File* file) { return !yields(file, all); });
    if (first != all.end()) std::rotate(all.begin(), first, first + 1);

    std::vector<tls::CertificateText> served_texts;
    for (const auto* file : all) {
        auto served = file->info.names;
        std::erase_if(served, [&](const std::string& name) {
            return yields(file, by_name[name]) || yields(file, by_name[wildcard_of(name)]);
        });
        served_texts.push_back({file->text, std::move(served)});
    }
    return served_texts;
}

// This follows the choice of lvsd-proxy (proxy/io/certificate.hpp). The name "" stands for the default certificates.
std::set<std::string> CertificateFiles::shadowed(const model::Config& config) const {
    std::set<std::string> warnings;
    for (const auto& service : config.services) {
        const auto paths = usable_paths(service);
        std::map<std::string, std::size_t> counts;
        std::map<std::pair<std::string, int>, std::string> firsts;  // by name and type of key
        for (const auto& path : paths) {
            const auto& file = files_.at(path);
            auto names = file.info.names;
            if (std::ranges::is_permutation(names, files_.at(paths.front()).info.names)) names.emplace_back();

            std::string why = "it has no host name, and is not the first file";
            bool is_used = file.info.expires < now_;  // it has a fault of its own then
            for (const auto& name : names) {
                if (++counts[name] > tls::kCertificatesPerName) {
                    why = fmt::format("{} files with the same names come first", tls::kCertificatesPerName);
                } else if (file.info.expires >= now_) {
                    const auto [first, is_new] = firsts.try_emplace({name, file.key_type}, path);
                    is_used |= is_new;
                    why = first->second + " comes first, and has the same name and type of key";
                }
            }

            if (!is_used)
                warnings.insert(fmt::format("certificate {}: no client of {} gets it: {}", path, service.name, why));
        }
    }
    return warnings;
}

bool CertificateFiles::is_removed(const std::string& path) const {
    return files_.contains(path) && (files_.at(path).is_missing || gone_.contains(path));
}

bool CertificateFiles::is_on_disk(const std::string& path, const std::string& text) const {
    const auto found = files_.find(path);
    return found != files_.end() && found->second.text == text && found->second.fault.empty() && !is_removed(path);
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
    const auto is_valid = [&next](const File& file) { return next.grade_of(file) != Grade::invalid; };
    std::set<std::string> any, valid, lost;
    for (const auto& [path, file] : next.files_) {
        any.insert(file.info.names.begin(), file.info.names.end());
        if (is_valid(file)) valid.insert(file.info.names.begin(), file.info.names.end());
    }

    for (const auto& [path, file] : files_) {
        const auto& has = is_valid(file) ? valid : any;
        for (const auto& name : file.info.names)
            if (!has.contains(name) && !has.contains(wildcard_of(name))) lost.insert(name);
    }
    return {lost.begin(), lost.end()};
}

std::set<std::string> CertificateFiles::unusable() const {
    std::set<std::string> out;
    for (const auto& [path, file] : files_)
        if (file.text.empty()) out.insert(path);
    return out;
}

std::string CertificateFiles::error(const model::Config& config) const {
    if (const auto names = services_without(config); !names.empty())
        return "lvsd-proxy has no usable certificate for virtual service " + *names.begin();
    const auto lost = std::ranges::find_if(files_, [](const auto& entry) { return entry.second.is_lost; });
    return lost == files_.end() ? "" : "lvsd-proxy cannot use the certificate " + lost->first;
}

std::vector<config::Diagnostic> lost_certificates(const model::Config& before, const CertificateFiles& files_before,
                                                  const model::Config& next, const CertificateFiles& next_files,
                                                  const std::string& path) {
    const auto known = files_before.services_without(before);
    std::vector<config::Diagnostic> errors;
    for (const auto& name : next_files.services_without(next))
        if (!known.contains(name))
            errors.push_back(config::public_error(
                path, fmt::format("[virtual_service.{}] would have no usable certificate; `certificates` must "
                                  "name a file with a valid certificate and its key",
                                  name)));

    const auto was_unusable = files_before.unusable();
    for (const auto& file : next_files.unusable())
        if (!was_unusable.contains(file))
            errors.push_back(config::public_error(
                path, fmt::format("{} is not usable; repair it, or remove it from `certificates`", file)));

    if (!errors.empty())
        for (const auto& fault : next_files.faults())
            errors.push_back(config::public_error(path, fault));
    return errors;
}

}  // namespace lvs::director
