// SPDX-License-Identifier: GPL-2.0-or-later
//
// Workers with default settings under overload, in virtual time. A server works on a request even if its client has left.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <random>

#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy::overload_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t kLimit = 4;
constexpr Duration kWork = 100ms, kTick = 5ms, kPatient = 1min;  // the work varies by 20 ms
constexpr int kCapacity = 40;                                    // requests a second

enum class Protocol : std::uint8_t { http1, http2, tcp };
enum Target : std::uint8_t { kBusy, kNeighbour, kSameServer };  // services

class Site {
public:
    struct Call {
        Target target;
        Duration began;
        Rig* worker;
        Rig::Peer* client;
        std::uint8_t stream;
        bool is_open = true;
        std::optional<Duration> served{};
    };

    Site(Protocol protocol, std::uint32_t workers) : protocol_(protocol), workers_(workers) {
        auto& memory = *workers_.front().rig.memory;
        memory.used_rows = workers;
        memory.slots[1].deadline = memory.slots[2].deadline = Time::max();
        for (std::size_t row = 0; row < workers; ++row) {
            auto& worker = workers_[row];
            worker.rig.balancer = Balancer(memory, row, 10'000);
            worker.rig.balancer.set_time(worker.rig.now);
            worker.services = {service_with(1), service_with(2), service_with(1)};
        }
    }

    void ask(Target target, Duration patience) {
        auto& worker = workers_[random_() % workers_.size()];
        auto& [client, stream] = worker.clients[target];
        const auto path = fmt::format("/{:05}", calls.size());
        worker.rig.service = worker.services[target];
        stream = static_cast<std::uint8_t>(stream + 2);
        if (protocol_ != Protocol::http2) {
            client = &worker.rig.connect();
            const auto request = "GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n";
            worker.rig.balancer.on_received(*client->connection, request);
            worker.rig.run();
        } else {
            if (client == nullptr || stream > 100) {
                client = &worker.rig.connect();
                stream = 1;
                worker.rig.send(*client, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, ""));
            }
            worker.rig.send(*client, frame(1, 5, stream, "\x82\x86\x01\x01x\x04\x06" + path));
        }
        deadlines_.emplace(now + patience, calls.size());
        calls.push_back({target, now, &worker.rig, client, stream});
    }

    // For one tick: requests arrive at random, `rate` in a second.
    void offer(Target target, int rate, Duration patience) {
        if (static_cast<int>(random_() % (1s / kTick)) < rate) ask(target, patience);
    }

    void tick() {
        now += kTick;
        for (auto& worker : workers_)
            worker.rig.balancer.set_time(worker.rig.now += kTick);
        while (!deadlines_.empty() && deadlines_.begin()->first <= now)
            give_up(calls[deadlines_.extract(deadlines_.begin()).mapped()]);
        while (!jobs_.empty() && jobs_.begin()->first <= now)
            respond(jobs_.extract(jobs_.begin()).mapped());
        for (auto& worker : workers_) {
            worker.rig.balancer.serve_queue();
            if (now % 1s == 0s) worker.rig.balancer.on_second();
            worker.rig.run();
            for (auto* server : std::exchange(worker.rig.servers, {}))
                if (server->connection != nullptr) begin_job(*server);
        }
    }

    Duration now{};
    std::vector<Call> calls;
    std::vector<std::size_t> order;  // the calls as they have reached a server

private:
    struct Process {
        Rig rig{config_with(Mode::http, {})};
        std::array<std::shared_ptr<ServiceState>, 3> services;
        std::array<std::pair<Rig::Peer*, std::uint8_t>, 3> clients{};  // the latest connection and its latest stream
    };
    struct Job {
        Rig::Peer* server;
        std::size_t call;
    };

    static std::string frame(char type, char flags, std::uint8_t stream, const std::string& payload) {
        return std::string{0, 0, static_cast<char>(payload.size()), type, flags, 0, 0, 0, static_cast<char>(stream)} +
               payload;
    }

    std::shared_ptr<ServiceState> service_with(std::uint16_t slot) const {
        auto out = std::make_shared<ServiceState>();
        const Member server{{IpAddress::from_v4(0x0a000001), slot}, 1, kLimit, {slot}};
        out->addresses = {Rig::kListener};
        out->config = std::make_shared<ServiceConfig>(
            config_with(protocol_ == Protocol::tcp ? Mode::tcp : Mode::http, {{.servers = {server}}}));
        return out;
    }

    void give_up(Call& call) {
        if (!std::exchange(call.is_open, false) || call.client->connection == nullptr) return;
        if (protocol_ == Protocol::http2)
            call.worker->send(*call.client, frame(3, 0, call.stream, {0, 0, 0, 8}));
        else
            call.worker->close(*call.client);
    }

    void begin_job(Rig::Peer& server) {
        auto& threads = busy_until_[static_cast<ServerConnection*>(server.connection)->address.port];
        auto& end = *std::ranges::min_element(threads);
        end = std::max(end, now) + kWork + kTick * (static_cast<int>(random_() % 9) - 4);
        order.push_back(std::stoul(server.received.substr(5, 5)));
        jobs_.emplace(end, Job{&server, order.back()});
    }

