// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets lvsd restart, or crash, without moving an address.
//
//   old lvsd                      its warden (warden_client.hpp)                new lvsd
//   gives the handoff    ------>  keeps it
//   ends                          InterimVrrp: runs the virtual routers
//                                 gives the handoff             ------>  open(): checks, sockets and IPVS get ready
//                                 ends without priority 0       <------  take_over(): the routers resume their roles
//   or nobody comes:              sends priority 0 when the lease ends, and removes the addresses
//
// Between two lvsd nobody accepts the clients of lvsd-proxy. So if there are listening sockets, the warden lowers the
// priorities as soon as the next lvsd has failed to start, or has not come within `proxy_restart_lease`.
//
// The handoff is a list of descriptors: the socket on which the warden accepts (lvsd/base/io/warden_link.hpp), the
// roles of the routers and the results of the checks as shared memory, the routers as TOML, and the listening sockets
// of lvsd-proxy with its shared memory. IPVS stays in the kernel. Two versions of lvsd must agree on this order and on
// the messages below.
// The director's own state (lvsd/director/handoff/handoff.hpp) follows the TOML, after the line kStateFollows.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "checkers/io/client.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/failover/warden/warden.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::warden {

using Descriptors = std::vector<Fd>;
enum HandoffPart : std::uint8_t { kControlSocket, kRoles, kResults, kRouters, kFirstListener };

inline constexpr std::string_view kStateFollows = "\n# the state of the director follows\n";

// Messages of one byte. A handoff travels in pieces, because a message carries a limited number of descriptors.
inline constexpr std::uint8_t kPiece = 'p', kLastPiece = 'e';

// The new lvsd sends these. The text of print_grants() follows kGrants.
inline constexpr std::uint8_t kWantHandoff = 'w', kYield = 'y', kEndLease = 's', kStartFailed = 'f', kGrants = 'g';

// Calls `send` for each piece of the handoff, with copies of its descriptors.
void send_handoff(const Descriptors& handoff, const std::function<void(std::uint8_t kind, std::vector<Fd> fds)>& send);

// Whether a running lvsd other than `parent` has taken this handoff, from any warden.
[[nodiscard]] bool has_later_lvsd(const Descriptors& handoff, pid_t parent);

class HandoffStore {
public:
    // Takes the handoff of the former lvsd, if a warden has one. Otherwise it begins a new one.
    [[nodiscard]] Result<void> open(const std::string& private_socket);
    [[nodiscard]] bool is_pending() const { return static_cast<bool>(former_); }  // that warden still runs the routers
    [[nodiscard]] bool resumes() const { return is_pending() && !roles_->records().empty(); }
    [[nodiscard]] bool was_master(const model::VirtualRouter& router, Family family) const;

    // Returns the request for the routers of the former warden. It confirms no withdrawal, and its backups ask for
    // nothing.
    [[nodiscard]] model::GrantRequest grant_request();

    void set_grants(const std::optional<model::Grants>& grants) const;

    // Both return when that warden's routers have ended. After end_lease() they have sent adverts with priority 0.
    void take_over();
    void end_lease() { send_to_warden(kEndLease); }

    [[nodiscard]] vrrp::Roles& roles() { return *roles_; }
    [[nodiscard]] checkers::Results& results() { return *results_; }
    [[nodiscard]] std::vector<Fd> take_listeners() { return std::exchange(listeners_, {}); }
    [[nodiscard]] std::optional<std::string> take_state();  // the director's; absent: no warden has given one

    // Returns the descriptors for our own warden. `state`: the bytes of the director's own handoff.
    [[nodiscard]] Result<Descriptors> make_handoff(const model::Config& config, const std::map<Endpoint, Fd>& listeners,
                                                   std::string_view state);

private:
    void send_to_warden(std::uint8_t message);

    std::string private_socket_;
    Fd former_, control_socket_;
    std::optional<vrrp::Roles> roles_;
    std::optional<checkers::Results> results_;
    std::vector<Fd> listeners_;
    std::string text_;
    std::optional<model::Config> routers_;  // parsed from `text_` once they are needed
};

}  // namespace lvs::warden
