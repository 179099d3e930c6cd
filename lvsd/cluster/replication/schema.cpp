// SPDX-License-Identifier: GPL-2.0-or-later
//
// Pairs the structs of this folder with the messages of cluster.proto.
#include "lvsd/cluster/replication/schema.hpp"

#include <lvsd/cluster/replication/cluster.pb.h>

#include "lvsd/base/overloaded.hpp"
#include "lvsd/cluster/replication/branches.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/cluster/replication/store.hpp"

namespace lvs::protobuf {

template <>
struct Mapping<cluster::Blob> {
    static void write(const cluster::Blob& blob, cluster::pb::Blob& field) {
        field.set_hash(blob->hash);
        if (blob->text.empty())
            field.set_checksum(blob->checksum);
        else
            field.set_text(blob->text);
    }
    static bool take(cluster::pb::Blob& field, cluster::Blob& blob) {
        const auto checksum = field.has_text() ? hash_of(field.text()) : field.checksum();
        blob = std::make_shared<const cluster::Content>(
            cluster::Content{field.hash(), checksum, std::move(*field.mutable_text())});
        field.clear_hash();
        field.clear_checksum();
        field.clear_text();
        return true;
    }
};

LVS_PROTO_FIELDS(cluster::ItemId, writer, serial);
LVS_PROTO_FIELDS(cluster::Payload, kind, age, value, blob, is_estimated);
LVS_PROTO_FIELDS(cluster::SetState, seen, items);
LVS_PROTO_FIELDS(cluster::Member, id, name, address);
LVS_PROTO_FIELDS(cluster::RemovedMember, id);
LVS_PROTO_FIELDS(cluster::NextKey, key, replaces, is_active);
LVS_PROTO_FIELDS(cluster::Ancestor, files, depth, is_shared);
LVS_PROTO_FIELDS(cluster::Revision, id, number, user, director, summary, confirm_within, is_local, texts, restricted,
                 lineage, is_reload);
LVS_PROTO_FIELDS(cluster::BranchEntry, director, name, revision);
LVS_PROTO_FIELDS(cluster::OwnFiles, director, member);
LVS_PROTO_FIELDS(cluster::DueRevision, director, revision);
LVS_PROTO_FIELDS(cluster::Confirmation, revision);
LVS_PROTO_FIELDS(cluster::Bundle::File, name, text, is_private);
LVS_PROTO_FIELDS(cluster::Bundle, files, patterns);
LVS_PROTO_FIELDS(cluster::Versions, overrides, shared);
LVS_PROTO_FIELDS(cluster::Holdings, addresses, configurations, overrides, private_keys);
LVS_PROTO_FIELDS(cluster::Hello, id, session, name, seen, needs);
LVS_PROTO_FIELDS(cluster::Welcome, key, refusal);
LVS_PROTO_FIELDS(cluster::Update, topic, state);
LVS_PROTO_FIELDS(cluster::Saved, stored);
LVS_PROTO_FIELDS(cluster::Report, subject, age, value);
LVS_PROTO_FIELDS(cluster::Prepare, revision, files, force, former, base, is_dry_run, is_rollback);
LVS_PROTO_FIELDS(cluster::Vote, revision, refusal, masters, last_number, has_it, changes, notes, lineage, cannot_write);
LVS_PROTO_FIELDS(cluster::Switch, revision);
LVS_PROTO_FIELDS(cluster::Finish, revision);
LVS_PROTO_FIELDS(cluster::ServerChange, target, action, weight);
LVS_PROTO_FIELDS(cluster::ProposeChange, question, change, is_limited);
LVS_PROTO_FIELDS(cluster::ChangeVote, question, refusal, pending);
LVS_PROTO_FIELDS(cluster::CountConnections, question, target);
LVS_PROTO_FIELDS(cluster::Counted, question, connections, is_draining, is_in_use, is_counting);
LVS_PROTO_FIELDS(cluster::AwaitChecks, question, target, timeout);
LVS_PROTO_FIELDS(cluster::ChecksEnded, question, failure);
LVS_PROTO_FIELDS(cluster::AskClients, question, service, order, count);
LVS_PROTO_FIELDS(cluster::ClientRow, service, network, open, connections, requests, bytes, limited, denied);
LVS_PROTO_FIELDS(cluster::ClientsListed, question, clients, is_complete);
LVS_PROTO_FIELDS(cluster::EventRecord, run, sequence, director, time, quota, json, owner);
LVS_PROTO_FIELDS(cluster::WantEvents, known, after);
LVS_PROTO_FIELDS(cluster::Events, records, last, run, now, held);
LVS_PROTO_FIELDS(cluster::Index::Entry, revision, age, files);
LVS_PROTO_FIELDS(cluster::History::Disk, revision, written, proposed);
LVS_PROTO_FIELDS(cluster::Owner, machine, director, has_key);
LVS_PROTO_FIELDS(cluster::Index, taken, shared, history, disk, owner);
LVS_PROTO_FIELDS(cluster::Journal, main, bundle, restricted, former);

template <>
struct Mapping<cluster::Message> {
    using Field = cluster::pb::Message;

