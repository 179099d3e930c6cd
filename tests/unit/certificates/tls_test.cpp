// SPDX-License-Identifier: GPL-2.0-or-later
//
// Two directors whose sets are merged by hand. sim/tls_sim.cpp has the faults.
#include "lvsd/certificates/tls.hpp"
#include "lvsd/status/alerts.hpp"

#include <fmt/core.h>
#include <gmock/gmock.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Disk = std::map<std::string, CertificateFiles::File>;

constexpr std::int64_t kWall = 1'800'000'000, kOneDay = 86400;

CertificateFiles::File file(const std::string& text, const std::string& name = "a.example.org", std::int64_t days = 0) {
    return {.text = text, .info = {{name}, "CA", kWall + days * kOneDay, kWall + (90 + days) * kOneDay}};
}

CertificateFiles::File self_signed(const std::string& name) {
    auto out = file("self-signed", name);
    out.is_self_signed = true;
    return out;
}

std::vector<CertificateFiles::File> bad_files() {
    return {file("expired", "a.example.org", -99), file("early", "a.example.org", 9), file("other", "b.example.org"),
            self_signed("localhost"), self_signed("a.example.org")};
}

model::Config site(std::vector<std::string> patterns) {
    model::Config out;
    auto& service = out.services.emplace_back();
    service.plane = model::HttpPlane{};
    service.name = "site";
    set_addresses(service, {*parse_endpoint("192.0.2.1:443")});
    service.acme = patterns.empty();
    service.certificates = std::move(patterns);
    service.routes.emplace_back().match.hosts = {"a.example.org"};
    return out;
}

struct Side {
    TlsFacts facts;
    cluster::ReplicatedSet set{facts.id};
    Tls tls{std::to_string(facts.id)};
    model::Config config = site({"/tls/*.pem"});
    Disk disk{};
    [[nodiscard]] std::vector<std::string> texts() const {
        std::vector<std::string> out;
        for (const auto& each : tls.files().texts(config.services.front()))
            out.push_back(each.pem);
        return out;
    }
    [[nodiscard]] const AcmeJob* order() const {  // an inquiry comes last
        return !tls.jobs().empty() && tls.jobs().front().order.certificate.empty() ? &tls.jobs().front() : nullptr;
    }
    [[nodiscard]] std::string served() const {
        std::vector<proxy::Service> services(1);
        services.front().name = "site";
        services.front().tls.certificates = tls.files().texts(config.services.front());
        const auto texts = tls.complete(services, config).front().tls.certificates;
        return texts.empty() ? "nothing" : texts.front().pem;
    }
    [[nodiscard]] std::string problem(status::Cause cause) const {
        status::Problems all;
        tls.add_problems(all);
        const auto found = std::ranges::find(all, cause, &status::Problem::cause);
        return found == all.end() ? "" : found->detail;
    }
};

class Pair : public testing::Test {
protected:
    void update(Side& side) {
        side.tls.on_files();
        side.tls.update(now_, wall(), side.set, side.facts, side.config, CertificateFiles(side.config, side.disk),
                        events_);
    }
    void settle(Duration later = 1s) {
        for (int round = 0; round < 3; ++round, now_ += later / 3 + 1ns)
            for (auto [side, other] : {std::pair(&a_, &b_), {&b_, &a_}}) {
                ASSERT_TRUE(side->set.merge(now_, other->set.state(now_)));
                update(*side);
            }
    }
    void restart(Side& side) {
        side.tls = Tls("another seed");
        side.tls.on_reload(now_);
        settle();
    }
    // It keeps its identity, and loses its state.
    void rebuild(Side& side, Disk disk) {
        side.disk = std::move(disk);
        side.set.reset(static_cast<std::uint64_t>(wall()));
        side.tls = Tls("another seed");
        side.facts.is_settled = false;
        update(side);
        side.facts.is_settled = true;
        settle();
    }
    [[nodiscard]] std::int64_t wall() const { return kWall + now_.time_since_epoch() / 1s; }
    void report(Side& side, acme::Report report) {
        ASSERT_NE(side.order(), nullptr);
        side.tls.on_report({side.order()->serial, std::move(report)});
        update(side);
    }
    // How long it takes until a director orders.
    Duration until_order(Duration step) {
        const auto begin = now_;
        while (a_.order() == nullptr && b_.order() == nullptr && now_ - begin < 2400h)
            settle(step);
        return now_ - begin;
    }
    // The certificate of the order that comes next; its dates count from now.
    void issue(const std::string& text, std::int64_t begins = 0, std::int64_t expires = 90 * kOneDay) {
        settle(3s);
        report(a_, acme::Issued{text, {{"a.example.org"}, "CA", wall() + begins, wall() + expires}});
        settle();
    }
    void fail_order(const acme::Failed& failure) { report(a_.order() != nullptr ? a_ : b_, failure); }

