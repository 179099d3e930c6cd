// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/client.hpp"

#include <fmt/core.h>

#include <csignal>
#include <filesystem>
#include <utility>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/failover/witness/io/wire.hpp"
#include "lvsd/net/names/resolver.hpp"
#include "lvsd/proxy/io/certificate.hpp"

namespace lvs::witness {
namespace {

constexpr Duration kRevokeTimeout = std::chrono::milliseconds(500);
constexpr Duration kMaxSilence = std::chrono::seconds(3);
constexpr Duration kLookupRetry = std::chrono::seconds(2);  // for a name without an address
constexpr Duration kLookupRefresh = std::chrono::seconds(30);

std::vector<std::uint8_t> encode_command(const wire::Command& command) {
    return wire::WitnessCodec::encode(command);
}

std::string beside(const std::string& program, const char* name) {
    return std::filesystem::path(program).replace_filename(name).string();
}

}  // namespace

std::string credential_fault(const model::Witness& settings) {
    if (const auto& [path, text] = settings.ca; text)
        if (const auto read = proxy::add_authorities(proxy::TrustStore(X509_STORE_new()).get(), *text); !read)
            return fmt::format("`ca` is \"{}\", but {}", path, read.error().context);
    const auto key = settings.key.text ? *settings.key.text : std::string();
    if (const auto& [path, text] = settings.certificate; text)
        if (const auto read = proxy::read_certificate(*text + '\n' + key); !read)
            return fmt::format("`certificate` is \"{}\", but {}", path, read.error().context);
    return {};
}

Client::Client(asio::io_context& loop, std::string program, std::function<void(Answer)> on_answer)
    : loop_(loop),
      program_(std::move(program)),
      on_answer_(std::move(on_answer)),
      timeout_(loop),
      lookup_timer_(loop) {}

void Client::configure(const model::Config& config) {
    if (config.cluster.witness == settings_) return;
    settings_ = config.cluster.witness;
    if (in_process_ || !settings_) fail_after({}, "the settings of the witness have changed");
    kill_process();
    auto former = std::exchange(hosts_, {});
    if (!settings_) return;
    for (const auto& url : settings_->etcd) {
        const auto name = model::parse_etcd_url(url).value().host;
        if (IpAddress::parse(name)) continue;
        for (const auto family : {Family::ipv4, Family::ipv6})
            hosts_[{name, family}] = former[{name, family}];
    }
    start_process();
    if (hosts_.empty()) return;
    lookups_.emplace(loop_, runner::Runner::Options{.program = beside(program_, "lvsd-runner")});
    resolve_names();
}

void Client::start_process() {
    const auto on_bytes = [this](std::span<const std::uint8_t> bytes) { return on_message(bytes); };
    const auto on_lost = [this](const std::string& reason) {
        loss_ = reason;
        if (std::exchange(in_process_, std::nullopt)) fail_after({}, reason);
    };
    process_.emplace(
        loop_,
        Supervisor::Program{program_, {"--user", "lvsd-witness"}, "witness process", kMaxSilence, kRevokeTimeout},
        Supervisor::Callbacks{on_bytes, [this] { on_ready(); }, on_bytes, on_lost});
    process_->start();
}

void Client::kill_process() {
    if (const auto pid = process_ ? process_->pid() : std::nullopt) ::kill(*pid, SIGKILL);  // it needs no time to end
    process_.reset();
    in_process_.reset();
    lookups_.reset();
    lookup_timer_.cancel();
}

void Client::stop(bool revoke) {
    if (revoke && process_) {
        process_->send(encode_command(wire::Revoke{last_lease_}));
        process_->stop();
    }
    kill_process();
    settings_.reset();
    pending_.reset();
    timeout_.expires_at({});
}

void Client::on_ready() {
    loss_.clear();
    process_->send(encode_command(*settings_));
    for (const auto& [key, addresses] : hosts_)
        process_->send(encode_command(wire::Host{key.name, addresses_of(key.name)}));
    send_pending();
}

void Client::send(Request request) {
    if (request.lease != 0) last_lease_ = request.lease;
    pending_ = std::move(request);
    fail_after(kTimeout, loss_.empty() ? "lvsd-witness gave no answer in time" : loss_);
    send_pending();
}

// Requests never pile up in front of a process that has stalled.
void Client::send_pending() {
    if (!pending_ || in_process_ || !process_ || !process_->is_ready()) return;
    in_process_ = pending_->serial;
    process_->send(encode_command(*pending_));
}

Result<void> Client::on_message(std::span<const std::uint8_t> bytes) {
    const auto report =
        wire::WitnessCodec::decode<wire::Report>(bytes, "malformed, or of another version; restart lvsd");
    if (!report) return std::unexpected(report.error());
    if (std::holds_alternative<wire::Alive>(*report)) return {};
    Answer answer;
    if (const auto* done = std::get_if<wire::Done>(&*report)) answer = {done->serial, done->view};
    if (const auto* failed = std::get_if<wire::Failed>(&*report))
        answer = {failed->serial, std::unexpected(failed->reason)};
    if (answer.serial != in_process_) return fail(std::errc::bad_message, "an answer without a request");
    in_process_.reset();
    if (answer.view) last_lease_ = answer.view->lease;
    if (pending_ && pending_->serial == answer.serial) answer_after({}, std::move(answer));
    send_pending();
    return {};
}

void Client::fail_after(Duration pause, std::string reason) {
    if (pending_) answer_after(pause, {pending_->serial, std::unexpected(std::move(reason))});
}

// Replaces the answer that was planned before. Only the timer calls the owner, so the owner may stop the process there.
void Client::answer_after(Duration pause, Answer answer) {
    if (pause == Duration::zero()) pending_.reset();
    timeout_.expires_after(pause);
    timeout_.async_wait([this, due = timeout_.expiry(), planned = std::move(answer)](error_code error) {
        if (error || timeout_.expiry() != due) return;
        pending_.reset();
        if (on_answer_) on_answer_(planned);
    });
}

Addresses Client::addresses_of(const std::string& name) const {
    Addresses out;
    for (const auto& [key, addresses] : hosts_)
        if (key.name == name) out.insert(addresses.begin(), addresses.end());
    return out;
}

void Client::resolve_names() {
    if (lookups_->running() + lookups_->waiting() == 0) {
        const bool is_due = monotonic_now() >= next_refresh_;
        if (is_due) next_refresh_ = monotonic_now() + kLookupRefresh;
        for (const auto& [key, addresses] : hosts_)
            if (is_due || addresses_of(key.name).empty()) resolve(key);
    }
    lookup_timer_.expires_after(kLookupRetry);
    lookup_timer_.async_wait([this](error_code error) {
        if (!error && lookups_) resolve_names();
    });
}

void Client::resolve(const model::HostKey& key) {
    const auto* version = key.family == Family::ipv4 ? "4" : "6";
    runner::Command command{.argv = {beside(program_, "lvsd-resolver"), key.name, version},
                            .max_output = resolver::kMaxAnswer};
    lookups_->run(version + key.name, std::move(command), [this, key](const runner::CommandEnd& end) {
        constexpr std::size_t kMaxAddresses = 16;
        const auto answer = resolver::parse_answer(end.output, key);
        if (!end.is_success() || !answer) return;
        auto& addresses = hosts_.at(key);
        addresses.clear();
        for (const auto& record : answer->records)
            if (addresses.size() < kMaxAddresses) addresses.insert(record.address);
        process_->send(encode_command(wire::Host{key.name, addresses_of(key.name)}));
    });
}

}  // namespace lvs::witness
