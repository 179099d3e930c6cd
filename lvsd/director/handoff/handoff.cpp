// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/handoff.hpp"

#include <fmt/format.h>
#include <google/protobuf/wire_format_lite.h>
#include <lvsd/director/handoff/handoff.pb.h>

#include <algorithm>
#include <utility>

#include "lvsd/base/overloaded.hpp"
#include "lvsd/base/protobuf.hpp"
#include "lvsd/base/wire_bytes.hpp"
#include "lvsd/cluster/replication/encoding.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"

namespace lvs::protobuf {

template <>
struct Mapping<ipvs::ServiceKey> {
    static void write(const ipvs::ServiceKey& key, std::string& field) { field = ipvs::to_string(key); }
    static bool take(const std::string& field, ipvs::ServiceKey& key) {
        const auto parsed = ipvs::parse_service_key(field);
        if (parsed) key = *parsed;
        return parsed.has_value();
    }
};

LVS_PROTO_FIELDS(model::PostgresPosition, system_identifier, start_time, timeline, lsn, switch_point, replicates);
LVS_PROTO_FIELDS(model::RedisPosition, run_id, replid, offset, replid2, second_offset, has_keys);
LVS_PROTO_FIELDS(model::GtidRange, source, first, last);
LVS_PROTO_FIELDS(model::MysqlPosition, executed);
LVS_PROTO_FIELDS(model::MariadbPosition, logged, applied);
LVS_PROTO_FIELDS(model::GaleraPosition, cluster_uuid);

template <>
struct Mapping<model::Position> {
    using Message = handoff::pb::Position;

    static void write(const model::Position& position, Message& message) {
        const Overloaded field_for{
            [&](const model::PostgresPosition& own) { protobuf::write(own, *message.mutable_postgres()); },
            [&](const model::RedisPosition& own) { protobuf::write(own, *message.mutable_redis()); },
            [&](const model::MysqlPosition& own) { protobuf::write(own, *message.mutable_mysql()); },
            [&](const model::MariadbPosition& own) { protobuf::write(own, *message.mutable_mariadb()); },
            [&](const model::GaleraPosition& own) { protobuf::write(own, *message.mutable_galera()); }};
        std::visit(field_for, position);
    }

    // The position of a database that only a later version knows becomes one that proves nothing.
    static bool take(Message& message, model::Position& position) {
        if (message.has_postgres())
            return protobuf::take(*message.mutable_postgres(), position.emplace<model::PostgresPosition>());
        if (message.has_redis())
            return protobuf::take(*message.mutable_redis(), position.emplace<model::RedisPosition>());
        if (message.has_mysql())
            return protobuf::take(*message.mutable_mysql(), position.emplace<model::MysqlPosition>());
        if (message.has_galera())
            return protobuf::take(*message.mutable_galera(), position.emplace<model::GaleraPosition>());
        return protobuf::take(*message.mutable_mariadb(), position.emplace<model::MariadbPosition>());
    }
};

LVS_PROTO_FIELDS(engine::AdminOverride, reason, expires, deadline, order, is_limited);
LVS_PROTO_FIELDS(engine::WeightOverride, weight, reason, expires, order);
LVS_PROTO_FIELDS(engine::Overrides, admin, weight, host, returned);
LVS_PROTO_FIELDS(engine::ServiceIdentity, name, keys);
LVS_PROTO_FIELDS(ipvs::ServiceMatch, key, last_port);
LVS_PROTO_FIELDS(engine::KnownService, identity, drain_timeout, is_leaving, ranges);
LVS_PROTO_FIELDS(model::Election, interface, vrid, family);
LVS_PROTO_FIELDS(model::RouterIdentity, name, keys);
LVS_PROTO_FIELDS(engine::Choice, server, host);
LVS_PROTO_FIELDS(engine::Holder, server, position, distinct_predecessor, has_only_inherited);
LVS_PROTO_FIELDS(engine::KnownChoice, service, key, choice, is_healthy, primary, is_in_doubt, holder);
LVS_PROTO_FIELDS(engine::ServerTimer, service, server, is_drain, time);
LVS_PROTO_FIELDS(model::ListedServer, address, priority, weight, host, is_terminating);
LVS_PROTO_FIELDS(director::DepartedServer, service, entry, entry_address, server, deadline);
LVS_PROTO_FIELDS(ipvs::SyncDaemon, interface, id, group);
LVS_PROTO_FIELDS(flows::Target, address, is_udp);
LVS_PROTO_FIELDS(director::Process, pid, started);
LVS_PROTO_FIELDS(director::SavedElectionState, group, default_routes, claim_fails);
LVS_PROTO_FIELDS(director::Handoff, serial, overrides, orders, orders_taken, passed_over, held, has_left, services,
                 routers, choices, owned, timers, departed, sync_daemons, sysctls, proxies, notified, is_forced,
                 filters_clients, proxied, witness_hosts, groups, failed_paths, marks_ports, rivals, answering);

}  // namespace lvs::protobuf