    Time now_ = Time(1h);
    Side a_{{.id = 1, .name = "a", .connected = {2}}}, b_{{.id = 2, .name = "b", .connected = {1}, .is_master = false}};
    std::vector<events::Event> events_;
};

TEST_F(Pair, AReplacedFileCountsOnBothAlthoughItIsOlder) {
    a_.disk = b_.disk = {{"/tls/a.pem", file("first")}};
    settle();
    b_.disk = {{"/tls/a.pem", file("second", "a.example.org", -9)}};
    settle();
    restart(a_);
    restart(b_);
    EXPECT_THAT(a_.texts(), ElementsAre("second"));
    EXPECT_EQ(a_.tls.shown().at(0).director, "b");
    b_.disk = a_.disk;
    settle();
    EXPECT_THAT(a_.texts(), ElementsAre("first"));
}

TEST_F(Pair, TheStaleFileOfADirectorThatJoinsDoesNotCount) {
    a_.disk = {{"/tls/a.pem", file("new")}};
    b_.disk = {{"/tls/a.pem", file("stale", "a.example.org", -9)}};
    update(a_);
    update(b_);
    b_.set.reset(7);
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("new"));
}

TEST_F(Pair, AFileFromTheBackupOfAnotherMemberIsNoRenewal) {
    a_.disk["/tls/a.pem"] = b_.disk["/tls/a.pem"] = file("first");
    settle();
    for (const auto* text : {"archived", "last"}) {
        a_.disk["/tls/a.pem"] = file(text);
        settle();
    }
    b_.disk["/tls/a.pem"] = file("archived");
    b_.facts.is_restored = true;
    restart(b_);
    EXPECT_EQ(a_.texts(), std::vector<std::string>{"last"});
}

TEST_F(Pair, ABadFileDisplacesNoGoodOneAndIsAnAlert) {
    a_.disk = b_.disk = {{"/tls/a.pem", file("good", "a.example.org", -9)}};
    settle();
    for (const auto& bad : bad_files()) {
        b_.disk = {{"/tls/a.pem", bad}};
        settle();
        EXPECT_THAT(a_.texts(), ElementsAre("good"));
        EXPECT_THAT(b_.texts(), ElementsAre("good"));
        EXPECT_EQ(a_.problem(status::Cause::certificate), "");
        EXPECT_THAT(b_.problem(status::Cause::certificate), HasSubstr("lvsd uses the one from"));
    }
}

TEST_F(Pair, AnOverwrittenFileServesUntilItsDirectorForcesAValidOne) {
    a_.config.services.front().routes.emplace_back().match.hosts = {"b.example.org"};
    b_.config = a_.config;
    for (const auto& bad : bad_files()) {
        a_.disk = {{"/tls/a.pem", file("good")}};
        a_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
        settle();
        EXPECT_EQ(a_.problem(status::Cause::certificate), "");
        a_.disk = {{"/tls/a.pem", bad}};
        settle();
        b_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
        restart(a_);
        EXPECT_EQ(a_.texts().at(0) + b_.texts().at(0), "goodgood");
        const bool is_valid = bad.info.begins == kWall;
        EXPECT_EQ(a_.problem(status::Cause::certificate).contains("`lvsctl apply --force` on a"), is_valid);
        a_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
        settle();
        EXPECT_THAT(b_.texts(), ElementsAre(is_valid ? bad.text : "good"));
        EXPECT_EQ(a_.problem(status::Cause::certificate).empty(), is_valid);
    }
}

TEST_F(Pair, TwoDirectorsWhoseFilesAreOverwrittenAtOnceDoNotRelyOnEachOther) {
    a_.disk = b_.disk = {{"/tls/a.pem", file("good")}};
    settle();
    a_.disk = b_.disk = {{"/tls/a.pem", self_signed("a.example.org")}};
    update(a_);
    update(b_);
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("good"));
    a_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("self-signed"));
}

