// SPDX-License-Identifier: GPL-2.0-or-later
//
// Two or three directors share certificates and ticket keys (lvsd/certificates/tls.hpp), through crashes, partitions,
// failovers, replaced and expired files, lost disks, and outages of a fake CA. The CA never validates the host "bad".
//
// Always:      a challenge is on all connected directors before the CA hears of it, and so is a ticket key before it encrypts;
//              connected directors do not order one host at the same time; without partitions the CA's limits hold;
//              a director that has served a valid file goes on with a valid one.
// In the end:  all have the same valid certificates, the last file and the same ticket keys, and an alert names "bad".
#include <algorithm>
#include <list>

#include "lvsd/certificates/tls.hpp"
#include "lvsd/status/alerts.hpp"
#include "tests/sim/program.hpp"
#include "tests/sim/random.hpp"

namespace lvs::sim {
namespace {

using namespace std::chrono_literals;
using namespace lvs::director;

constexpr const char* kFile = "/tls/a.pem";
constexpr std::int64_t kCertificateLife = 6 * 3600;

model::Config make_config() {
    model::Config out;
    auto& service = out.services.emplace_back();
    service.plane = model::HttpPlane{};
    service.name = "site";
    set_addresses(service, {*parse_endpoint("192.0.2.1:443")});
    service.acme = true;
    service.certificates = {"/tls/*.pem"};
    for (const auto* host : {"bad.example.org", "shop.example.org", "www.example.org"})
        service.routes.emplace_back().match.hosts = {host};
    return out;
}

struct Node {
    std::uint64_t id = 0;
    cluster::ReplicatedSet set{};
    std::optional<Tls> tls{};  // absent: lvsd does not run
    std::map<std::string, CertificateFiles::File> files{};
    bool is_cut_off = false, is_settled = false;
    Time joined{};                                  // its start, or the end of a partition
    std::map<std::uint64_t, std::string> tokens{};  // by job; empty once the CA has validated it
    bool had_valid_file = false;
    std::string encrypts{};
};

class TlsSimulation {
public:
    TlsSimulation(std::uint64_t seed, bool is_reported) : random_(seed), is_reported_(is_reported) {
        nodes_.resize(static_cast<std::size_t>(random_.between(2, 3)));
        for (std::uint64_t id = 0; auto& node : nodes_) {
            node.id = ++id;
            start(node);
        }
    }

