// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/log_writer.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/mman.h>
#include <unistd.h>

namespace lvs::proxy {
namespace {

struct LogWriterTest : testing::Test {
    [[nodiscard]] std::string errors() const {
        std::string out(4096, '\0');
        out.resize(static_cast<std::size_t>(::pread(standard_error_.get(), out.data(), out.size(), 0)));
        return out;
    }
    Fd standard_error_{::memfd_create("errors", 0)};
    LogWriter writer_{standard_error_.get()};
};

TEST_F(LogWriterTest, counts_and_reports_the_lines_that_a_blocked_file_costs) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe(ends.data()), 0);
    const Fd reader(ends[0]);
    auto file = std::make_shared<const Fd>(ends[1]);
    const auto line = std::string(999, 'x') + '\n';
    constexpr std::size_t kLines = 10'000;
    for (std::size_t i = 0; i < kLines; ++i)
        writer_.add(file, line);
    writer_.close(std::move(file));
    const auto dropped = writer_.dropped();
    EXPECT_GT(dropped, 1000U);
    std::size_t bytes = 0;
    std::array<char, 65536> some{};
    for (ssize_t size = 0; (size = ::read(reader.get(), some.data(), some.size())) > 0;)
        bytes += static_cast<std::size_t>(size);
    EXPECT_EQ(bytes, (kLines - dropped) * line.size());
    ASSERT_TRUE(writer_.flush(std::chrono::seconds(30)));
    EXPECT_EQ(errors(), "lvsd-proxy: " + std::to_string(dropped) + " lines of the access log were dropped\n");
}

TEST_F(LogWriterTest, gives_standard_error_the_lines_that_a_full_disk_refuses) {
    writer_.add(std::make_shared<const Fd>(::open("/dev/full", O_WRONLY)), "one\n");
    writer_.add(nullptr, "two\n");
    ASSERT_TRUE(writer_.flush(std::chrono::seconds(30)));
    EXPECT_EQ(errors(), "one\ntwo\n");
    EXPECT_EQ(writer_.dropped(), 0U);
}

}  // namespace
}  // namespace lvs::proxy
