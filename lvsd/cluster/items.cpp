// SPDX-License-Identifier: GPL-2.0-or-later
//
// Pairs the director's items of the replicated sets, and its reports, with the messages of items.proto.
#include <lvsd/cluster/items.pb.h>

#include "lvsd/balancing/clients/blocks.hpp"
#include "lvsd/balancing/flows/answering_targets.hpp"
#include "lvsd/balancing/lists/added_servers.hpp"
#include "lvsd/balancing/lists/server_lists.hpp"
#include "lvsd/balancing/servers/primaries.hpp"
#include "lvsd/balancing/servers/server_orders.hpp"
#include "lvsd/balancing/servers/shared_drains.hpp"
#include "lvsd/certificates/acme_orders.hpp"
#include "lvsd/certificates/shared_files.hpp"
#include "lvsd/certificates/ticket_keys.hpp"
#include "lvsd/cluster/replication/schema.hpp"
#include "lvsd/cluster/report_link.hpp"

namespace lvs::protobuf {

template <>
struct Mapping<status::WallTime> {
    static void write(status::WallTime time, std::int64_t& field) { protobuf::write(time.time_since_epoch(), field); }
    static bool take(std::int64_t field, status::WallTime& time) {
        Duration since_1970{};
        const bool is_valid = protobuf::take(field, since_1970);
        time = status::WallTime(since_1970);
        return is_valid;
    }
};

LVS_PROTO_FIELDS(status::Alert, summary, detail, command, kind, is_urgent, since, possible_cause, service, more,
                 directors, affects_clients, is_secondary);
LVS_PROTO_FIELDS(status::Totals, services, services_up, servers, servers_up, overrides, active_connections,
                 connection_rate, in_byte_rate, out_byte_rate, proxied_connections, udp_flows);
LVS_PROTO_FIELDS(status::Responses, requests, errors, recent_requests, recent_errors, recent_time, time);
LVS_PROTO_FIELDS(status::Queue, pool, waiting, queued, rejected, abandoned);
LVS_PROTO_FIELDS(status::Selection, pattern, order, first, count, with_servers);
LVS_PROTO_FIELDS(status::TrendPoint, from, to, requests, errors, seconds, active_connections, connection_rate,
                 byte_rate, durations);
LVS_PROTO_FIELDS(status::Load, active_connections, inactive_connections, sessions, connection_rate, in_packet_rate,
                 out_packet_rate, in_byte_rate, out_byte_rate, responses);
LVS_PROTO_FIELDS(status::PoolFigures, pool, responses, outlier, is_ejected);
LVS_PROTO_FIELDS(status::ServerFigures, address, load, pools);
LVS_PROTO_FIELDS(status::RouteFigures, name, responses, failure);
LVS_PROTO_FIELDS(status::ServiceFigures, has_clients, state, reason, since, servers_up, load, recent_rates, queues,
                 routes, servers);
LVS_PROTO_FIELDS(status::MemberReport, taken, has_clients, alerts, totals, services, trend, wanted);
LVS_PROTO_FIELDS(director::StatusReport, report);

LVS_PROTO_FIELDS(director::ServerRef, service, address, server, host);
LVS_PROTO_FIELDS(director::ServerOrder, id, target, action, reason, weight, timeout, expires, director, replaces,
                 former, user, is_limited, listed_name);
LVS_PROTO_FIELDS(director::AddedServer, target, weight, route);
LVS_PROTO_FIELDS(model::ListId, name, family, is_srv, name_servers, provider);
LVS_PROTO_FIELDS(model::ListedServer, address, priority, weight, host, is_terminating);
LVS_PROTO_FIELDS(director::StoredList, id, servers, director);
LVS_PROTO_FIELDS(director::DeposedServer, target, successor, is_distinguishable);
LVS_PROTO_FIELDS(director::ReportedDrain, service, server, forward, follows_port, timeout);
LVS_PROTO_FIELDS(director::DrainReport, drains);
LVS_PROTO_FIELDS(flows::Target, address, is_udp);
LVS_PROTO_FIELDS(director::AnswerReport, answers_all);
LVS_PROTO_FIELDS(director::BlockedClient, network, expires, reason, user, director, is_forced);
LVS_PROTO_FIELDS(tls::CertificateInfo, names, issuer, begins, expires);
LVS_PROTO_FIELDS(director::SharedFile, path, owner, owner_name, rank, info, is_removed, is_self_signed, overwritten_on);
LVS_PROTO_FIELDS(director::TicketKey, secret, rank, revokes);
LVS_PROTO_FIELDS(director::AcmeAccount, directory, key);
LVS_PROTO_FIELDS(acme::Failed, reason, is_limited, is_transient, retry_after);
LVS_PROTO_FIELDS(director::AcmeAttempt, directory, host, director, number, is_running, failure, transient, settings);
LVS_PROTO_FIELDS(acme::Challenge, token, authorization);
LVS_PROTO_FIELDS(director::AcmeChallenge, host, challenge);
LVS_PROTO_FIELDS(director::AcmeCertificate, directory, host, director_name, info, is_due);

}  // namespace lvs::protobuf

namespace lvs::cluster {

LVS_ENCODING(director, ServerOrder);
LVS_ENCODING(director, AddedServer);
LVS_ENCODING(director, StoredList);
LVS_ENCODING(director, DeposedServer);
LVS_ENCODING(director, DrainReport);
LVS_ENCODING(director, AnswerReport);
LVS_ENCODING(director, StatusReport);
LVS_ENCODING(director, BlockedClient);
LVS_ENCODING(director, SharedFile);
LVS_ENCODING(director, TicketKey);
LVS_ENCODING(director, AcmeAccount);
LVS_ENCODING(director, AcmeAttempt);
LVS_ENCODING(director, AcmeChallenge);
LVS_ENCODING(director, AcmeCertificate);

}  // namespace lvs::cluster