    static void write(const cluster::Message& message, Field& field) {
        std::visit(
            Overloaded{
                [&field](const cluster::Hello& each) { protobuf::write(each, *field.mutable_hello()); },
                [&field](const cluster::Welcome& each) { protobuf::write(each, *field.mutable_welcome()); },
                [&field](const cluster::Update& each) { protobuf::write(each, *field.mutable_update()); },
                [&field](const cluster::Saved& each) { protobuf::write(each, *field.mutable_saved()); },
                [&field](const cluster::Prepare& each) { protobuf::write(each, *field.mutable_prepare()); },
                [&field](const cluster::Vote& each) { protobuf::write(each, *field.mutable_vote()); },
                [&field](const cluster::Switch& each) { protobuf::write(each, *field.mutable_switch_now()); },
                [&field](const cluster::Finish& each) { protobuf::write(each, *field.mutable_finish()); },
                [&field](const cluster::ProposeChange& each) {
                    protobuf::write(each, *field.mutable_propose_change());
                },
                [&field](const cluster::ChangeVote& each) { protobuf::write(each, *field.mutable_change_vote()); },
                [&field](const cluster::CountConnections& each) {
                    protobuf::write(each, *field.mutable_count_connections());
                },
                [&field](const cluster::Counted& each) { protobuf::write(each, *field.mutable_counted()); },
                [&field](const cluster::AwaitChecks& each) { protobuf::write(each, *field.mutable_await_checks()); },
                [&field](const cluster::ChecksEnded& each) { protobuf::write(each, *field.mutable_checks_ended()); },
                [&field](const cluster::WantEvents& each) { protobuf::write(each, *field.mutable_want_events()); },
                [&field](const cluster::Events& each) { protobuf::write(each, *field.mutable_events()); },
                [&field](const cluster::Report& each) { protobuf::write(each, *field.mutable_report()); },
                [&field](const cluster::AskClients& each) { protobuf::write(each, *field.mutable_ask_clients()); },
                [&field](const cluster::ClientsListed& each) {
                    protobuf::write(each, *field.mutable_clients_listed());
                },
                [](cluster::UnknownMessage) {},
            },
            message);
    }

    static bool take(Field& field, cluster::Message& message) {
        message = cluster::UnknownMessage{};
        switch (field.kind_case()) {
            case Field::kHello:
                return protobuf::take(*field.mutable_hello(), message.emplace<cluster::Hello>());
            case Field::kWelcome:
                return protobuf::take(*field.mutable_welcome(), message.emplace<cluster::Welcome>());
            case Field::kUpdate:
                if (field.update().topic() >= cluster::kTopics.size()) break;
                return protobuf::take(*field.mutable_update(), message.emplace<cluster::Update>());
            case Field::kSaved:
                return protobuf::take(*field.mutable_saved(), message.emplace<cluster::Saved>());
            case Field::kPrepare:
                return protobuf::take(*field.mutable_prepare(), message.emplace<cluster::Prepare>());
            case Field::kVote:
                return protobuf::take(*field.mutable_vote(), message.emplace<cluster::Vote>());
            case Field::kSwitchNow:
                return protobuf::take(*field.mutable_switch_now(), message.emplace<cluster::Switch>());
            case Field::kFinish:
                return protobuf::take(*field.mutable_finish(), message.emplace<cluster::Finish>());
            case Field::kProposeChange:
                return protobuf::take(*field.mutable_propose_change(), message.emplace<cluster::ProposeChange>());
            case Field::kChangeVote:
                return protobuf::take(*field.mutable_change_vote(), message.emplace<cluster::ChangeVote>());
            case Field::kCountConnections:
                return protobuf::take(*field.mutable_count_connections(), message.emplace<cluster::CountConnections>());
            case Field::kCounted:
                return protobuf::take(*field.mutable_counted(), message.emplace<cluster::Counted>());
            case Field::kAwaitChecks:
                return protobuf::take(*field.mutable_await_checks(), message.emplace<cluster::AwaitChecks>());
            case Field::kChecksEnded:
                return protobuf::take(*field.mutable_checks_ended(), message.emplace<cluster::ChecksEnded>());
            case Field::kWantEvents:
                return protobuf::take(*field.mutable_want_events(), message.emplace<cluster::WantEvents>());
            case Field::kEvents:
                return protobuf::take(*field.mutable_events(), message.emplace<cluster::Events>());
            case Field::kReport:
                return protobuf::take(*field.mutable_report(), message.emplace<cluster::Report>());
            case Field::kAskClients:
                return protobuf::take(*field.mutable_ask_clients(), message.emplace<cluster::AskClients>());
            case Field::kClientsListed:
                return protobuf::take(*field.mutable_clients_listed(), message.emplace<cluster::ClientsListed>());
            case Field::KIND_NOT_SET:
                break;
        }
        return true;
    }
};

}  // namespace lvs::protobuf

namespace lvs::cluster {

LVS_ENCODING(cluster, SetState);
LVS_ENCODING(cluster, Member);
LVS_ENCODING(cluster, RemovedMember);
LVS_ENCODING(cluster, NextKey);
LVS_ENCODING(cluster, Revision);
LVS_ENCODING(cluster, BranchEntry);
LVS_ENCODING(cluster, OwnFiles);
LVS_ENCODING(cluster, DueRevision);
LVS_ENCODING(cluster, Confirmation);
LVS_ENCODING(cluster, Bundle);
LVS_ENCODING(cluster, Message);
LVS_ENCODING(cluster, Index);
LVS_ENCODING(cluster, Journal);

}  // namespace lvs::cluster
