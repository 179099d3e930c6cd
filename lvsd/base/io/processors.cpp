// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/processors.hpp"

#include <sched.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <fstream>

namespace lvs {
namespace {

unsigned processors_of_affinity() {
    std::array<cpu_set_t, 8> set{};  // Linux supports 8192 processors
    if (::sched_getaffinity(0, sizeof set, set.data()) != 0) return 1;
    return static_cast<unsigned>(CPU_COUNT_S(sizeof set, set.data()));
}

// "/system.slice/lvsd.service", in the hierarchy of cgroup v2.
std::string own_cgroup(const std::string& root) {
    std::ifstream file(root + "/proc/self/cgroup");
    for (std::string line; std::getline(file, line);)
        if (line.starts_with("0::/")) return line.substr(3);
    return {};
}

}  // namespace

unsigned usable_processors(const std::string& root) {
    std::uint64_t out = processors_of_affinity();
    for (auto cgroup = own_cgroup(root);; cgroup.resize(cgroup.rfind('/'))) {
        std::uint64_t quota = 0, period = 0;  // without a limit the quota is "max"
        if (std::ifstream(root + "/sys/fs/cgroup" + cgroup + "/cpu.max") >> quota >> period && period != 0)
            out = std::min(out, (quota + period - 1) / period);
        if (cgroup.empty()) return std::max(static_cast<unsigned>(out), 1U);
    }
}

}  // namespace lvs