namespace lvs::director {
namespace {

namespace pb = handoff::pb;

constexpr std::string_view kFormat = "lvsd handoff 2\n";
constexpr std::size_t kLengthSize = sizeof(std::uint32_t);

// ---- records ----------------------------------------------------------------------------------------------

// The first byte of a record's content.
enum class RecordType : char { frame = 'F', field = 'H' };

void append_record(std::string& file, RecordType type, std::string_view bytes) {
    const auto record = cluster::with_checksum(std::string(1, std::to_underlying(type)).append(bytes));

    std::vector<std::uint8_t> length;
    WireWriter(length).number(static_cast<std::uint32_t>(record.size()));
    file.append(length.begin(), length.end()).append(record);
}

// Removes the next record from `rest`, and returns its content. Returns nothing if it is damaged or cut.
std::optional<std::string_view> take_record(std::string_view& rest) {
    const std::size_t size = WireReader(cluster::bytes_of(rest)).number<std::uint32_t>();
    rest.remove_prefix(std::min(kLengthSize, rest.size()));

    const auto record = rest.substr(0, size);
    rest.remove_prefix(record.size());
    return record.size() == size ? cluster::without_checksum(record) : std::nullopt;
}

// An encoded message is a sequence of fields, and each of them is a valid message by itself.
std::vector<std::string_view> fields_of(std::string_view message) {
    using google::protobuf::internal::WireFormatLite;
    google::protobuf::io::CodedInputStream input(cluster::bytes_of(message).data(), static_cast<int>(message.size()));

    std::vector<std::string_view> fields;
    for (std::size_t begin = 0; begin < message.size(); begin += fields.back().size()) {
        LVS_ASSERT(WireFormatLite::SkipField(&input, input.ReadTag()));
        fields.push_back(message.substr(begin, static_cast<std::size_t>(input.CurrentPosition()) - begin));
    }
    return fields;
}

// ---- values -----------------------------------------------------------------------------------------------

// The checksum finds accidents. These rules are for a file that somebody has made, such as that of a backup.
bool is_valid(const Handoff& part) {
    const auto names_a_sysctl = [](const auto& sysctl) { return !sysctl.first.contains('/'); };
    const auto has_a_role = [](const auto& daemon) {
        return daemon.first == ipvs::SyncRole::master || daemon.first == ipvs::SyncRole::backup;
    };
    const auto drains_in_time = [](const auto& service) { return service.drain_timeout <= std::chrono::years(1); };

    return std::ranges::all_of(part.sysctls, names_a_sysctl) && std::ranges::all_of(part.sync_daemons, has_a_role) &&
           std::ranges::all_of(part.services, drains_in_time) &&
           (part.orders.empty() || cluster::decode<cluster::SetState>(part.orders));
}

// Returns false, and adds nothing, if the field is invalid.
bool add_field(Handoff& handoff, std::string_view field) {
    const auto alone = protobuf::decode<pb::Handoff, Handoff>(field);
    if (!alone || !is_valid(*alone)) return false;

    pb::Handoff message;
    return message.ParseFromString(std::string(field)) && protobuf::take(message, handoff);
}

// The operator's commands end at a time of the wall clock, and the monotonic clock begins anew with each boot.
void convert_times(Handoff& handoff, std::int64_t writer_offset_ns, std::int64_t reader_offset_ns) {
    static constexpr auto kFarthest = protobuf::Mapping<Time>::kFarthest;
    const auto bounded = [](std::int64_t offset_ns) {
        return std::clamp(Duration(offset_ns), -kFarthest, protobuf::kLongestSpan);
    };
    const auto shift = std::clamp(bounded(writer_offset_ns) - bounded(reader_offset_ns), -kFarthest, kFarthest);
    const auto convert = [shift](std::optional<Time>& time) {
        if (time) *time += shift;
    };

    if (!handoff.orders.empty()) handoff.orders_taken += shift;
    for (auto& [server, overrides] : handoff.overrides) {
        if (overrides.admin) convert(overrides.admin->expires);
        if (overrides.admin) convert(overrides.admin->deadline);
        if (overrides.weight) convert(overrides.weight->expires);
        if (overrides.returned) overrides.returned = Time::min();  // every run of the next lvsd begins after the return
    }
}

void forget_former_boot(Handoff& handoff) {
    handoff.owned.clear();
    handoff.timers.clear();
    handoff.departed.clear();
    handoff.sync_daemons.clear();
    handoff.sysctls.clear();
    handoff.proxies.clear();
    handoff.notified.clear();
}

}  // namespace

void Handoff::forget_commands() {
    overrides.clear();
    orders.clear();
    passed_over.clear();
    held.clear();
    has_left = false;
    is_forced = false;
}

HandoffPrinter::Records HandoffPrinter::records_of(std::string_view message) {
    Records records;
    for (const auto field : fields_of(message)) {
        append_record(records.bytes, RecordType::field, field);
        ++records.count;
    }
    return records;
}

// The records of the operator's commands come first, so a file that is cut short loses them last.
std::string HandoffPrinter::print(Handoff handoff, const Machine& machine) {
    auto services = std::exchange(handoff.services, {});
    auto owned = std::exchange(handoff.owned, {});
    if (services != services_ || owned != owned_) {
        services_ = std::move(services);
        owned_ = std::move(owned);

        pb::Handoff site;
        protobuf::write(services_, *site.mutable_services());
        protobuf::write(owned_, *site.mutable_owned());
        site_ = records_of(site.SerializeAsString());
    }
    const auto rest = records_of(protobuf::encode<pb::Handoff>(handoff));

    pb::Frame frame;
    frame.set_serial(handoff.serial);
    frame.set_boot_id(machine.boot_id);
    frame.set_wall_offset_ns(machine.wall_offset_ns);
    frame.set_records(rest.count + site_.count);

    std::string file(kFormat);
    append_record(file, RecordType::frame, frame.SerializeAsString());
    file.append(rest.bytes).append(site_.bytes);
    append_record(file, RecordType::frame, frame.SerializeAsString());
    return file;
}

std::string print_handoff(const Handoff& handoff, const Machine& machine) {
    return HandoffPrinter().print(handoff, machine);
}

Recovered parse_handoff(std::string_view file, const Machine& machine) {
    Recovered recovered;
    const auto note_damage = [&recovered](std::string damage) {
        if (recovered.damage.empty()) recovered.damage = std::move(damage);
    };
    if (!file.starts_with(kFormat)) note_damage("it is damaged, or has the format of another version");

    pb::Frame frame;
    std::size_t frames = 0;
    std::size_t records = 0;
    for (auto rest = file.substr(std::min(kFormat.size(), file.size())); !rest.empty();) {
        const auto content = take_record(rest).value_or("");
        ++records;

        bool is_read = false;
        if (content.starts_with(std::to_underlying(RecordType::field))) {
            is_read = add_field(recovered.handoff, content.substr(1));
        } else if (content.starts_with(std::to_underlying(RecordType::frame))) {
            is_read = frame.ParseFromString(std::string(content.substr(1)));
            ++frames;
        }
        if (!is_read) note_damage(fmt::format("record {} is damaged", records));
    }
    if (frames != 2 || records - frames != frame.records()) note_damage("it is not complete");

    if (frames != 0) recovered.handoff.serial = frame.serial();
    convert_times(recovered.handoff, frames != 0 ? frame.wall_offset_ns() : machine.wall_offset_ns,
                  machine.wall_offset_ns);
    if (frame.boot_id() != machine.boot_id) forget_former_boot(recovered.handoff);

    recovered.is_stored = recovered.damage.empty();
    return recovered;
}

Recovered recover(const Copies& copies, const Machine& machine) {
    auto out =
        copies.file ? parse_handoff(*copies.file, machine) : Recovered{.handoff = {}, .damage = {}, .is_stored = true};

    if (auto spare = parse_handoff(copies.spare.value_or(""), machine).handoff; spare.serial > out.handoff.serial) {
        out.handoff = std::move(spare);
        out.is_stored = false;
    }

    // This counts only in the warden's copy, even if that is older.
    out.handoff.proxied.clear();
    if (!copies.warden) return out;
    auto wardens = parse_handoff(*copies.warden, machine).handoff;
    out.handoff.proxied = wardens.proxied;

    if (wardens.serial < out.handoff.serial) return out;
    out.is_stored = out.is_stored && wardens.serial == out.handoff.serial;
    out.handoff = std::move(wardens);
    return out;
}

}  // namespace lvs::director