    std::string run() {
        replace_file(nodes_.front());
        for (int i = 0; i < 30 && failure_.empty(); ++i) {
            const std::array<Duration, 4> longest{500ms, 5s, 2min, 40min};
            wait(Duration(random_.between(0, longest.at(static_cast<std::size_t>(random_.between(0, 3))).count())));
            act(nodes_.at(static_cast<std::size_t>(random_.between(0, std::ssize(nodes_) - 1))));
        }
        is_ca_down_ = false;
        for (auto& node : nodes_) {
            if (std::exchange(node.is_cut_off, false)) node.joined = now_;
            if (!node.tls) start(node);
        }
        wait(7h);
        while (!is_quiet() && failure_.empty())
            wait(1s);
        check_end();
        return failure_;
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    void note(const Node& node, const std::string& text) {
        if (is_reported_) transcript_.push_back(fmt::format("{:.3f} d{}: {}", (now_ - Time(1h)) / 1.0s, node.id, text));
    }
    void expect(bool holds, const Node& node, const char* text) {
        if (!holds && failure_.empty()) note(node, failure_ = text);
    }
    [[nodiscard]] std::int64_t wall() const { return 1'800'000'000 + now_.time_since_epoch() / 1s; }
    static bool reach(const Node& a, const Node& b) {
        return &a != &b && a.tls && b.tls && a.is_cut_off == b.is_cut_off;
    }
    [[nodiscard]] bool have_talked(const Node& a, const Node& b) const {
        return reach(a, b) && now_ - std::max(a.joined, b.joined) > 1s;
    }
    static bool has_all_of(const Node& a, const Node& b) { return cluster::covers(a.set.version(), b.set.version()); }
    [[nodiscard]] bool is_quiet() const {
        return later_.empty() && std::ranges::all_of(nodes_, [this](const Node& node) {
                   return node.tls->jobs().empty() && has_all_of(node, nodes_[0]) && has_all_of(nodes_[0], node);
               });
    }
    [[nodiscard]] const Node* master(bool is_cut_off) const {
        for (std::size_t i = 0; i < nodes_.size(); ++i)
            if (const auto& node = nodes_[(i + preferred_) % nodes_.size()]; node.tls && node.is_cut_off == is_cut_off)
                return &node;
        return nullptr;
    }
    [[nodiscard]] std::vector<proxy::Service> services_of(const Node& node) const {
        std::vector<proxy::Service> out(1);
        out.front().name = "site";
        out.front().is_encrypted = true;
        out.front().tls.certificates = node.tls->files().texts(config_.services.front());
        return node.tls->complete(out, config_);
    }
    [[nodiscard]] bool answers(const Node& node, const std::string& token) const {
        return services_of(node).at(1).challenges.contains("/.well-known/acme-challenge/" + token);
    }

    void start(Node& node) {
        const auto stored = node.set.state(now_);
        node = {node.id, cluster::ReplicatedSet(random_.next()), {}, node.files, node.is_cut_off, false, now_};
        (void)node.set.merge(now_, stored);
        node.tls.emplace(std::to_string(random_.next())).on_reload(now_);
        note(node, "starts");
    }

    // Each file is older than the one before, so only the order of the changes can make it count.
    void replace_file(Node& node) {
        const auto number = ++replacements_;
        auto& file = node.files[kFile];
        file = {.text = fmt::format("file {}", number),
                .info = {{"file.example.org"}, "", 1000 - number, 2'000'000'000 - number}};
        node.tls->on_files();
        const auto is_known = [&](const Node& each) { return has_all_of(node, each); };
        last_file_ = node.is_settled && std::ranges::all_of(nodes_, is_known) ? file.text : "";
        note(node, "gets " + file.text);
        step(node);
    }

    void spoil_file(Node& node) {
        node.files[kFile] = {.text = "expired", .info = {{"file.example.org"}, "", 2000, 3000}};
        node.tls->on_files();
        had_bad_disk_ = true;
        note(node, "gets an expired file");
    }

    void lose_disk(Node& node) {
        const auto has_all = [&node](const Node& each) { return each.is_settled && has_all_of(each, node); };
        if (!std::ranges::all_of(nodes_, has_all)) return;
        std::erase_if(later_, [&node](const Later& each) { return each.node == node.id; });
        node.set = cluster::ReplicatedSet();
        node.files.clear();
        had_bad_disk_ = true;
        is_whole_ = false;
        note(node, "loses its disk");
        start(node);
        step(node);
    }

    void act(Node& node) {
        const auto choice = random_.between(0, 99);
        if (!node.tls) return start(node);
        if (choice < 30) {
            node.tls.reset();
            std::erase_if(later_, [&node](const Later& each) { return each.node == node.id; });
            note(node, "crashes");
            if (random_.chance(50)) start(node);
        } else if (choice < 38 || (node.is_cut_off && choice < 70)) {
            node.is_cut_off = !node.is_cut_off;
            node.joined = now_;
            had_partition_ = true;
            note(node, node.is_cut_off ? "is cut off" : "is back");
        } else if (choice < 55) {
            preferred_ = node.id - 1;
            note(node, "is preferred");
        } else if (choice < 65) {
            is_ca_down_ = !is_ca_down_;
            note(node, is_ca_down_ ? "the CA is down" : "the CA is up");
        } else if (choice < 80) {
            node.tls->on_reload(now_);
            note(node, "reloads");
        } else if (choice < 82) {
            lose_disk(node);
        } else if (choice < 84 && node.is_settled) {
            spoil_file(node);
        } else {
            replace_file(node);
        }
    }

    void report_later(const Node& node, const AcmeJob& job, acme::Report report) {
        later_.push_back({now_ + 1ms * random_.between(1, 3000), node.id, {job.serial, std::move(report)}});
    }

    void validate(Node& node, const AcmeJob& job, const std::string& token) {
        const auto& host = job.order.host;
        for (const auto& other : nodes_)
            expect(!have_talked(node, other) || answers(other, token), other, "lacks the challenge");
        const auto* asked = master(false);
        if (host.starts_with("bad") || asked == nullptr || !answers(*asked, token)) {
            auto& times = refused_[host];
            times.push_back(now_);
            std::erase_if(times, [this](Time time) { return now_ - time > 1h; });
            expect(!is_whole_ || times.size() <= 5, node, "more than five failed validations in an hour");
            return report_later(node, job, acme::Failed{"refused"});
        }
        report_later(node, job,
                     acme::Issued{fmt::format("{} {}", host, random_.next()),
                                  {{host}, "CA", wall(), wall() + kCertificateLife}});
    }

    void run_client(Node& node, const AcmeJob& job) {
        const auto [token, is_new] = node.tokens.try_emplace(job.serial);
        if (job.approved != 0 && !token->second.empty()) validate(node, job, std::exchange(token->second, {}));
        if (!is_new) return;
        if (!job.order.certificate.empty()) return report_later(node, job, acme::Advice{wall() + 60});
        note(node, "orders " + job.order.host);
        const auto is_same = [&job](const AcmeJob& each) {
            return each.order.host == job.order.host && each.order.certificate.empty();
        };
        for (const auto& other : nodes_)
            expect(had_partition_ || !have_talked(node, other) || std::ranges::none_of(other.tls->jobs(), is_same),
                   node, "two directors order");
        token->second = std::to_string(random_.next());
        if (is_ca_down_ || node.is_cut_off)
            return report_later(node, job, acme::Failed{.reason = "no answer", .is_transient = true});
        if (job.order.account_key.empty()) node.tls->on_report({job.serial, acme::Account{"key"}});
        report_later(node, job, acme::Challenge{token->second, "answer"});
    }

    void step(Node& node) {
        TlsFacts facts{.id = node.id, .name = "d", .is_master = master(node.is_cut_off) == &node};
        bool has_all = true;
        for (const auto& other : nodes_) {
            if (!reach(node, other)) continue;
            facts.connected.push_back(other.id);
            facts.is_shared = facts.is_shared && has_all_of(other, node);
            has_all = has_all && has_all_of(node, other);
        }
        facts.is_settled = node.is_settled = node.is_settled || has_all;
        std::vector<events::Event> events;
        if (!node.tls->update(now_, wall(), node.set, facts, config_, CertificateFiles(config_, node.files), events))
            return;
        ++steps_;
        for (const auto& event : events)
            note(node, event.message);
        for (const auto& job : node.tls->jobs())
            run_client(node, job);
        const auto files = node.tls->files().texts(config_.services.front());
        const bool has_valid_file = !files.empty() && files.front().pem != "expired";
        expect(!std::exchange(node.had_valid_file, has_valid_file) || has_valid_file, node, "loses its valid file");
        const auto& secrets = node.tls->ticket_secrets();
        expect(!secrets.empty(), node, "has no ticket key");
        if (secrets.empty() || std::exchange(node.encrypts, secrets.front()) == secrets.front()) return;
        note(node, fmt::format("encrypts with {:x} of {} keys", hash_of(node.encrypts), secrets.size()));
        for (const auto& other : nodes_)
            expect(secrets.size() == 1 || !have_talked(node, other) ||
                       std::ranges::count(other.tls->ticket_secrets(), node.encrypts) != 0,
                   other, "lacks the ticket key");
    }

    // Returns whether states are still under way.
    bool exchange_states() {
        bool is_busy = false;
        for (auto& to : nodes_)
            for (const auto& from : nodes_) {
                if (!reach(to, from) || has_all_of(to, from)) continue;
                is_busy = true;
                if (random_.chance(50)) continue;
                (void)to.set.merge(now_, from.set.state(now_, to.set.version()));
                step(to);
            }
        return is_busy;
    }

    void wait(Duration span) {
        for (const auto end = now_ + span; now_ < end && failure_.empty();) {
            auto next = end;
            std::erase_if(later_, [&](const Later& each) {
                auto& node = nodes_.at(each.node - 1);
                if (each.due > now_) next = std::min(next, each.due);
                if (each.due <= now_ && node.tls) node.tls->on_report(each.report);
                return each.due <= now_;
            });
            for (auto& node : nodes_)
                if (node.tls) step(node);
            if (exchange_states()) next = std::min(next, now_ + 5ms);
            for (const auto& node : nodes_) {
                if (node.tls) next = std::min(next, node.tls->deadline());
                is_whole_ = is_whole_ && !node.is_cut_off && has_known_past(node);
            }
            for (const auto& each : later_)
                next = std::min(next, each.due);
            now_ = std::max(next, now_ + 1ms);
        }
    }

    // A director that runs alone cannot know the attempts that another has made meanwhile.
    [[nodiscard]] bool has_known_past(const Node& node) const {
        return node.tls ||
               std::ranges::all_of(nodes_, [&](const Node& each) { return !each.tls || has_all_of(each, node); });
    }

    void check_end() {
        const auto& first = nodes_.front();
        for (const auto& node : nodes_) {
            const auto texts = services_of(node).front().tls.certificates;
            expect(texts.size() == 3 && texts == services_of(first).front().tls.certificates, node,
                   "has other certificates");
            expect(last_file_.empty() || texts.front().pem == last_file_, node, "uses a stale file");
            expect(node.tls->ticket_secrets() == first.tls->ticket_secrets(), node, "has other ticket keys");
            expect(node.tls->ticket_secrets().size() <= 8, node, "does not erase ticket keys");
            for (const auto& each : node.tls->shown())
                expect(each.names.front().starts_with("bad") || each.expires > wall_time_of(wall()), node,
                       "has an expired certificate");
            status::Problems problems;
            node.tls->add_problems(problems);
            const auto order = std::ranges::find(problems, status::Cause::acme, &status::Problem::cause);
            expect(
                order != problems.end() && order->detail.starts_with("bad") && (had_bad_disk_ || problems.size() == 1),
                node, "has the wrong alerts");
        }
    }

    struct Later {
        Time due;
        std::uint64_t node;
        AcmeReported report;
    };

    Random random_;
    bool is_reported_;
    const model::Config config_ = make_config();
    Time now_ = Time(1h);
    std::vector<Node> nodes_;
    std::list<Later> later_;
    std::size_t preferred_ = 0;
    bool is_ca_down_ = false, had_partition_ = false, had_bad_disk_ = false, is_whole_ = true;
    std::map<std::string, std::vector<Time>> refused_;
    std::int64_t replacements_ = 0;
    std::uint64_t steps_ = 0;
    std::string last_file_, failure_;  // `last_file_` is empty if two changes did not know of each other
    std::vector<std::string> transcript_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::TlsSimulation>(argc, argv);
}
