// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-witness: carries out lvsd's exchanges with etcd (exchange.hpp), without privileges. It decides nothing.
//
//   lvsd-witness --parent PID --user NAME
#include <malloc.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/failover/witness/io/etcd.hpp"

namespace lvs::witness {
namespace {

constexpr int kLink = 3;
constexpr int kAliveMs = 1000;
constexpr Duration kJobTimeout = kTimeout - std::chrono::milliseconds(200);  // so that lvsd learns the reason

void send_report(const wire::Report& report) {
    const auto bytes = wire::WitnessCodec::encode(report);
    if (bytes.size() > wire::kMaxReport)
        return send_report(wire::Failed{std::get<wire::Done>(report).serial,
                                        "the keys in etcd are too large; give each cluster a `prefix` of its own"});
    static_cast<void>(::send(kLink, bytes.data(), bytes.size(), MSG_NOSIGNAL));
}

// Nothing: lvsd has closed the link.
std::optional<wire::Command> receive_command() {
    static std::vector<std::uint8_t> buffer(wire::kMaxCommand);
    pollfd link{kLink, POLLIN, 0};
    while (::poll(&link, 1, kAliveMs) == 0)
        send_report(wire::Alive{});
    auto size = ::recv(kLink, buffer.data(), buffer.size(), 0);
    // If lvsd has left a report unread, this error comes before its last command.
    if (size < 0 && errno == ECONNRESET) size = ::recv(kLink, buffer.data(), buffer.size(), 0);
    if (size <= 0) return std::nullopt;
    auto command = wire::WitnessCodec::decode<wire::Command>({buffer.data(), static_cast<std::size_t>(size)}, "");
    LVS_ASSERT(command.has_value());
    return *std::move(command);
}

void serve(Etcd& etcd) {
    std::optional<LeaseId> last_lease;
    while (const auto command = receive_command()) {
        if (const auto* host = std::get_if<wire::Host>(&*command)) {
            etcd.set_addresses(*host);
        } else if (const auto* revoke = std::get_if<wire::Revoke>(&*command)) {
            static_cast<void>(etcd.run(wire::Revoke{last_lease.value_or(revoke->lease)}, kJobTimeout));
        } else if (const auto* request = std::get_if<Request>(&*command)) {
            if (const auto view = etcd.run(*request, kJobTimeout)) {
                last_lease = view->lease;
                send_report(wire::Done{request->serial, *view});
            } else {
                send_report(wire::Failed{request->serial, wire::printable(view.error())});
            }
        }
    }
}

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to sockets without MSG_NOSIGNAL
    // The C library would open files: that of the time zone for a certificate, and some of /proc for a thread's own heap.
    setenv("TZ", "UTC0", 1);
    tzset();
    mallopt(M_ARENA_MAX, 1);
    send_report(wire::Alive{});
    const auto settings = receive_command();
    if (!settings) return {};
    static Etcd etcd(std::get<model::Witness>(*settings));
    if (auto installed = install_seccomp(Sandbox::link); !installed) return installed;
    serve(etcd);
    return {};
}

}  // namespace
}  // namespace lvs::witness

int main(int argc, char** argv) {
    const auto arguments = lvs::parse_worker_arguments(argc, argv);
    if (!arguments) {
        std::fprintf(stderr, "lvsd-witness is started by lvsd, see lvsd(8)\n");
        return 2;
    }
    const auto served = lvs::witness::confine_and_serve(*arguments);
    if (!served) std::fprintf(stderr, "lvsd-witness: %s\n", lvs::to_string(served.error()).c_str());
    _exit(served ? 0 : 1);  // the threads still run
}
