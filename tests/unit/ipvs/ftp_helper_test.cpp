// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/ftp_helper.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

namespace lvs::ipvs {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kHeading = "prot port    usecnt name\n";
constexpr const char* kFtp = "TCP  21      3      ftp              \n";

TEST(FtpHelper, IsThereForThePortsThatAreListed) {
    const auto listed = std::string(kHeading) + kFtp + "TCP  2121    0      ftp              \n";
    EXPECT_THAT(helper_failure(listed, {21}), IsEmpty());
    EXPECT_THAT(helper_failure(listed, {21, 2121}), IsEmpty());
    EXPECT_THAT(helper_failure(listed, {}), IsEmpty());
    EXPECT_THAT(helper_failure(listed, {2122}), HasSubstr("does not serve port 2122"));
    EXPECT_THAT(helper_failure(listed, {2122}), HasSubstr("`options ip_vs_ftp ports=21,2121,2122`"));
}

TEST(FtpHelper, IsNotThere) {
    for (const auto* listed : {"", kHeading})
        EXPECT_THAT(helper_failure(listed, {}), HasSubstr("load the module ip_vs_ftp"));
}

class HelperTest : public ::testing::Test {
protected:
    ~HelperTest() override { std::remove(path_.c_str()); }

    void list(const std::string& text) const { std::ofstream(path_) << text; }
    void reconcile() {
        helper_.reconcile({21}, [this](const std::string& failure) { reported_.push_back(failure); });
    }
    void loaded() { std::exchange(done_, nullptr)(); }

    char name_[32] = "/tmp/lvsd-unit-helper-XXXXXX";
    int fd_ = mkstemp(name_);
    std::string path_ = name_;
    std::function<void()> done_;
    int loads_ = 0;
    std::vector<std::string> reported_;
    FtpHelper helper_{path_, [this](std::function<void()> done) {
                          ++loads_;
                          done_ = std::move(done);
                      }};
};

TEST_F(HelperTest, IsLoadedWhenItIsMissing) {
    list(kHeading);
    reconcile();
    reconcile();  // while it is loading
    list(std::string(kHeading) + kFtp);
    loaded();
    reconcile();
    EXPECT_EQ(loads_, 1);
    EXPECT_THAT(reported_, IsEmpty());
}

TEST_F(HelperTest, AFailureIsToldOnceUntilItIsOver) {
    list(kHeading);
    for (int i = 0; i < 3; ++i) {
        reconcile();
        loaded();
    }
    EXPECT_EQ(loads_, 3);
    EXPECT_THAT(reported_, ElementsAre(HasSubstr("no FTP helper")));
    list(std::string(kHeading) + kFtp);
    reconcile();
    list(kHeading);
    reconcile();
    loaded();
    EXPECT_EQ(reported_.size(), 2U);
}

}  // namespace
}  // namespace lvs::ipvs
