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

#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/failover/witness/io/etcd.hpp"

namespace lvs::witness {
namespace {

constexpr Duration kJobTimeout = kTimeout - std::chrono::milliseconds(200);  // so that lvsd learns the reason

bool fits(const wire::Done& done) {
    return wire::Protocol::encode(wire::Report(done)).size() <= framing::kMaxReport;
}

wire::Report report_on(const Request& request, const OrReason<View>& view) {
    if (!view) return wire::Failed{request.serial, wire::printable(view.error())};

    // The addresses matter more than the election states of the others.
    wire::Done done{request.serial, *view};
    for (auto& record : done.view.records)
        if (record.id != request.own && !fits(done)) record.election_states.clear();

    if (fits(done)) return done;
    return wire::Failed{request.serial, "the keys in etcd are too large; give each cluster a `prefix` of its own"};
}

void serve(DaemonLink<wire::Protocol>& link, Etcd& etcd) {
    while (const auto received = link.receive_waiting()) {
        const auto* command = &received->command;
        if (const auto* host = std::get_if<wire::Host>(command)) {
            etcd.set_addresses(*host);
        } else if (const auto* leave = std::get_if<wire::Leave>(command)) {
            static_cast<void>(etcd.run(*leave, kJobTimeout));
        } else if (const auto* request = std::get_if<Request>(command)) {
            link.send_waiting(report_on(*request, etcd.run(*request, kJobTimeout)));
        }
    }
}

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    mallopt(M_ARENA_MAX, 1);  // the C library would open files of /proc for a thread's own heap

    DaemonLink<wire::Protocol> link;
    link.send_hello();
    const auto received = link.receive_waiting();
    if (!received) return {};

    const auto& settings = std::get<model::Witness>(received->command);
    if (!settings.ca.text) tls::read_system_authorities();
    static Etcd etcd(settings);

    if (auto installed = install_seccomp(Sandbox::link); !installed) return installed;
    serve(link, etcd);
    return {};
}

}  // namespace
}  // namespace lvs::witness

int main(int argc, char** argv) {
    lvs::worker_main("lvsd-witness", argc, argv, lvs::witness::confine_and_serve);
}
