// SPDX-License-Identifier: GPL-2.0-or-later
//
// The replication link, and the files that lvsd writes for its cluster.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

constexpr Duration kConnectTimeout = 1s, kSilence = 4s;  // as in lvsd-link

}  // namespace

// ---- connections ------------------------------------------------------------------------------------------

void World::dial(Host& from, const cluster::Dial& dial) {
    const auto to = std::ranges::find_if(hosts, [&dial](const Host& each) {
        return dial.to.address == address_on(each, 0) || dial.to.address == address_on(each, 1);
    });
    const auto secrets = to != hosts.end() && to->daemon ? to->daemon->secrets() : std::vector<std::string>();
    const auto wire = std::make_shared<Wire>();
    wire->ends[0] = {&from, from.starts, dial.connection};
    wires_.push_back(wire);
    if (is_partitioned)
        return at(now + kConnectTimeout, [this, wire] { transmit(wire, 0, cluster::Closed{0, "no answer"}); });
    if (std::ranges::count(secrets, dial.secret) == 0)
        return transmit(
            wire, 0,
            cluster::Closed{0, "refused",
                            secrets.empty() ? cluster::CloseCause::other : cluster::CloseCause::wrong_secret});
    wire->ends[1] = {&*to, to->starts, accepted_ += 2};
    transmit(wire, 0, cluster::Opened{0, address_of(*to), dial.secret});
    transmit(wire, 1, cluster::Opened{0, address_of(from), dial.secret});
}

void World::transmit(const std::shared_ptr<Wire>& wire, std::size_t side, cluster::LinkEvent event) {
    auto& end = wire->ends.at(side);
    std::visit([&end](auto& each) { each.connection = end.connection; }, event);
    end.arriving.push_back(std::move(event));
    at(now + delay(is_slow_link_ ? 200ms : 2ms), [this, wire, side] { deliver(wire, side); });
}

// TCP holds the bytes back during a partition, until its timeout.
void World::deliver(const std::shared_ptr<Wire>& wire, std::size_t side) {
    auto& end = wire->ends.at(side);
    if (end.arriving.empty()) return;
    if (is_partitioned && wire->ends[1].host != nullptr)
        return at(now + 300ms, [this, wire, side] { deliver(wire, side); });
    auto event = std::move(end.arriving.front());
    end.arriving.pop_front();
    if (!end.is_open()) return;
    auto& daemon = *end.host->daemon;
    if (std::holds_alternative<cluster::Closed>(event)) end.start = 0;
    daemon.handle(std::move(event));
}

void World::use_link(Host& host, const cluster::LinkCommand& command) {
    if (const auto* wanted = std::get_if<cluster::Dial>(&command)) return dial(host, *wanted);
    std::erase_if(wires_, [](const auto& wire) { return std::ranges::none_of(wire->ends, &Wire::End::is_open); });
    const auto id = std::visit([](const auto& each) { return each.connection; }, command);
    for (const auto& wire : wires_)
        for (const std::size_t side : {0U, 1U}) {
            auto& end = wire->ends.at(side);
            if (end.host != &host || !end.is_open() || end.connection != id) continue;
            const auto* send = std::get_if<cluster::Send>(&command);
            if (send == nullptr) end.start = 0;
            send != nullptr ? transmit(wire, 1 - side, cluster::Received{0, send->bytes})
                            : transmit(wire, 1 - side, cluster::Closed{0, "closed"});
        }
}

// Messages that are still on their way may be lost. After a power loss only a timeout ends the other side.
void World::cut_wires(Host& host, bool is_silent) {
    for (const auto& wire : wires_)
        for (const std::size_t side : {0U, 1U}) {
            if (wire->ends.at(side).host != &host || std::exchange(wire->ends.at(side).start, 0) == 0) continue;
            auto& unsent = wire->ends.at(1 - side).arriving;
            if (wire->ends.at(1 - side).is_open() && delays_.chance(50))
                std::erase_if(unsent, [](const auto& each) { return std::holds_alternative<cluster::Received>(each); });
            at(now + (is_silent ? kSilence : 1ms), [this, wire, side] {
                transmit(wire, 1 - side, cluster::Closed{0, "reset"});
            });
        }
}

