// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/io/permits.hpp"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "ipvs/io/direct.hpp"
#include "ipvs/io/reader.hpp"
#include "ipvs/io/writer.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"

namespace lvs::firewall {

namespace codec = ipvs::codec;

struct Permits::Round {
    std::optional<Judgements> judgements{};  // absent: as before
    bool has_no_firewall = false;
    bool is_stale = false;  // the firewall has changed meanwhile
    Duration took{};
};

class Permits::Rounds {
public:
    // The module's report goes to this socket. Its buffer holds no more than the module's answers.
    netlink::Socket socket = ipvs::open_plain_socket();

    Round run(const std::vector<Path>& paths, bool has_new_servers) {
        family_ = ipvs::find_extension();
        const auto state = read_state();
        if (!state || (state->flags & LVSD_IPVS_FIREWALL_HOOKS) == 0) {
            forget();
            return {.judgements = Judgements(), .has_no_firewall = state.has_value()};
        }

        auto legacy_nat = read_legacy_nat();
        const bool is_current = ruleset_ && state->serial == state_.serial && ruleset_->legacy_nat == legacy_nat;
        if (is_current && !has_new_servers && std::ranges::equal(paths, judged_, {}, {}, &Judged::value_type::first))
            return {};

        if (!is_current && !(has_only_new_members(*state) && ruleset_->legacy_nat == legacy_nat)) {
            forget();
            auto read = read_nftables();
            if (!read) return failure(paths, read.error());
            read->legacy_nat = std::move(legacy_nat);
            ruleset_ = std::move(*read);
        }

        state_ = *state;
        auto judgements = update(paths);
        const int error = send_permits(paths, judgements);
        was_stale_ = error == ESTALE;
        if (error == 0) return {.judgements = std::move(judgements)};
        if (was_stale_) return {.is_stale = true};
        forget();
        return failure(paths, fail_errno(error, "give permits").error());
    }

private:
    struct State {
        std::uint32_t serial = 0, flags = 0;
    };
    using Judged = std::map<Path, Judgement>;

    void forget() {
        ruleset_.reset();
        judged_.clear();
    }

    // A transaction ends with a notification of its own, which raises the serial number once more. So a permit does not
    // outlive a change whose notification comes after this call. A stale round may have read the notifications already.
    bool has_only_new_members(const State& state) {
        const auto kind = ruleset_ ? changes_.read(*ruleset_) : changes_.read({});
        const bool is_explained = kind == Changes::Kind::members || (kind == Changes::Kind::none && was_stale_);
        return ruleset_ && state.flags == state_.flags && is_explained;
    }

    // An older module applies a permit to every source address and port.
    [[nodiscard]] bool knows_sources() const { return (state_.flags & LVSD_IPVS_FIREWALL_SOURCES) != 0; }
    [[nodiscard]] Path as_permitted(Path path) const {
        if (!knows_sources()) path.sources.clear();
        return path;
    }

    static Round failure(const std::vector<Path>& paths, const Error& error) {
        Judgements out;
        for (const auto& path : paths)
            out[path.service].blocker = "lvsd cannot judge the firewall: " + to_string(error);
        return {.judgements = std::move(out)};
    }

    template <class Write>
    int ask(std::uint8_t command, Write write, const netlink::Socket::Handler& handler = {}) {
        codec::Bytes request;
        codec::put_request({.family = family_}, command, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, request, write);
        return socket.request(request, handler).error;
    }

    // Nothing: the module is not ours or too old, or it has no service.
    std::optional<State> read_state() {
        std::optional<State> out;
        const auto take = [&out](nlmsghdr& answer) {
            auto bytes = netlink::view_of(answer);
            const auto message = codec::next_message(bytes);
            if (!message) return;
            const codec::Attributes<LVSD_IPVS_ATTR_END - 1> top(message->attributes);
            out = State{top.number<std::uint32_t>(LVSD_IPVS_ATTR_FIREWALL_SERIAL).value_or(0),
                        top.number<std::uint32_t>(LVSD_IPVS_ATTR_FIREWALL_FLAGS).value_or(0)};
        };
        const auto nothing = [](codec::Bytes&) {};
        return family_ != 0 && ask(LVSD_IPVS_CMD_GET_FIREWALL, nothing, take) == 0 ? out : std::nullopt;
    }

    // Judges only the new paths. One server with a blocker stops its whole service.
    Judgements update(const std::vector<Path>& paths) {
        const Tracking tracking{.is_on = (state_.flags & LVSD_IPVS_FIREWALL_TRACKED) != 0,
                                .is_loose = (state_.flags & LVSD_IPVS_FIREWALL_LOOSE) != 0};

        auto before = std::exchange(judged_, {});
        Judgements judgements;
        for (const auto& path : paths) {
            judged_.insert(before.extract(path));
            const auto [found, is_new] = judged_.try_emplace(path);
            if (is_new) found->second = judge(*ruleset_, tracking, as_permitted(path));
            merge(judgements[path.service], found->second);
        }
        return judgements;
    }