    void respond(const Job& job) {
        auto& call = calls[job.call];
        const auto body = fmt::format("<{:05}>", job.call);
        call.worker->send(*job.server, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 7\r\n\r\n" + body);
        if (job.server->connection != nullptr) call.worker->close(*job.server);
        if (call.is_open && call.client->received.contains(body)) call.served = now;
        if (protocol_ != Protocol::http2) give_up(call);
        call.is_open = false;
    }

    Protocol protocol_;
    std::deque<Process> workers_;
    std::mt19937 random_{1};
    std::multimap<Duration, std::size_t> deadlines_;
    std::multimap<Duration, Job> jobs_;
    std::map<int, std::array<Duration, kLimit>> busy_until_;  // by port
};

struct Case {
    const char* name;
    Protocol protocol;
    std::uint32_t workers;
    Duration patience;
    int rate = 3 * kCapacity;
    friend void PrintTo(const Case& each, std::ostream* out) { *out << each.name; }
};

class Peak : public testing::TestWithParam<Case> {};

TEST_P(Peak, DeliversTheCapacityEndsSoonAndSparesTheNeighbour) {
    constexpr Duration kPeak = 20s;
    const auto& given = GetParam();
    Site site(given.protocol, given.workers);
    for (; site.now < kPeak + 7s; site.tick()) {
        if (site.now >= kPeak + 6s) continue;
        site.offer(kBusy, site.now < kPeak ? given.rate : kCapacity / 2, given.patience);
        for (std::uint32_t i = 0; i < 2 * kLimit && site.now % 2s == 0s; ++i)
            site.ask(kNeighbour, given.patience);
    }
    int delivered = 0;
    for (const auto& call : site.calls) {
        if (call.target == kBusy && call.served && *call.served <= kPeak) ++delivered;
        if (call.target == kBusy && call.began < kPeak + 2s) continue;
        ASSERT_TRUE(call.served) << "at " << call.began / 1ms << " ms";
        ASSERT_LE((*call.served - call.began) / 1ms, 500) << "at " << call.began / 1ms << " ms";
    }
    RecordProperty("delivered", delivered);
    EXPECT_GE(delivered, kCapacity * (kPeak / 1s) * 9 / 10);
}

INSTANTIATE_TEST_SUITE_P(Overload, Peak,
                         testing::Values(Case{"Patient", Protocol::http1, 1, kPatient},
                                         Case{"Impatient", Protocol::http1, 1, 3s},
                                         Case{"FourWorkers", Protocol::http1, 4, 1s},
                                         Case{"Mild", Protocol::http1, 2, 1s, 3 * kCapacity / 2},
                                         Case{"Http2", Protocol::http2, 2, 3s}, Case{"Tcp", Protocol::tcp, 2, 3s},
                                         Case{"PatientTcp", Protocol::tcp, 3, kPatient}),
                         testing::PrintToStringParamName());

TEST(Overload, ABurstStaysInOrderAndLosesNothingAlthoughSomeClientsLeave) {
    Site site(Protocol::http1, 1);
    const auto leaves = [](std::size_t call) { return call % 30 == 29; };
    for (; site.now < 5s; site.tick())
        if (site.calls.size() < 4 * kCapacity) site.ask(kBusy, leaves(site.calls.size()) ? 300ms : kPatient);
    EXPECT_TRUE(std::ranges::is_sorted(site.order));
    for (std::size_t i = 0; i < site.calls.size(); ++i)
        EXPECT_NE(site.calls[i].served.has_value(), leaves(i)) << i;
}

// Each client asks again when it has a response or an error, and so waits for about 3 s.
TEST(Overload, AFixedNumberOfClientsLosesNothingBeforeAPeakAndAgainAfterIt) {
    Site site(Protocol::http1, 2);
    std::vector<std::size_t> latest;
    while (latest.size() < 3 * kCapacity) {
        latest.push_back(site.calls.size());
        site.ask(kBusy, kPatient);
    }
    std::vector<Duration> failures;
    for (; site.now < 45s; site.tick()) {
        if (site.now > 10s && site.now < 11s) site.offer(kBusy, 3 * kCapacity, 1s);
        for (auto& number : latest) {
            if (site.calls[number].client->received.empty()) continue;
            if (!site.calls[number].served) failures.push_back(site.now);
            number = site.calls.size();
            site.ask(kBusy, kPatient);
        }
    }
    ASSERT_FALSE(failures.empty()) << "the peak has changed the order";
    EXPECT_GE(failures.front() / 1s, 11);
    EXPECT_LT(failures.back() / 1s, 36);
}

TEST(Overload, AQuietServiceGetsItsShareOfTheSameServer) {
    Site site(Protocol::http1, 2);
    for (; site.now < 10s; site.tick()) {
        site.offer(kBusy, 3 * kCapacity, 1s);
        if (site.now > 3s && site.now < 9s) site.offer(kSameServer, kCapacity / 8, 1s);
    }
    for (const auto& call : site.calls)
        EXPECT_TRUE(call.target == kBusy || call.served);
}

}  // namespace
}  // namespace lvs::proxy::overload_test
