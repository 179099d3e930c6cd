// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/sysctls.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {

std::vector<SysctlChange> Sysctls::reconcile(const DesiredSysctls& wanted) {
    std::vector<SysctlChange> changes;
    failure_.clear();
    reconcile("expire_nodest_conn", wanted.expire_nodest_conn, changes);
    reconcile("expire_quiescent_template", wanted.expire_quiescent_template, changes);
    if (wanted.conntrack) reconcile(kConntrack, true, changes);

    if (wanted.sloppy_tcp) {
        reconcile(kSloppy, true, changes);
    } else if (const auto found = found_.extract(std::string(kSloppy))) {
        (void)write(kSloppy, found.mapped());  // reconcile() has already reported a setting that cannot be written
    }
    return changes;
}

void Sysctls::reconcile(std::string_view name, bool wanted, std::vector<SysctlChange>& out) {
    SysctlChange kept{.name = name, .was = {}, .is = wanted ? "1" : "0", .error = {}};
    if (const auto found = read_file(path_of(name))) {
        kept.was = found->substr(0, found->find('\n'));
        found_.try_emplace(std::string(name), kept.was);
        if (kept.was != kept.is) kept.error = write(name, kept.is);
    } else {
        kept.error = found.error().code;
    }

    if (kept.error && name != kEarlyDemux) failure_ = describe(kept);
    const auto before = std::exchange(errors_[name], kept.error);
    if (kept.was != kept.is && (!kept.error || kept.error != before)) out.push_back(std::move(kept));
}

std::vector<SysctlChange> Sysctls::synchronise_by_time(bool from_first_packet) {
    std::vector<SysctlChange> changes;
    replace_default({.name = "sync_refresh_period", .was = "0", .is = "10", .error = {}}, changes);
    if (from_first_packet)
        replace_default({.name = "sync_threshold", .was = "3\t50", .is = "0 0", .error = {}}, changes);
    return changes;
}

void Sysctls::replace_default(const SysctlChange& change, std::vector<SysctlChange>& out) {
    if (read_file(path_of(change.name)) != change.was + "\n" || write(change.name, change.is)) return;
    found_.try_emplace(std::string(change.name), change.was);
    out.push_back(change);
}

bool Sysctls::turn_off_early_demux() {
    const auto is_off = [this] { return read_file(path_of(kEarlyDemux)).value_or("0").starts_with('0'); };
    if (is_off()) return true;
    std::vector<SysctlChange> unreported;  // the status of late binding shows the result
    reconcile(kEarlyDemux, false, unreported);
    return is_off();
}

std::string Sysctls::path_of(std::string_view name) const {
    return fmt::format("{}/{}", name == kEarlyDemux ? directory_.substr(0, directory_.rfind('/')) : directory_, name);
}

void Sysctls::restore() {
    for (const auto& [name, value] : found_)
        (void)write(name, value);  // reconcile() has already reported a setting that cannot be written
    found_.clear();
}

std::error_code Sysctls::write(std::string_view name, const std::string& value) const {
    const Fd fd(::open(path_of(name).c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC));
    if (fd && ::write(fd.get(), value.c_str(), value.size()) == static_cast<ssize_t>(value.size())) return {};
    return {errno, std::generic_category()};
}

}  // namespace lvs::ipvs
