// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parsers of lvsd/cluster/replication. The input is in turn a message of a member, whose items a director then uses, a datagram of
// lvsd-link, a journal, a bundle, and the index of the store.
#include "lvsd/balancing/lists/added_servers.hpp"
#include "lvsd/balancing/servers/server_orders.hpp"
#include "lvsd/cluster/replication/branches.hpp"
#include "lvsd/cluster/replication/io/link_wire.hpp"
#include "lvsd/cluster/replication/store.hpp"

namespace {

using namespace lvs;
using namespace lvs::cluster;

constexpr Time kNow(std::chrono::hours(1));

void receive(const std::string& bytes) {
    Replica replica(1, "seed");
    replica.configure(kNow, {.name = "a", .key = "key", .port = 8849});
    replica.update(kNow);
    replica.on_event(kNow, Opened{2, {}, secret_of("key")});
    replica.on_event(kNow, Received{2, encode(Message(Hello{2, 7, "b", {}}))});
    replica.on_event(kNow, Received{2, bytes});
    replica.update(kNow);
    History history;
    history.record(kNow, {.id = 1}, make_blob("files"));
    Branches(kNow, replica, history).update(kNow);
    engine::Engine engine;
    engine::Changes changes;
    model::Config config;
    config.services.emplace_back().name = "web";
    set_addresses(config.services.back(), {*parse_endpoint("192.0.2.10:80")});
    (void)director::added_lists(config, replica.overrides().all<director::AddedServer>());
    engine.configure(kNow, std::move(config), changes);
    (void)director::ServerOrders(replica, engine, changes).update(kNow);
    (void)replica.members();
    for (const auto& command : replica.flush(kNow))
        if (const auto* send = std::get_if<Send>(&command)) LVS_ASSERT(decode<Message>(send->bytes));
    const auto files = print_store({kNow, replica.shared().state(kNow), history.entries(), history.disk()}, 0);
    LVS_ASSERT(parse_store(
        files.index, [&files](std::uint64_t hash) { return files.blobs.at(hash)->text; }, kNow, 0));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string bytes(reinterpret_cast<const char*>(data), size);
    receive(bytes);
    (void)wire::Protocol::decode_report({data, size});
    (void)decode<Journal>(bytes);
    (void)decode<Bundle>(bytes);
    (void)parse_store(
        std::string(kIndexFormat) + with_checksum(bytes), [](std::uint64_t) { return std::string("x"); }, kNow, 0);
    return 0;
}
