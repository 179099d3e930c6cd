// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/port_sets.hpp"

#include <algorithm>

#include "lvsd/base/hash.hpp"

namespace lvs::director {
namespace {

// The marks differ only in their low bits, so none has the bits 0x4000 and 0x8000 of kube-proxy.
constexpr std::uint32_t kPreferredMarks = 4096;

constexpr std::uint16_t kFtpPort = 21;

// A persistence engine finds its key only in the datagrams of its own protocol. Port 0 has no entry to share.
bool may_share_sessions(const model::VirtualService& service) {
    return service.runs_on(model::Planes::ipvs) && service.persistence && service.persistence_engine.empty() &&
           !service.ports.empty() && std::ranges::none_of(service.ports, &model::VirtualPorts::is_all_ports);
}

// With a mark and `persistence`, IPVS never changes the port of a packet.
bool servers_use_virtual_ports(const model::VirtualService& service) {
    const auto uses_them = [&service](const model::RealServer& server) {
        return server.follows_port || !service.has_port_besides(server.address.port);
    };
    return std::ranges::all_of(service.servers, uses_them) &&
           (!service.sorry_server || uses_them(*service.sorry_server));
}

// Returns why the listed ports of the service cannot share a mark, or an empty text.
std::string_view why_no_mark(const model::VirtualService& service) {
    if (service.port_set.lacks_marks)
        return "each port has sessions of its own, because nft is missing; install nftables";
    if (!servers_use_virtual_ports(service))
        return "each port has sessions of its own, because a server has a port of its own; load the module of this "
               "lvsd";

    // The entry of port 21 also takes the transfers of FTP, and these would have no mark.
    const auto is_ftp = [](const model::VirtualPorts& each) {
        return each.protocol == model::Protocol::tcp && each.first.port == kFtpPort;
    };
    if (std::ranges::any_of(service.ports, is_ftp))
        return "each port has sessions of its own, because of FTP; add the range of its passive ports to `addresses`";
    return {};
}

}  // namespace

bool is_port_set(const model::VirtualService& service) {
    const bool may_send_first = count_ports(service) > 1 || service.has(model::Protocol::udp);
    return service.runs_on(model::Planes::ipvs) && (may_send_first || service.group.persistence);
}

std::string_view PortSets::resolve(model::VirtualService& service) const {
    if (!is_port_set(service)) return {};

    const auto sessions_at = session_ports(service);
    if (is_in_module_) {
        service.port_set = {.is_in_module = true, .session_ports = sessions_at};
        return {};
    }

    service.port_set.lacks_marks = !has_nftables_;
    const auto entries = entries_of(service);
    const bool has_range = std::ranges::any_of(entries, &model::VirtualPorts::is_range);
    const bool shares = !sessions_at.empty() && entries.size() > sessions_at.size();
    if (has_range) {
        service.port_set.mark = free_mark(service);
    } else if (shares) {
        if (const auto limit = why_no_mark(service); !limit.empty()) return limit;
        service.port_set.mark = free_mark(service);

        // The mark's entry then has port 0 for each server, and keeps its connections if the service gets another port.
        for (auto& server : service.servers)
            server.follows_port = true;
    }

    const auto is_own = [&service](const model::VirtualPorts& each) {
        return std::ranges::count(service.ports, each) != 0;
    };
    if (std::ranges::all_of(sessions_at, is_own)) return {};
    return "the users of its group share no sessions; list their ports in one service, or load the module of this lvsd";
}

std::vector<model::VirtualPorts> PortSets::session_ports(const model::VirtualService& service) const {
    if (!may_share_sessions(service)) return {};

    const auto owner_for = [&](Family family) -> const model::VirtualService& {
        if (!service.group.persistence) return service;
        const auto first = std::ranges::find_if(config_.services, [&](const model::VirtualService& other) {
            return other.group.name == service.group.name && other.has(family) && may_share_sessions(other);
        });
        return first != config_.services.end() ? *first : service;
    };

    std::vector<model::VirtualPorts> ports;
    for (const auto family : model::kBothFamilies)
        if (service.has(family)) ports.push_back(*owner_for(family).first_ports(family));
    return ports;
}

// The mark follows from the first port, so that it outlasts reloads, and all directors choose the same one.
std::optional<Fwmark> PortSets::free_mark(const model::VirtualService& service) const {
    std::set<std::int64_t> taken;
    for (const auto& other : config_.services)
        if (const auto mark = other.fwmark ? other.fwmark : other.port_set.mark; mark && other.name != service.name)
            taken.insert(mark->value());

    const auto hash = mixed(hash_of(ipvs::to_string(ipvs::key_of(service.ports.front()))));
    auto mark = std::int64_t{config_.global.check_mark} + model::kCheckMarks;
    mark += static_cast<std::int64_t>(hash % kPreferredMarks);
    while (taken.contains(mark))
        ++mark;
    return Fwmark::make(mark);
}

ipvs::PortMarks port_marks_of(const model::Config& config, const PortsByService& scattered) {
    ipvs::PortMarks marks{.check_mark = config.global.check_mark};
    for (const auto& service : config.services) {
        if (service.fwmark) marks.service_marks.insert(service.fwmark->value());
        if (!service.port_set.mark) continue;

        const auto unmarked = scattered.find(service.name);
        for (const auto& entry : entries_of(service)) {
            const ipvs::FwmarkKey mark{entry.first.address.family(), service.port_set.mark->value()};
            const bool is_scattered = unmarked != scattered.end() && unmarked->second.contains(entry.first.port);
            if (entry.is_range() || (may_share_sessions(service) && !is_scattered))
                marks.sets[mark].push_back({ipvs::key_of(entry), entry.last_port});
        }
    }
    return marks.sets.empty() ? ipvs::PortMarks() : marks;
}

}  // namespace lvs::director