TEST_F(Pair, AnEarlyRenewalTakesOverAtItsStartDate) {
    a_.disk = {{"/tls/a.pem", file("old")}};
    settle();
    const auto begins = wall() + 10;
    (a_.disk["/tls/a.pem"] = file("new")).info.begins = begins;
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("old"));
    now_ = b_.tls.deadline();
    update(b_);
    EXPECT_EQ(wall(), begins);
    EXPECT_THAT(b_.texts(), ElementsAre("new"));
}

TEST_F(Pair, ABadFileAtAnotherPathGetsNoClientOfAGoodOne) {
    a_.disk = {{"/tls/z.pem", file("good", "*.example.org")}};
    for (const auto& bad : {file("expired", "a.example.org", -99), self_signed("a.example.org")}) {
        b_.disk = {{"/tls/a.pem", bad}};
        settle();
        using Text = tls::CertificateText;
        EXPECT_THAT(a_.tls.files().texts(a_.config.services.front()),
                    ElementsAre(Text{"good", {"*.example.org"}}, Text{bad.text}));
    }
}

TEST_F(Pair, ARebuiltDirectorErasesNothingUntilItHasASuccessor) {
    std::vector<Disk> disks{
        {}, {{"/tls/z.pem", file("z", "z.example.org")}}, {{"/tls/a.pem", file("stale", "a.example.org", -9)}}};
    for (const auto& bad : bad_files())
        disks.push_back({{"/tls/a.pem", bad}});
    for (const auto& disk : disks) {
        a_.disk = {{"/tls/a.pem", file("good")}};
        settle();
        rebuild(a_, disk);
        restart(a_);
        a_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
        settle(3h);
        EXPECT_EQ(a_.texts().at(0) + b_.texts().at(0), "goodgood");
        const bool has_file = disk.contains("/tls/a.pem");
        EXPECT_THAT(a_.problem(status::Cause::certificate),
                    HasSubstr(has_file ? "uses the former certificate" : "the file is gone"));
        EXPECT_THAT(b_.problem(status::Cause::certificate),
                    HasSubstr(has_file ? "the file on a has an older" : "the file is gone"));
    }
    a_.disk = {{"/tls/a.pem", file("renewed")}};
    settle();
    for (const auto& item : b_.set.all<SharedFile>())
        EXPECT_NE(item.blob->text, "good");
    EXPECT_EQ(b_.problem(status::Cause::certificate), "");
}

TEST_F(Pair, AStartWithAnEmptyConfigurationErasesNothing) {
    a_.disk = {{"/tls/a.pem", file("good")}};
    settle();
    a_.config = {};
    restart(a_);
    settle(3h);
    EXPECT_THAT(b_.texts(), ElementsAre("good"));
}

TEST_F(Pair, TwoDirectorsThatStartWithoutTheFileDoNotRelyOnEachOther) {
    a_.disk = b_.disk = {{"/tls/a.pem", file("good")}};
    settle();
    for (auto* side : {&a_, &b_}) {
        side->disk.clear();
        side->facts.connected.clear();
        side->tls = Tls("another seed");
        update(*side);
    }
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("good"));
}

TEST_F(Pair, TheFileOfARemovedMemberServesUntilItHasASuccessor) {
    b_.disk = {{"/tls/a.pem", file("leaked")}};
    settle();
    a_.facts = {.id = 1, .members = std::set<std::uint64_t>(), .removed = {2}};
    update(a_);
    EXPECT_THAT(a_.texts(), ElementsAre("leaked"));
    a_.disk = {{"/tls/b.pem", file("older", "a.example.org", -9)}};
    update(a_);
    EXPECT_THAT(a_.texts(), ElementsAre("older"));
    EXPECT_EQ(a_.set.all<SharedFile>().size(), 1U);
}

TEST_F(Pair, ARemovedFileGoesUnlessAHostNeedsIt) {
    a_.disk = {{"/tls/1.pem", file("1")}, {"/tls/2.pem", file("2")}, {"/tls/3.pem", file("3", "b.example.org")}};
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("1", "2", "3"));
    EXPECT_EQ(b_.problem(status::Cause::certificate), "");
    EXPECT_EQ(b_.tls.files().error(b_.config), "");
    a_.disk.erase("/tls/1.pem");
    a_.disk.erase("/tls/3.pem");
    restart(a_);
    EXPECT_THAT(b_.texts(), ElementsAre("2", "3"));
    EXPECT_THAT(a_.problem(status::Cause::certificate), HasSubstr("the file is gone, and b.example.org has no other"));
    EXPECT_THAT(a_.tls.files().names_without(a_.tls.preview(a_.set, {a_.config, a_.disk})),
                ElementsAre("b.example.org"));
    a_.tls.on_reload(now_);
    settle();
    EXPECT_THAT(b_.texts(), ElementsAre("2"));
}

