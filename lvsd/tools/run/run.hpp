// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsd run` balances one service without a file. This folder turns its command line into the text of an lvsd.toml, and
// io/command.hpp starts the ordinary daemon with that text. Nothing here validates a value: the parser of the
// configuration does that, so the command line accepts what the file accepts.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::run {

// The arguments of `lvsd run`, as the user has written them.
struct Request {
    std::string address;                    // where clients connect; with `vip`, ":80" is that port of the VIP
    std::vector<std::string> servers;       // each is "HOST:PORT"
    std::optional<std::string> http_check;  // the path to request; absent: the check only connects
    std::optional<std::string> vip;         // "192.0.2.10/24"; absent: there is no virtual router
    std::optional<std::string> interface;   // absent: the one that is on the VIP's network
    std::optional<unsigned> vrid;           // 1 to 255; absent: the VIP's last byte
    bool force = false;                     // take the VIP even if another host has it
    bool has_page = false;                  // serve the page and the metrics on kPageAddress
};

inline constexpr std::string_view kPageAddress = "127.0.0.1:9107";  // the page has no login

// An address of this machine with the length of its network, and its interface.
using LocalAddress = std::pair<Prefix, std::string>;

// Returns the text of the lvsd.toml. It fails if the VIP is no address, or if its interface is unknown. The context of
// the error is then a sentence for the user.
[[nodiscard]] Result<std::string> config_text(const Request& request, std::span<const LocalAddress> local);

}  // namespace lvs::run