void World::on_partition() {
    partition_changed_ = now;
    at(now + kSilence, [this, since = now] {
        if (!is_partitioned || partition_changed_ != since) return;
        for (const auto& wire : std::exchange(wires_, {}))
            for (auto& end : wire->ends) {
                if (end.is_open()) end.host->daemon->handle(cluster::Closed{end.connection, "timed out"});
                end.start = 0;
            }
    });
}

// ---- the disk ---------------------------------------------------------------------------------------------

cluster::Blob World::add_files(config::Loaded loaded) {
    auto out = cluster::make_blob(fmt::format("files {}", files_.size()));
    files_.emplace(out->hash, std::move(loaded));
    serials_.emplace(out->hash, files_.size());
    return out;
}

director::ConfigLoaded World::load(const Host& host, const cluster::Blob& files) const {
    director::ConfigLoaded out{.loaded = files_.at(files->hash)};
    if (out.loaded.config) out.files.cluster = out.loaded.config->cluster;
    if (out.loaded.config) {
        out.loaded.config = certificates.added_to(*std::move(out.loaded.config));
        out.files.certificates = certificates.files_of(host);
    }
    out.files.key = host.key;
    out.files.bundle = files;
    out.files.texts = {files->hash};
    return out;
}

void Daemon::carry_out(const director::ReadConfig& read, const director::Files&) {
    after(world_.delay(30ms), [this, read] {
        const auto files = read.files                 ? read.files
                           : read.path == "lvsd.toml" ? host_.files
                                                      : world_.other_files.at(read.path);
        auto out = world_.load(host_, files);
        out.disk.differs = files->hash != host_.files->hash;
        if (read.known && out.disk.differs && std::ranges::count(*read.known, host_.files->hash) == 0)
            out.disk.edited = {"lvsd.toml"};
        if (read.known && out.disk.differs && host_.disk == Host::Disk::full) out.disk.error = "write: no space";
        handle(std::move(out));
    });
}

void Daemon::carry_out(director::WriteFiles& write) {
    after(world_.delay(host_.disk == Host::Disk::slow ? 6s : 20ms), [this, write] {
        if (host_.disk == Host::Disk::full) return handle(director::FilesWritten{"write: no space"});
        if (write.files) world_.check_written(host_, write.files);
        director::FilesWritten done;
        if (write.files && write.files->hash != host_.files->hash &&
            std::ranges::count(write.known, host_.files->hash) == 0)
            done.notes = {"lvsd.toml was replaced"};
        write.files ? void(host_.files = write.files) : void(host_.key = write.key);
        world_.say(&host_, "wrote " + (write.files ? write.files->text : "the key"));
        after(world_.delay(5ms), [this, done] { handle(done); });
    });
}

// The file may have changed since the reload has read it.
void Daemon::watch_certificates(const director::Files&) {
    after(1s, [this] { world_.certificates.read_files(host_); });
}

cluster::Store Daemon::read_store() const {
    const auto& files = host_.spare_store ? host_.spare_store : host_.store;
    if (!files) return {};

    const auto read_blob = [&files](std::uint64_t hash) { return files->blobs.at(hash)->text; };
    return cluster::parse_store(files->index, read_blob, world_.now, machine().wall_offset_ns).value();
}

// While a write runs, only the newest one waits.
void Daemon::write_store(const director::Versioned<cluster::Store>& store) {
    if (world_.is_replicated) world_.check_history(host_, store.value);
    if (is_storing_) return;
    is_storing_ = true;
    after(world_.delay(host_.disk == Host::Disk::slow ? 6s : 20ms),
          [this, files = cluster::print_store(store.value, machine().wall_offset_ns), number = store.generation] {
              const bool is_full = host_.disk == Host::Disk::full;
              if (!is_full) host_.store = files;
              host_.spare_store = is_full && desired().allows_spare() ? std::optional(files) : std::nullopt;

              is_storing_ = false;
              handle(director::ClusterStored{number, is_full ? "no space" : ""});
              if (desired().store.generation != number) write_store(desired().store);
          });
}

std::vector<std::string> Daemon::secrets() const {
    return desired().is_running() ? desired().cluster.value.link.secrets : std::vector<std::string>();
}

}  // namespace lvs::sim