TEST_F(Pair, ARemovedFileIsAFaultOnlyIfNoDirectorHasIt) {
    a_.disk = b_.disk = {{"/tls/a.pem", file("1")}};
    settle();
    for (auto* side : {&a_, &b_}) {
        side->disk.at("/tls/a.pem").fault = "the file cannot be read";
        side->disk.at("/tls/a.pem").is_missing = true;
        settle();
        EXPECT_THAT(a_.texts(), ElementsAre("1"));
        EXPECT_EQ(a_.problem(status::Cause::certificate).empty(), side == &a_);
        EXPECT_EQ(b_.problem(status::Cause::certificate).empty(), side == &a_);
    }
}

TEST_F(Pair, TheFileOfACandidateLetsTheOtherAcceptItAndGoesIfUnused) {
    settle();
    const auto next = site({"/new/a.pem"});
    const auto errors = [&] {
        return lost_certificates({}, b_.tls.files(), next, b_.tls.preview(b_.set, {next, {}}), "f");
    };
    EXPECT_FALSE(errors().empty());
    a_.tls.offer(now_, a_.set, {next, {{"/new/a.pem", file("new")}}});
    settle(30min);
    EXPECT_TRUE(errors().empty());
    settle(2h);
    EXPECT_THAT(b_.set.all<SharedFile>(), IsEmpty());
}

TEST_F(Pair, TheAlertComesInTheLastSixthOfALifeAndInItsLastTwoWeeks) {
    const auto alert_with = [this](std::int64_t life, std::int64_t left) {
        auto& certificate = a_.disk["/tls/a.pem"] = file(fmt::format("{} of {}", left, life));
        certificate.info.expires = wall() + left;
        certificate.info.begins = certificate.info.expires - life;
        settle();
        return b_.problem(status::Cause::certificate);
    };

    EXPECT_EQ(alert_with(6 * kOneDay, 6 * kOneDay), "");
    EXPECT_EQ(alert_with(6 * kOneDay, kOneDay + 60), "");
    EXPECT_THAT(alert_with(6 * kOneDay, kOneDay - 60), HasSubstr("expires within a day"));
    EXPECT_EQ(alert_with(3650 * kOneDay, 15 * kOneDay), "");
    EXPECT_THAT(alert_with(3650 * kOneDay, 14 * kOneDay - 60), HasSubstr("expires in 13 days"));
}

TEST_F(Pair, ATicketKeyEncryptsOnlyWhenSharedAndIsErasedLater) {
    settle();
    const auto first = a_.tls.ticket_secrets().at(0);
    now_ += 1h;
    update(a_);
    EXPECT_THAT(a_.tls.ticket_secrets(), ElementsAre(first, testing::Ne(first)));
    settle();
    EXPECT_THAT(b_.tls.ticket_secrets(), ElementsAre(testing::Ne(first), first));
    now_ += 3h;
    settle();
    EXPECT_THAT(b_.tls.ticket_secrets(), testing::Not(testing::Contains(first)));
}

TEST(TicketKeys, AreNotErasedByTheWallClockBeforeTheMembersHaveSentTheirAges) {
    cluster::ReplicatedSet set(1);
    TicketKeys keys("seed");
    const Time made{}, later = made + TicketKeys::kLife;
    keys.update(made, set, {}, true);
    const auto first = keys.secrets().at(0);
    set.mark_as_estimated();
    keys.update(later, set, {.is_settled = false}, true);
    EXPECT_EQ(set.all<TicketKey>().size(), 2U);
    EXPECT_THAT(keys.secrets(), ElementsAre(testing::Ne(first)));
    keys.update(later, set, {}, true);
    EXPECT_EQ(set.all<TicketKey>().size(), 1U);
}

