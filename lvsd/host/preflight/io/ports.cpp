// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/io/ports.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::preflight {
namespace {

// The addresses of listening sockets, by the names that the sockets have in /proc/PID/fd: "socket:[INODE]".
using ListeningSockets = std::map<std::string, Endpoint>;

std::uint32_t hex_value(std::string_view digits) {
    std::uint32_t value = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
    return value;
}

// Parses an address of /proc/net/tcp such as "0100007F:1F90". Each word of 32 bits is in the byte order of the host.
Endpoint parse_socket_address(std::string_view text) {
    constexpr std::size_t kWordDigits = 8;
    const auto address = text.substr(0, text.find(':'));
    const auto port = hex_value(text.substr(address.size() + 1));

    std::vector<std::uint8_t> bytes;
    for (std::size_t at = 0; at < address.size(); at += kWordDigits)
        for (const auto byte : std::bit_cast<std::array<std::uint8_t, 4>>(hex_value(address.substr(at, kWordDigits))))
            bytes.push_back(byte);
    return {IpAddress::from_bytes(bytes), static_cast<std::uint16_t>(port)};
}

ListeningSockets read_listening_sockets() {
    constexpr std::size_t kLocalAddress = 1, kState = 3, kInode = 9;  // columns
    constexpr std::string_view kListening = "0A";

    ListeningSockets sockets;
    for (const auto* path : {"/proc/net/tcp", "/proc/net/tcp6"}) {
        std::ifstream table(path);
        std::string line;
        std::getline(table, line);  // the heading

        // The kernel lists the listening sockets first, and a million connections may follow.
        while (std::getline(table, line)) {
            const auto columns = split_words(line);
            if (columns.size() <= kInode || columns[kState] != kListening) break;
            sockets.emplace(fmt::format("socket:[{}]", columns[kInode]), parse_socket_address(columns[kLocalAddress]));
        }
    }
    return sockets;
}

// A process can end at any time, so an error only ends the list.
std::vector<std::filesystem::path> paths_in(const std::filesystem::path& directory) {
    std::vector<std::filesystem::path> paths;
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error))
        paths.push_back(entry->path());
    return paths;
}

// Returns the programs other than ours that have these sockets, each as in `"nginx" (process 812)`.
std::map<Endpoint, std::string> find_other_programs(const ListeningSockets& sockets) {
    std::map<Endpoint, std::string> programs;
    for (const auto& process : paths_in("/proc")) {
        const auto pid = parse_number(process.filename().string());
        if (!pid) continue;
        auto name = read_file(process / "comm").value_or("");
        if (name.empty() || name.starts_with("lvsd")) continue;
        name.pop_back();  // the end of the line

        for (const auto& descriptor : paths_in(process / "fd")) {
            std::error_code ignored;
            const auto found = sockets.find(std::filesystem::read_symlink(descriptor, ignored));
            // A process chooses its own name, so the name is escaped.
            if (found != sockets.end()) programs.emplace(found->second, fmt::format("{:?} (process {})", name, *pid));
        }
    }
    return programs;
}

// IPVS takes its packets before any socket gets them, so it needs no port.
bool needs_port(const model::VirtualService& service, const Endpoint& address) {
    const auto overlaps = [&address](const Endpoint& own) { return model::overlap(own, address); };
    return service.runs_on(model::Planes::proxy) && std::ranges::any_of(addresses_of(service), overlaps);
}

}  // namespace

std::set<Endpoint> read_listeners() {
    std::set<Endpoint> addresses;
    for (const auto& [name, address] : read_listening_sockets())
        addresses.insert(address);
    return addresses;
}

std::vector<config::Diagnostic> port_warnings(const model::Config& config, const std::string& path) {
    if (!config.uses(model::Planes::proxy)) return {};
    const auto sockets = read_listening_sockets();
    if (sockets.empty()) return {};
    const auto programs = find_other_programs(sockets);

    std::vector<config::Diagnostic> warnings;
    for (const auto& service : config.services)
        for (const auto& [address, program] : programs) {
            if (!needs_port(service, address)) continue;
            warnings.push_back({path, 0, 0,
                                fmt::format("[virtual_service.{}]: {} listens on {}, so lvsd-proxy cannot; stop that "
                                            "program, or choose another port",
                                            service.name, program, to_string(address))});
            break;
        }
    return warnings;
}

}  // namespace lvs::preflight
