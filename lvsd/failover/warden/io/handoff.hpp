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
    // A warden that is silent for 3 s counts as none. Fails only if the shared memory for the roles or the results
    // cannot be opened.
    [[nodiscard]] Result<void> open(const std::string& private_socket);

    // Returns whether the former warden still runs the routers: open() has got its handoff, and neither take_over() nor
    // end_lease() has followed.
    [[nodiscard]] bool is_pending() const { return static_cast<bool>(former_); }

    // Returns whether the former warden is pending, and has saved the role of at least one router.
    [[nodiscard]] bool resumes() const { return is_pending() && !roles_->records().empty(); }

    // Returns whether the saved role for the router's interface, VRID and family is master. False if there is none.
    [[nodiscard]] bool was_master(const model::VirtualRouter& router, Family family) const;

    // Returns the request for the routers of the former warden. It confirms no withdrawal, and its backups ask for
    // nothing.
    [[nodiscard]] model::GrantRequest grant_request();

    // Sends the grants to the former warden, without waiting; absent: its routers need none any more. Does nothing
    // unless is_pending(), and ignores a failure.
    void set_grants(const std::optional<model::Grants>& grants) const;

    // Ends the former warden's routers without priority 0, so that ours can resume their roles. Without saved roles it
    // acts like end_lease(). It waits up to 3 s for their end, and does nothing unless is_pending().
    void take_over();

    // Makes the former warden send priority 0 and remove the addresses. It waits up to 3 s for that, and does nothing
    // unless is_pending().
    void end_lease() { send_to_warden(kEndLease); }

    // Returns the roles of the routers, which the wardens share. Call it only after open() has succeeded.
    [[nodiscard]] vrrp::Roles& roles() { return *roles_; }

    // Returns our own copy of the former lvsd's check results. Call it only after open() has succeeded.
    [[nodiscard]] checkers::Results& results() { return *results_; }

    // Hands out the former lvsd-proxy's listening sockets and shared memory, once. Empty: the handoff had none.
    [[nodiscard]] std::vector<Fd> take_listeners() { return std::exchange(listeners_, {}); }

    // Hands out the bytes of the former director's state, once. Absent: no warden has given one, or it is taken.
    [[nodiscard]] std::optional<std::string> take_state();

    // Returns the descriptors for our own warden. `state`: the bytes of the director's own handoff.
    // Fails if the warden's socket or the file with the routers cannot be made.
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
