// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/path_faults.hpp"

#include <fcntl.h>
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/certificates/certificates.hpp"
#include "lvsd/proxy/io/files.hpp"

namespace lvs::director {
namespace {

using preflight::ConfiguredPath;
using preflight::PathFault;
using preflight::PathUse;

Result<void> check_readable(const std::string& path) {
    const auto file = open_path(path, O_RDONLY | O_NONBLOCK);
    if (!file) return fail_to("read " + path, file.error());
    return {};
}

Result<void> check_socket(const std::string& path) {
    const auto allowed = check_replaceable(path, LastLink::stay);
    if (!allowed) return fail_to("listen on " + path, allowed.error());
    return {};
}

// The error begins with a verb, as in "read /run/app/state".
Result<void> try_path(const ConfiguredPath& configured) {
    switch (configured.use) {
        case PathUse::read:
            return check_readable(configured.path);
        case PathUse::append:
            return proxy::check_log(configured.path);
        case PathUse::listen:
            return check_socket(configured.path);
        case PathUse::run:
            return configured.user == "root" ? check_root_may_run(configured.argv) : Result<void>();
    }
    return {};
}

std::string real_location(const std::string& path) {
    const auto resolved = resolve_path(path);
    return resolved && !resolved->lacks_folder ? resolved->location.string() : path;
}

// Returns the real locations of all files that lvsd reads or runs.
std::set<std::string> input_files(const config::Loaded& loaded, const std::vector<ConfiguredPath>& configured) {
    std::set<std::string> files;
    const auto add = [&files](const std::string& path) { files.insert(real_location(path)); };

    for (const auto& source : loaded.sources.files)
        add(source.path);
    for (const auto& each : configured)
        if (each.use != PathUse::append) add(each.path);

    std::set<std::string> patterns;
    for (const auto& service : loaded.config->services)
        patterns.insert(service.certificates.begin(), service.certificates.end());
    for (const auto& pattern : patterns) {
        for (const auto& certificate : paths_matching(pattern)) {
            add(certificate);
            std::ranges::for_each(key_files_of(certificate), add);
        }
    }
    return files;
}

}  // namespace

std::vector<PathFault> refused_paths(const config::Loaded& loaded, const std::string& main_file,
                                     const std::string& state_dir) {
    const auto configured = preflight::configured_paths(*loaded.config);

    std::vector<PathFault> faults;
    for (const auto& each : configured) {
        const auto tried = try_path(each);
        if (!tried && is_refusal(tried.error()))
            faults.push_back({each, fmt::format("{}: lvsd will not {}", each.where, to_string(tried.error()))});
    }
    if (std::ranges::count(configured, PathUse::append, &ConfiguredPath::use) == 0) return faults;

    // Clients choose a part of each line in an access log.
    auto inputs = input_files(loaded, configured);
    inputs.insert(real_location(main_file));
    const auto state = std::filesystem::path(real_location(state_dir)) / "";

    for (const auto& log : configured) {
        if (log.use != PathUse::append) continue;
        const auto location = real_location(log.path);
        if (!inputs.contains(location) && !location.starts_with(state.string())) continue;

        faults.push_back(
            {log, fmt::format("{}: {} belongs to the configuration or the state of lvsd; name another file", log.where,
                              log.path)});
    }
    return faults;
}

std::vector<std::string> refused_writes(const config::Loaded& loaded, const std::string& log_dir) {
    std::vector<std::string> sentences;
    const auto try_write = [&sentences](const std::string& path, std::string_view purpose) {
        const auto allowed = check_replaceable(path);
        if (allowed || !is_refusal(allowed.error())) return;
        sentences.push_back(fmt::format("lvsd will not write {} {}: {}", path, purpose, reason_of(allowed.error())));
    };

    for (const auto& source : loaded.sources.files)
        if (!source.is_named) try_write(source.path, "for a rollback, or for an apply on another director");
    if (!log_dir.empty()) try_write(log_dir + "/access.log", "for --log-dir");
    return sentences;
}

std::vector<PathFault> unwritable_logs(const model::Config& config) {
    std::vector<PathFault> faults;
    for (const auto& log : preflight::configured_paths(config)) {
        if (log.use != PathUse::append) continue;
        const auto tried = proxy::check_log(log.path);
        if (tried || is_refusal(tried.error())) continue;

        faults.push_back(
            {log, fmt::format("{} would get no lines, because lvsd cannot {} (under systemd, use /var/log/lvsd)",
                              log.where, to_string(tried.error()))});
    }
    return faults;
}

}  // namespace lvs::director