    void put_permit(codec::Writer& out, const Path& path, const Judgement& judgement) const {
        std::uint8_t flags = 0;
        if (path.forward == model::Forward::fullnat) flags |= LVSD_IPVS_PERMIT_FULLNAT;
        if (!judgement.is_steady_only && (state_.flags & LVSD_IPVS_FIREWALL_KNOWS_WHOLE) != 0)
            flags |= LVSD_IPVS_PERMIT_WHOLE;
        const auto method = model::is_nat(path.forward) ? model::Forward::nat : path.forward;
        const lvsd_ipvs_permit permit{.least_port = judgement.blocker.empty() ? judgement.least_port : std::uint16_t{0},
                                      .method = static_cast<std::uint8_t>(method),
                                      .flags = flags};

        const auto service = out.begin(LVSD_IPVS_ATTR_SERVICE);
        codec::put_key(out, path.service);
        out.end(service);
        out.bytes(LVSD_IPVS_ATTR_PERMIT, &permit, sizeof permit);
        if (knows_sources())
            out.bytes(LVSD_IPVS_ATTR_PERMIT_PORTS, &judgement.source_ports, sizeof judgement.source_ports);
        const auto server = out.begin(LVSD_IPVS_ATTR_SERVER);
        codec::put_dest_key(out, {path.server});
        out.end(server);
    }

    // Returns 0 or an errno. A request holds the lock of the module's table, so it is short.
    int send_permits(std::span<const Path> paths, const Judgements& judgements) {
        constexpr std::size_t kAtOnce = 256;
        for (std::size_t at = 0; at < paths.size(); at += kAtOnce) {
            const auto write = [&](codec::Bytes& bytes) {
                codec::Writer out(bytes);
                out.u32(LVSD_IPVS_ATTR_FIREWALL_SERIAL, state_.serial);
                for (const auto& path : paths.subspan(at, std::min(kAtOnce, paths.size() - at)))
                    put_permit(out, path, judgements.at(path.service));
            };
            if (const int error = ask(LVSD_IPVS_CMD_SET_PERMITS, write); error != 0) return error;
        }
        return 0;
    }

    std::uint16_t family_ = 0;
    Changes changes_;
    bool was_stale_ = false;
    State state_;  // as it was before `ruleset_` was read or confirmed
    std::optional<Ruleset> ruleset_;
    Judged judged_;  // these paths have their permits
};

Permits::Permits(asio::io_context& loop, Callbacks callbacks)
    : callbacks_(std::move(callbacks)), worker_(loop), pause_(loop), socket_(loop) {}

void Permits::on_module() {
    has_no_firewall_ = false;
    on_table(true);
}

// Without a change, the round finds what the module cannot report: a sysctl, or a table of iptables-legacy.
void Permits::on_table(bool has_changed) {
    has_new_servers_ |= has_changed;
    if (!has_no_firewall_ || !has_changed) schedule();
}

void Permits::schedule() {
    is_due_ = true;
    if (!is_running_ && !pause_.is_pending()) start();
}

void Permits::start() {
    is_due_ = false;
    auto paths = callbacks_.paths();
    if (paths.empty()) {
        has_no_firewall_ = false;  // the next server needs a round
        return;
    }

    if (!rounds_ || !rounds_->socket.is_open()) rounds_ = std::make_shared<Rounds>();
    is_running_ = true;
    const auto run = [rounds = rounds_, all = std::move(paths), is_new = std::exchange(has_new_servers_, false)] {
        const auto begun = monotonic_now();
        auto finished = rounds->run(all, is_new);
        finished.took = monotonic_now() - begun;
        return finished;
    };
    worker_.run(run, [this](Round round) { finish(std::move(round)); });
}

void Permits::finish(Round round) {
    is_running_ = false;
    is_due_ |= round.is_stale;
    const bool is_as_before = has_no_firewall_ && round.has_no_firewall;
    has_no_firewall_ = round.has_no_firewall;

    pause_.start(std::max<Duration>(9 * round.took, std::chrono::milliseconds(100)), [this] {
        if (is_due_) start();
    });
    await_change();
    if (round.judgements && !is_as_before) callbacks_.on_judged(std::move(*round.judgements));
}

void Permits::await_change() {
    // Without the descriptor, the next comparison of the table finds the change.
    if (!socket_.is_open()) (void)socket_.open(Fd(::fcntl(rounds_->socket.fd(), F_DUPFD_CLOEXEC, 0)));

    socket_.await_readable([this] {
        if (is_running_) return;  // these are the answers to the worker

        bool has_changed = false;
        rounds_->socket.read(16, [&has_changed](nlmsghdr&) { has_changed = true; });
        has_no_firewall_ &= !has_changed;
        await_change();
        if (has_changed) schedule();
    });
}

}  // namespace lvs::firewall