TEST_F(Pair, ANewClusterKeyRevokesTheTicketKeys) {
    settle();
    const auto first = a_.tls.ticket_secrets().at(0);
    a_.facts.key_generation = b_.facts.key_generation = 1;
    settle();
    EXPECT_THAT(a_.tls.ticket_secrets(), ElementsAre(testing::Ne(first)));
    EXPECT_EQ(a_.tls.ticket_secrets(), b_.tls.ticket_secrets());
}

TEST_F(Pair, FailedOrdersWaitLongerAlsoAfterARestartAndTakeTurns) {
    a_.config = b_.config = site({});
    EXPECT_LT(until_order(1s), 3s);
    auto* side = &a_;
    for (const Duration pause : {1min, 4min, 16min, 64min}) {
        report(*side, acme::Failed{"refused"});
        restart(a_);
        EXPECT_EQ(b_.problem(status::Cause::acme), "a.example.org: refused");
        const auto waited = until_order(10s);
        EXPECT_TRUE(waited > pause - 2s && waited < pause + 2min) << waited / 1s;
        side = side == &a_ ? &b_ : &a_;
    }
}

TEST_F(Pair, ARateLimitPausesAsTheCaDemandsEvenAfterAReload) {
    a_.config = b_.config = site({});
    restart(a_);
    until_order(1s);
    report(a_, acme::Failed{"too many", true, true, 3h});
    a_.tls.on_reload(now_ + 1s);
    EXPECT_GE(until_order(5min), 3h);
}

TEST_F(Pair, ABusyCaCostsSecondsAndNoLaterRefusalPaysForIt) {
    a_.config = b_.config = site({});
    until_order(1s);
    for (const Duration pause : {5s, 10s, 30s}) {
        fail_order({.reason = "busy", .is_transient = true, .retry_after = 2s});
        const auto waited = until_order(1s);
        EXPECT_TRUE(waited >= pause && waited < 2 * pause) << waited / 1s;
    }
    fail_order({"refused"});
    EXPECT_LT(until_order(5s), 2min);
}

TEST_F(Pair, OtherSettingsEndThePauseOnce) {
    a_.config = b_.config = site({});
    until_order(1s);
    for (const auto* email : {"a@example.org", "", "a@example.org"}) {
        report(a_, acme::Failed{"too many", true, true, 3h});
        a_.config.acme.email = email;
        EXPECT_LT(until_order(1s), 3s);
    }
    for (int director = 0; director < 2; ++director) {  // their settings differ
        until_order(10s);
        fail_order({"too many", true, true, 3h});
    }
    EXPECT_GT(until_order(5min), 2h);
}

TEST_F(Pair, ThePausesRespectTheExpiry) {
    a_.config = b_.config = site({});
    for (const auto& failure : {acme::Failed{"refused"}, {"down", false, true}, {"too many", true, true, 24h}}) {
        a_.tls.renew(a_.set, "");
        issue("for twelve hours", 0, kOneDay / 2);
        const auto expires = now_ + 12h;
        now_ += 8h;
        for (until_order(1min); now_ < expires - 10min; until_order(1min))
            fail_order(failure);
        EXPECT_LT(now_, expires) << failure.reason;
    }
}

TEST_F(Pair, ARenewalOutlivesARestartAndReplacesTheCertificateOnlyWithAValidOne) {
    a_.config = b_.config = site({});
    issue("first");
    EXPECT_THAT(b_.tls.renew(b_.set, "b.example.org"), IsEmpty());
    EXPECT_EQ(b_.tls.renew(b_.set, "A.example.org").size(), 1U);
    restart(b_);
    issue("expired", -9, -5);
    b_.tls.renew(b_.set, "");
    issue("early and shorter", 60, kOneDay);
    EXPECT_EQ(a_.served(), "first");
    settle(2min);
    EXPECT_EQ(a_.served(), "early and shorter");
    EXPECT_EQ(a_.order(), nullptr);
}

TEST_F(Pair, AcmeTakesOverBeforeAFileExpires) {
    a_.config.services.front().acme = true;
    a_.disk["/tls/a.pem"] = file("file", "a.example.org", -82);
    EXPECT_EQ(until_order(30min) / 1h, 23);
    EXPECT_EQ(a_.served(), "file");
    issue("short", 0, 60);
    EXPECT_EQ(a_.served(), "short");
    settle(2min);
    EXPECT_EQ(a_.served(), "file");
}

