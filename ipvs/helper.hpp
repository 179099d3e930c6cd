// SPDX-License-Identifier: GPL-2.0-or-later
//
// The FTP helper of IPVS, the module ip_vs_ftp. Our own module and the kernel's both have one of that name, and both
// list the ports it serves in /proc/net/ip_vs_app. This class loads the module when a service wants it and the list
// lacks it. Part of lvs_ipvs_io.
//
// Thread: the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/runtime/asio.hpp"

namespace lvs::ipvs {

// The fault of the helper for services on these ports, and what to do; empty: nothing. `listed` is the text of
// /proc/net/ip_vs_app.
[[nodiscard]] std::string helper_trouble(std::string_view listed, const std::vector<std::uint16_t>& ports);

class Helper {
public:
    using Load = std::function<void(std::function<void()> done)>;

    explicit Helper(asio::io_context& loop, std::string list = "/proc/net/ip_vs_app");
    Helper(std::string list, Load load) : list_(std::move(list)), load_(std::move(load)) {}

    // Call it when IPVS is known to be there, and again from time to time. Tells a trouble once, until it is over.
    void keep(const std::vector<std::uint16_t>& ports, std::function<void(const std::string&)> tell);

private:
    [[nodiscard]] std::string look(const std::vector<std::uint16_t>& ports) const;

    std::string list_;
    Load load_;
    std::string told_;
    bool is_loading_ = false;
    std::shared_ptr<int> alive_ = std::make_shared<int>();  // a module may still be loading when this ends
};

}  // namespace lvs::ipvs
