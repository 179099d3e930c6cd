// SPDX-License-Identifier: GPL-2.0-or-later
//
// The FTP helper of IPVS, the module ip_vs_ftp. Our IPVS and the kernel's each have such a module, which lists its
// ports in /proc/net/ip_vs_app. This class loads the module when a service needs a port that is not listed. Part of
// lvs_ipvs_io.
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
#include "lvsd/base/io/asio.hpp"

namespace lvs::ipvs {

// Returns an error text with advice if the helper does not serve all these ports, else an empty text. `listed` is the
// content of /proc/net/ip_vs_app. A missing helper is an error even without ports.
[[nodiscard]] std::string helper_failure(std::string_view listed, const std::vector<std::uint16_t>& ports);

class FtpHelper {
public:
    // Loads the module, and calls `done` when the attempt has ended.
    using Load = std::function<void(std::function<void()> done)>;

    // Loads the module with modprobe. `list` is the path of the file that lists the helper's ports.
    explicit FtpHelper(asio::io_context& loop, std::string list = "/proc/net/ip_vs_app");

    FtpHelper(std::string list, Load load) : list_(std::move(list)), load_(std::move(load)) {}

    // Loads the module in the background if the helper does not serve all `ports`. If it still does not, `report` gets
    // the error later, and a lasting error only once. Call it after IPVS is loaded, and then periodically.
    void reconcile(const std::vector<std::uint16_t>& ports, std::function<void(const std::string&)> report);

    // Returns the error of the last reconcile(). It is empty if that has worked.
    [[nodiscard]] const std::string& failure() const { return reported_; }

private:
    [[nodiscard]] std::string read_failure(const std::vector<std::uint16_t>& ports) const;

    std::string list_;
    Load load_;
    std::string reported_;
    bool is_loading_ = false;
    std::shared_ptr<int> alive_ = std::make_shared<int>();  // modprobe may outlive this object
};

}  // namespace lvs::ipvs
