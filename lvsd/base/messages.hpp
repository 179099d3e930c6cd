// SPDX-License-Identifier: GPL-2.0-or-later
//
// Every event lvsd can log. etc/messages.md explains each to the operator; tests/lint/messages.py keeps the two in
// step and the ids unique.
#pragma once

#include "lvsd/base/log.hpp"

namespace lvs::ev {

inline constexpr EventId start{"start", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e01"};
inline constexpr EventId stop{"stop", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e02"};
inline constexpr EventId reload{"reload", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e03"};
inline constexpr EventId reload_refused{"reload-refused", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e04"};
inline constexpr EventId vrrp_state{"vrrp-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e05"};
inline constexpr EventId vrrp_problem{"vrrp-problem", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e06"};
inline constexpr EventId address_conflict{"address-conflict", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e68"};
inline constexpr EventId claim{"claim", "3e9b71c4d05a4f68a2c7e41b8d6f9053"};
inline constexpr EventId connections_reset{"connections-reset", "a86f03d95e1c47b2b4d7c20e9f3a6185"};
inline constexpr EventId tracker_state{"tracker-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e65"};
inline constexpr EventId self_check{"self-check", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e66"};
inline constexpr EventId check_state{"check-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e07"};
inline constexpr EventId worker_lost{"worker-lost", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e08"};
inline constexpr EventId worker_ready{"worker-ready", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e09"};
inline constexpr EventId ipvs_applied{"ipvs-applied", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e0a"};
inline constexpr EventId ipvs_failed{"ipvs-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e0b"};
inline constexpr EventId ipvs_drift{"ipvs-drift", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e0c"};
inline constexpr EventId ipvs_taken_over{"ipvs-taken-over", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e67"};
inline constexpr EventId ipvs_setting{"ipvs-setting", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e64"};
inline constexpr EventId ipvs_full{"ipvs-full", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e85"};
inline constexpr EventId caught_up{"caught-up", "7d41c9e2a6b84f35b0c3e8d17f52a964"};
inline constexpr EventId service_state{"service-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e0d"};
inline constexpr EventId server_state{"server-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e5a"};
inline constexpr EventId server_failing{"server-failing", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e86"};
inline constexpr EventId ipvs_no_effect{"ipvs-no-effect", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e87"};
inline constexpr EventId announcement{"announcement", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e92"};
inline constexpr EventId announce_failed{"announce-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e93"};
inline constexpr EventId override_changed{"override-changed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e5b"};
inline constexpr EventId notify_failed{"notify-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e52"};
inline constexpr EventId notify_lost{"notify-lost", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e53"};
inline constexpr EventId metrics_failed{"metrics-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e54"};
inline constexpr EventId listen_failed{"listen-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e90"};
inline constexpr EventId certificate_failed{"certificate-failed", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e91"};
inline constexpr EventId certificate_renewed{"certificate-renewed", "b3f1a6d04c7e4e59a2d8c51f90e6b742"};
inline constexpr EventId bus_lost{"bus-lost", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e0e"};
inline constexpr EventId bus_ready{"bus-ready", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e40"};
inline constexpr EventId service_quorum{"service-quorum", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e60"};
inline constexpr EventId service_panic{"service-panic", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e61"};
inline constexpr EventId alert{"alert", "9a6e27d1c48b4f03b7d5e10c62f3a8b9"};
inline constexpr EventId check_accept_local{"check-accept-local", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e63"};
inline constexpr EventId log_lost{"log-lost", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e70"};
inline constexpr EventId peer_state{"peer-state", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e82"};
inline constexpr EventId two_masters{"two-masters", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e83"};
inline constexpr EventId peer_config{"peer-config", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e84"};
inline constexpr EventId cluster{"cluster", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7ea1"};
inline constexpr EventId override_lost{"override-lost", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e62"};
inline constexpr EventId server_outlier{"server-outlier", "3e9a41c7d5b2489f9c60a7f21b84de53"};
inline constexpr EventId host_name{"host-name", "5c0d2b8bb1a94d0f8f1d5c8e6a3b7e81"};
inline constexpr EventId server_list{"server-list", "9b1f6e02c47d4a3eb85d20c9f7a613d4"};

// Every event above. `lvsctl events --event` accepts only their names.
// clang-format off
inline constexpr const EventId* kAll[] = {
    &start, &stop, &reload, &reload_refused, &vrrp_state, &vrrp_problem, &address_conflict, &claim,
    &connections_reset, &tracker_state, &self_check, &check_state, &worker_lost, &worker_ready, &ipvs_applied,
    &ipvs_failed, &ipvs_drift, &ipvs_taken_over, &ipvs_setting, &ipvs_full, &caught_up, &service_state, &server_state,
    &server_failing, &ipvs_no_effect, &announcement, &announce_failed, &override_changed, &notify_failed,
    &notify_lost, &metrics_failed, &listen_failed, &certificate_failed, &certificate_renewed, &bus_lost, &bus_ready,
    &service_quorum, &service_panic, &alert, &check_accept_local, &log_lost, &peer_state, &two_masters, &peer_config,
    &cluster, &override_lost, &server_outlier, &host_name, &server_list};
// clang-format on

}  // namespace lvs::ev
