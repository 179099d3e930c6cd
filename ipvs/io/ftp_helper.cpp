// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/ftp_helper.hpp"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "ipvs/io/session.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {
namespace {

// Lines like "TCP  21      0      ftp", below a heading.
std::vector<std::uint16_t> served_ports(std::string_view listed) {
    std::vector<std::uint16_t> out;
    std::istringstream lines{std::string(listed)};
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        std::string protocol, name;
        std::uint16_t port = 0;
        std::uint64_t used = 0;
        if (words >> protocol >> port >> used >> name && name == "ftp") out.push_back(port);
    }
    return out;
}

}  // namespace

std::string helper_failure(std::string_view listed, const std::vector<std::uint16_t>& ports) {
    const auto served = served_ports(listed);
    if (served.empty())
        return "IPVS has no FTP helper, and FTP works without data connections only: load the module ip_vs_ftp of the "
               "IPVS that is loaded";

    const auto lacks = [&served](std::uint16_t port) { return std::ranges::find(served, port) == served.end(); };
    const auto lacking = std::ranges::find_if(ports, lacks);
    if (lacking == ports.end()) return {};

    auto wanted = served;
    std::ranges::copy_if(ports, std::back_inserter(wanted), lacks);
    std::ranges::sort(wanted);
    return fmt::format(
        "the FTP helper of IPVS does not serve port {}: write `options ip_vs_ftp ports={}` to "
        "/etc/modprobe.d/lvsd.conf, "
        "and load the module again with `rmmod ip_vs_ftp; modprobe ip_vs_ftp`",
        *lacking, fmt::join(wanted, ","));
}

FtpHelper::FtpHelper(asio::io_context& loop, std::string list)
    : FtpHelper(std::move(list),
                [&loop](std::function<void()> done) { run_modprobe(loop, "ip_vs_ftp", std::move(done)); }) {}

std::string FtpHelper::read_failure(const std::vector<std::uint16_t>& ports) const {
    return helper_failure(read_file(list_).value_or(""), ports);
}

void FtpHelper::reconcile(const std::vector<std::uint16_t>& ports, std::function<void(const std::string&)> report) {
    if (is_loading_) return;
    if (read_failure(ports).empty()) {
        reported_.clear();
        return;
    }

    is_loading_ = true;
    load_([this, alive = std::weak_ptr(alive_), ports, report = std::move(report)] {
        if (alive.expired()) return;
        is_loading_ = false;
        auto failure = read_failure(ports);
        if (!failure.empty() && failure != reported_) report(failure);
        reported_ = std::move(failure);
    });
}

}  // namespace lvs::ipvs
