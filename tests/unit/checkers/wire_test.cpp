// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/wire.hpp"

#include <gtest/gtest.h>

namespace lvs::checkers {
namespace {

using namespace std::chrono_literals;

CheckSpec full_spec() {
    return {{.kind = "http",
             .interval = 3s,
             .timeout = 700ms,
             .rise = 4,
             .fall = 5,
             .fast_interval = 500ms,
             .jitter = 10ms,
             .start = Health::up,
             .source = IpAddress::parse("2001:db8::2"),
             .interface = "eth0",
             .fwmark = Fwmark::of(0xdeadbeef),
             .params = {{"address", *IpAddress::parse("192.0.2.1")},
                        {"bool", true},
                        {"duration", Duration(5s)},
                        {"endpoint", *parse_endpoint("192.0.2.1:1")},
                        {"list", std::vector<std::string>{"a", ""}},
                        {"number", std::int64_t{-5}},
                        {"prefix", *parse_prefix("192.0.2.1/24")},
                        {"prefixes", std::vector<Prefix>{*parse_prefix("2001:db8::/32")}},
                        {"ranges", std::vector<StatusRange>{{200, 299}, {404, 404}}},
                        {"file", FileText{"/etc/ca.pem", std::make_shared<const std::string>("PEM")}},
                        {"text", std::string("a\0b", 3)}}},
            CheckId{7},
            *parse_endpoint("[2001:db8::1]:8080"),
            75,
            Advice::maint,
            IpAddress::parse("2001:db8::3")};
}

Transition some_transition() {
    return {.id = CheckId{9},
            .state = Health::down,
            .weight_percent = 75,
            .advice = Advice::drain,
            .latency = 3ms,
            .at = Time(5s),
            .reason = "connect refused"};
}

Status some_status() {
    return {.id = CheckId{3},
            .state = Health::up,
            .outcome = Outcome::failed,
            .against = 2,
            .weight_percent = std::nullopt,
            .advice = Advice::maint,
            .certificate_days = -3,
            .latency = 1us,
            .lag = 2us,
            .at = Time(6s),
            .runs = 10,
            .failures = 4,
            .reason = "got 503"};
}

std::vector<wire::FromWorker> from_worker_messages() {
    return {wire::Changes{{some_transition(), some_transition()}}, wire::Statuses{{some_status()}},
            wire::Heartbeat{.at = Time(9s),
                            .lag_p50 = 1us,
                            .lag_p99 = 2us,
                            .lag_max = 3us,
                            .started = 4,
                            .unchecked = 5,
                            .configured = 6,
                            .running = 7,
                            .lag_counts = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}},
            wire::Ask{{CheckId{1}, CheckId{9}}}};
}

wire::Put put_of(const std::vector<CheckSpec>& checks) {
    wire::Put put;
    for (const auto& check : checks)
        EXPECT_TRUE(put.add(check));
    return put;
}

std::vector<wire::ToWorker> to_worker_messages() {
    return {put_of({full_spec(), CheckSpec{{.kind = "tcp"}}}),
            wire::Drop{{CheckId{1}, CheckId{2}}},
            wire::RunNow{{CheckId{3}}},
            wire::Sockets{{{CheckId{1}, 0}, {CheckId{2}, EMFILE}}},
            wire::CommandDone{CheckId{1}, {runner::CommandEnd::How::exited, 1, 3ms, "out", "err"}},
            wire::FileHolds{CheckId{1}, {ENOENT, ""}}};
}

TEST(Wire, EveryMessageArrivesAsItWasSent) {
    for (const auto& message : to_worker_messages()) {
        auto read = wire::Protocol::decode_command(wire::Protocol::encode(message));
        ASSERT_TRUE(read);
        if (auto* put = std::get_if<wire::Put>(&*read)) put->link_files();
        EXPECT_EQ(*read, message);
    }
    for (const auto& message : from_worker_messages()) {
        const auto read = wire::Protocol::decode_report(wire::Protocol::encode(message));
        ASSERT_TRUE(read);
        EXPECT_EQ(*read, message);
    }
}

TEST(Wire, RefusesEveryCutMessage) {
    for (const auto& message : to_worker_messages()) {
        const auto bytes = wire::Protocol::encode(message);
        for (std::size_t size = 0; size < bytes.size(); ++size) {
            const auto read = wire::Protocol::decode_command({bytes.data(), size});
            EXPECT_FALSE(read);
        }
    }
    for (const auto& message : from_worker_messages()) {
        const auto bytes = wire::Protocol::encode(message);
        for (std::size_t size = 0; size < bytes.size(); ++size) {
            const auto read = wire::Protocol::decode_report({bytes.data(), size});
            EXPECT_FALSE(read);
        }
    }
}

TEST(Wire, RefusesTrailingBytesAndUnknownTypes) {
    for (const auto& message : from_worker_messages()) {
        auto bytes = wire::Protocol::encode(message);
        bytes.push_back(0);
        EXPECT_FALSE(wire::Protocol::decode_report(bytes));
    }
    EXPECT_FALSE(wire::Protocol::decode_report({}));
    EXPECT_FALSE(wire::Protocol::decode_command({}));
    EXPECT_FALSE(wire::Protocol::decode_report(Datagram{99}));
    EXPECT_FALSE(wire::Protocol::decode_report(wire::Protocol::encode(to_worker_messages()[0])));
    EXPECT_FALSE(wire::Protocol::decode_command(wire::Protocol::encode(from_worker_messages()[0])));
}

TEST(Wire, RefusesWhatAWorkerMayNotSay) {
    const auto refused = [](auto change) {
        auto transition = some_transition();
        change(transition);
        return !wire::Protocol::decode_report(wire::Protocol::encode(wire::FromWorker{wire::Changes{{transition}}}))
                    .has_value();
    };
    EXPECT_FALSE(refused([](Transition&) {}));
    EXPECT_TRUE(refused([](Transition& t) { t.reason = "two\nlines"; }));
    EXPECT_TRUE(refused([](Transition& t) { t.reason = "\xff"; }));
    EXPECT_TRUE(refused([](Transition& t) { t.reason.assign(kMaxReason + 1, 'x'); }));
    EXPECT_FALSE(refused([](Transition& t) { t.reason.assign(kMaxReason, 'x'); }));
    EXPECT_TRUE(refused([](Transition& t) { t.id = CheckId{wire::kMaxChecks}; }));
    EXPECT_TRUE(refused([](Transition& t) { t.latency = -1ns; }));
    EXPECT_TRUE(refused([](Transition& t) { t.at = Time(Duration::max()); }));
    EXPECT_TRUE(refused([](Transition& t) { t.state = static_cast<Health>(3); }));
}

TEST(Wire, RefusesAKindOrAnInterfaceThatIsTooLong) {
    const auto arrives = [](std::size_t kind, std::size_t interface) {
        auto spec = full_spec();
        spec.kind.assign(kind, 'x');
        spec.interface.assign(interface, 'x');
        return wire::Protocol::decode_command(wire::Protocol::encode(wire::ToWorker{wire::Put{{spec}}})).has_value();
    };
    EXPECT_TRUE(arrives(32, 15));
    EXPECT_FALSE(arrives(33, 15));
    EXPECT_FALSE(arrives(32, 16));
}

TEST(Wire, TheLargestReportsFit) {
    auto status = some_status();
    status.weight_percent = 1;
    status.reason.assign(kMaxReason, 'x');
    status.position = model::MariadbPosition{.logged = {}, .applied = model::GtidSet(model::kMaxGtidRanges)};
    auto transition = some_transition();
    transition.reason = status.reason;
    transition.position = status.position;

    EXPECT_LE(wire::Protocol::encode(wire::Statuses{std::vector(wire::kMaxReported, status)}).size(),
              framing::kMaxReport);
    EXPECT_LE(wire::Protocol::encode(wire::Changes{std::vector(wire::kMaxReported, transition)}).size(),
              framing::kMaxReport);
}

TEST(Wire, ChecksShareTheTextOfAFile) {
    const auto with_ca = [](char letter) {
        CheckSpec spec{{.kind = "tls"}};
        spec.params["ca"] = FileText{"/etc/ca.pem", std::make_shared<const std::string>(200'000, letter)};
        return spec;
    };

    auto put = put_of({with_ca('a'), with_ca('a')});
    EXPECT_LT(wire::Protocol::encode(put).size(), 201'000U);
    EXPECT_FALSE(put.add(with_ca('b')));
    EXPECT_EQ(put.checks.size(), 2U);
}

TEST(Wire, ASpecHasALimitedSize) {
    CheckSpec spec{{.kind = "tcp"}};
    spec.params["a"] = std::string(32768, 'x');
    EXPECT_TRUE(wire::is_encodable(spec));
    spec.params["b"] = std::string(32768, 'x');
    EXPECT_FALSE(wire::is_encodable(spec));
    spec.params["b"] = std::vector<std::string>(65);
    EXPECT_FALSE(wire::is_encodable(spec));
}

TEST(Identity, LeavesOutTheNameAndTheStartState) {
    const auto spec = full_spec();
    auto other = spec;
    other.id = CheckId{1};
    other.start = Health::down;
    other.initial_weight_percent = 5;
    other.initial_advice = Advice::none;
    EXPECT_TRUE(same_check(spec, other));
    EXPECT_EQ(identity(spec), identity(other));
    other.timeout += 1ms;
    EXPECT_FALSE(same_check(spec, other));
    EXPECT_NE(identity(spec), identity(other));
    other = spec;
    other.params["text"] = std::string("else");
    EXPECT_FALSE(same_check(spec, other));
    EXPECT_NE(identity(spec), identity(other));
}

TEST(Identity, IsTheSameInEveryBuild) {
    const CheckSpec spec{{.kind = "tcp"}, CheckId{}, *parse_endpoint("192.0.2.1:80")};
    EXPECT_EQ(identity(spec), 13044907370816206844U);  // phases, and so the times of checks, hang on it
    auto full = full_spec();
    full.params = {{"path", std::string("/")}};
    EXPECT_EQ(identity(full), 12596233030921556108U);  // an upgrade finds the results of checks by it
}

}  // namespace
}  // namespace lvs::checkers
