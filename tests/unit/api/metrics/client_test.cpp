// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-metrics, against scripts that play a worker in an attacker's hands.
#include "lvsd/api/metrics/io/client.hpp"

#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "lvsd/api/metrics/io/listen_socket.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"
#include "tests/unit/patience.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::metrics {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

class MetricsClientTest : public testing::Test {
protected:
    MetricsClientTest() {
        fs::create_directories(folder_);
        settings_.listen = socket_;
    }
    ~MetricsClientTest() override { fs::remove_all(folder_); }

    // Returns the statement of Python that sends this message.
    static std::string send(const wire::FromWorker& message) { return write(wire::Protocol::encode(message)); }
    static std::string write(const Datagram& datagram) { return fmt::format("os.write(3, bytes({}))", datagram); }

    // Starts a worker that greets, takes its settings, and then runs `script`.
    void start(const std::string& script) {
        client_.stop();
        failure_.clear();
        std::ofstream(program_) << "#!/usr/bin/python3\nimport os, signal\n"
                                << "def read(): return os.read(3, 1 << 17)\n"
                                << write(framing::hello(wire::Protocol::version())) << "\nread()\n"
                                << script << "\nsignal.pause()\n";
        fs::permissions(program_, fs::perms::owner_all);
        client_.configure(settings_);
    }

    void run_until(const std::function<bool()>& condition) {
        const auto end = monotonic_now() + kPatience;
        while (!condition() && monotonic_now() < end)
            loop_.run_one_for(10ms);
        EXPECT_TRUE(condition()) << failure_;
    }

    [[nodiscard]] status::Problems problems() const {
        status::Problems found;
        client_.add_problems(found);
        return found;
    }

    Client::Callbacks callbacks() {
        const auto read_page = [](const PageQuery&) {
            ADD_FAILURE() << "the page is off";
            return std::string();
        };
        return {.scrape = [this](Format format) { return Exposition(snapshot_, {}, format); },
                .read_page = read_page,
                .on_failure = [this](const std::string& reason) { failure_ = reason; },
                .on_recovery = [] {}};
    }

    fs::path folder_ = fs::temp_directory_path() / ("lvsd-metrics-" + std::to_string(getpid()));
    std::string program_ = folder_ / "worker";
    std::string socket_ = folder_ / "m.sock";
    std::shared_ptr<const status::Snapshot> snapshot_ =
        std::make_shared<const status::Snapshot>(status::large_sample(50, 5));
    model::Metrics settings_;
    std::string failure_;
    asio::io_context loop_{1};
    Client client_{loop_, program_, callbacks()};
};

TEST_F(MetricsClientTest, AFloodGetsOnlyItsShareOfTheLoop) {
    for (const auto& step : {write(framing::heartbeat()), send(Format::text) + "; read()"}) {
        start("while True: " + step);
        const auto began = monotonic_now();
        const auto before = thread_cpu_time();
        loop_.run_for(1500ms);

        // The share of one second is credit, and that of half a second is our tolerance.
        const auto allowed = (monotonic_now() - began + 1500ms) * Client::kLoopPercent / 100;
        EXPECT_LT((thread_cpu_time() - before) / 1ms, allowed / 1ms) << step;
        EXPECT_EQ(failure_, "");
    }
}

TEST_F(MetricsClientTest, AWorkerThatBreaksTheProtocolIsReplaced) {
    const std::map<std::string, std::string> reason_by_script{
        {write(framing::hello(0)), "Bad message"},
        {send(Format{9}), "Bad message"},
        {send(PageQuery{.view = PageView{9}}), "Bad message"},
        {send(PageQuery{.name = "*"}), "Bad message"},
        {send(PageQuery{}) + "; read(); " + send(wire::More{}), "without a document"},
        {"while True: " + send(Format::text), "before the last answer was read"},
    };
    for (const auto& each : reason_by_script) {
        start(each.first);
        run_until([&] { return failure_.contains(each.second); });
    }
}

TEST_F(MetricsClientTest, AUnixSocketIsReadableForAllAndGoesAway) {
    ASSERT_TRUE(listen_on(socket_)) << "this leaves a stale file";
    start("");
    EXPECT_TRUE(problems().empty());
    EXPECT_EQ(fs::status(socket_).permissions() & fs::perms::all, fs::perms(0666));
    EXPECT_FALSE(listen_on(socket_)) << "somebody answers there";
    client_.configure({});
    EXPECT_FALSE(fs::exists(socket_));

    std::ofstream(socket_) << "a file";
    start("");
    EXPECT_EQ(problems().size(), 1U);
    client_.stop();
    EXPECT_TRUE(fs::exists(socket_)) << "other files are not ours";
}

}  // namespace
}  // namespace lvs::metrics
