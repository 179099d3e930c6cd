// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-import: prints the configuration of another director as lvsd.toml. It needs no privileges and changes nothing.
// `lvsctl import` runs it.
#include <fmt/core.h>
#include <getopt.h>
#include <unistd.h>

#include <array>

#include "checkers/checkers.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/tools/import/import.hpp"

namespace {

constexpr int kFailed = 1, kNeedsReview = 2, kWrongUsage = 2;
constexpr std::string_view kUsage = R"(Usage: lvsd-import [--host HOST] FILE...

Prints a keepalived.conf, a haproxy.cfg, both, an ldirectord.cf or the output of ipvsadm -S as lvsd.toml.

  --host HOST  keep the lines for this host (@HOST); default: this machine's name
  -h, --help   show this text
  --version    show the version

Example:
    lvsd-import /etc/keepalived/keepalived.conf > lvsd.toml
)";

std::string short_host_name() {
    std::array<char, 256> buffer{};
    (void)::gethostname(buffer.data(), buffer.size() - 1);
    const std::string name = buffer.data();
    return name.substr(0, name.find('.'));
}

int print_import(const std::vector<std::string>& files, const std::string& host) {
    const auto imported = lvs::import_from::import_files(files, lvs::checkers::kinds(), host);
    if (!imported) {
        fmt::print(stderr, "lvsd-import: {}\n", to_string(imported.error()));
        return kFailed;
    }
    fmt::print("{}", imported->toml);
    for (const auto& remark : imported->remarks)
        if (remark.matters) fmt::print(stderr, "{}\n", to_string(remark));
    return imported->needs_review() ? kNeedsReview : 0;
}

int refuse_usage() {
    fmt::print(stderr, "{}", kUsage);
    return kWrongUsage;
}

}  // namespace

int main(int argc, char** argv) {
    constexpr std::array<option, 4> kOptions{{{"host", required_argument, nullptr, 'H'},
                                              {"help", no_argument, nullptr, 'h'},
                                              {"version", no_argument, nullptr, 'V'},
                                              {}}};

    auto host = short_host_name();
    for (;;) {
        switch (::getopt_long(argc, argv, "h", kOptions.data(), nullptr)) {
            case 'H':
                host = optarg;
                break;
            case 'h':
                fmt::print("{}", kUsage);
                return 0;
            case 'V':
                fmt::print("lvsd-import {}\n", lvs::kVersion);
                return 0;
            case -1:
                return optind == argc ? refuse_usage() : print_import({argv + optind, argv + argc}, host);
            default:
                return refuse_usage();
        }
    }
}