TEST_F(Pair, AFileThatAcmeReplacesServesUntilItsSuccessorIsThere) {
    a_.disk["/tls/a.pem"] = file("file");
    settle();

    a_.config = b_.config = site({});
    a_.tls.on_reload(now_);
    settle(3s);
    fail_order({"refused"});
    settle(3h);
    EXPECT_EQ(a_.served() + b_.served(), "filefile");

    restart(a_);
    EXPECT_EQ(a_.served() + b_.served(), "filefile");

    (void)a_.tls.renew(a_.set, "");
    issue("issued");
    EXPECT_EQ(a_.served() + b_.served(), "issuedissued");
}

TEST_F(Pair, ADeletedFileWaitsForAcmeUnlessTheReloadIsForced) {
    a_.config.services.front().acme = true;
    a_.disk = {{"/tls/a.pem", file("file")}, {"/tls/z.pem", file("z", "z.example.org")}};
    const auto beside_files = [this] {
        std::vector<proxy::Service> services(1);
        services.front().name = "site";
        const auto texts = a_.tls.complete(services, a_.config).front().tls.certificates;
        return texts.empty() ? "nothing" : texts.front().pem;
    };
    settle();

    a_.disk.erase("/tls/a.pem");
    a_.tls.on_reload(now_);
    settle(3h);
    EXPECT_EQ(beside_files(), "file");

    a_.tls.on_reload(now_, MissingFiles::remove_also_overwritten);
    settle();
    EXPECT_EQ(beside_files(), "nothing");
}

TEST_F(Pair, SlowHooksLeaveRoomForOtherHosts) {
    a_.config = site({});
    a_.config.acme.dns_hook = {"/hook"};
    for (int i = 0; i < 20; ++i)
        a_.config.services.front().routes.emplace_back().match.hosts = {"*." + std::to_string(i) + ".test"};
    settle(9s);
    EXPECT_EQ(a_.tls.jobs().size(), 1U);  // it makes the account
    report(a_, acme::Account{"key"});
    for (int i = 0; i < 10; ++i)
        settle(64s);
    ASSERT_EQ(a_.tls.jobs().size(), 17U);
    EXPECT_EQ(a_.order()->serial, 1U);  // uacme asks the CA after 635 s
    EXPECT_EQ(a_.tls.jobs().back().order.host, "a.example.org");
}

TEST_F(Pair, TheCaCanAskForAnEarlyRenewal) {
    a_.config = b_.config = site({});
    issue("first");
    for (const auto& answer :
         std::vector<acme::Report>{acme::Failed{"none"}, acme::Advice{kWall + kOneDay}, acme::Advice{kWall}}) {
        EXPECT_TRUE(a_.tls.jobs().empty());
        now_ += 6h;
        settle();
        ASSERT_EQ(a_.tls.jobs().at(0).order.certificate, "first");
        a_.tls.on_report({a_.tls.jobs().front().serial, answer});
        settle();
    }
    issue("second");
    EXPECT_TRUE(a_.tls.jobs().empty() && b_.tls.jobs().empty());
}

TEST_F(Pair, AWrongClockErasesNoCertificateOfAnother) {
    a_.config = site({});
    issue("text");
    settle(2h);
    b_.tls.update(now_, wall() + 400 * kOneDay, b_.set, b_.facts, b_.config, {}, events_);
    settle();
    EXPECT_EQ(a_.served(), "text");
}

TEST_F(Pair, ACertificateIsRenewedAfterTwoThirdsWithTheSameAccount) {
    a_.config = b_.config = site({});
    until_order(1s);
    report(a_, acme::Account{"key"});
    report(a_, acme::Issued{"text", {{"a.example.org"}, "CA", wall(), wall() + 90 * kOneDay}});
    a_.facts.is_master = false;
    b_.facts.is_master = true;
    a_.facts.is_serving = false;
    now_ += 59 * 24h;
    EXPECT_EQ(until_order(12min) / 1h, 24);
    ASSERT_NE(b_.order(), nullptr);
    EXPECT_EQ(b_.order()->order.account_key, "key");
    report(b_, acme::Issued{"other", {{"evil.example.org"}, "CA", wall(), wall() + 90 * kOneDay}});
    EXPECT_THAT(b_.tls.shown().at(0).error, HasSubstr("another host"));
    EXPECT_EQ(b_.problem(status::Cause::acme), "");  // there is time for more attempts
}

}  // namespace
}  // namespace lvs::director
