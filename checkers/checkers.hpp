// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_checkers: decides whether a server is healthy. Without sockets, clocks or processes.
//
//   CheckSpec --make_plan--> Plan --start--> Probe --steps--> Verdict --HealthCounter--> up / down
//                                              ^                          |
//                          driver (lvs_checkers_io): bytes, deadline   Schedule: when next
//
//   Plan           the parsed keys of a check. Immutable, and shared by all checks with the same kind and keys. Owners:
//                  these checks and their running probes.
//   Probe          one run. It is told what happened (connected, data, end, error, deadline) and answers with bytes
//                  to send or with a Verdict. It reads no clock: the driver owns ONE absolute deadline for the whole
//                  run, so a server that drips bytes cannot prolong it.
//   Verdict        ok, failed or unchecked, with a reason for people. "unchecked" means that this host could not run
//                  the check (no file descriptor left). It does not change the health.
//   HealthCounter  counts verdicts: `rise` successes in a row make a server up, `fall` failures make it down.
//   Assessment     adds the Finding: the role, and why the check fails. "Full" or "login refused" changes no health.
//   Schedule       when a check runs: at a fixed interval, with a phase derived from a hash of the check. So the times
//                  survive a reload or a restart of the worker, and many checks spread over the interval.
//
// A kind is one small file (tcp.cpp, http.cpp, ...) that defines its keys, its documentation and its Plan;
// the list is in kinds.cpp. Every kind limits how much it reads from a server, and quotes the server's text in a
// reason.
//
// Probes run in a process of their own (worker_main.cpp), driven by driver.hpp. wire.hpp is the protocol between this
// worker and the daemon, and client.hpp is the daemon's side. Everything but sql/io runs on one thread.
//
// Standards: RFC 9293 (TCP), 9112, 9113 (HTTP), 8446 (TLS), 5321, 3207 (SMTP), 1035 (DNS), 792, 4443 (ICMP).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"
#include "lvsd/base/runner/command.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/finding.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/config/model/position.hpp"

namespace lvs::checkers {

// ---- the definition of a check ----------------------------------------------------------------------------

using model::CheckId;
using model::Finding;
using model::Health;
using model::Position;
using model::ReportedRole;
using model::RoleSource;
using model::ServerCondition;

// A server can ask for no new connections (drain) or for maintenance (maint). Both come with a weight of 0 percent and
// are no failures. A check of a role has two more: the server passes and says that it is the only one to take writes
// (primary), or it fails only because it has another role (standby).
enum class Advice : std::uint8_t { none, drain, maint, primary, standby };
[[nodiscard]] std::string_view to_string(Advice advice);

// A configured check and its target. `target` is already computed from `address`, `port` and `via`.
struct CheckSpec : model::Check {
    CheckId id{};
    Endpoint target{};
    // The weight and advice that the server asked for last. They count until a run has another result.
    std::optional<std::uint16_t> initial_weight_percent{};
    Advice initial_advice = Advice::none;
    // For a check through the service: the firewall mark directs the probe to this real server, regardless of `target`.
    // The default source address is that of the route to this server.
    std::optional<IpAddress> via_server{};
    Finding initial_finding{};
    friend bool operator==(const CheckSpec&, const CheckSpec&) = default;
};

// True if two checks differ only in their id and initial state. One run then serves both.
[[nodiscard]] bool same_check(const CheckSpec& a, const CheckSpec& b);

// A hash that is equal for checks that same_check() accepts, and the same in every process.
[[nodiscard]] std::uint64_t identity(const CheckSpec& spec);

// Finds errors that the key table does not rule out: an unknown kind, a timeout of zero, a line break in a path. It
// returns the first one, with a text for the operator.
[[nodiscard]] Result<void> validate(const CheckSpec& spec);

// Fails with invalid_argument if a time, `rise` or `fall` is out of range, if the texts are too long for a message, or
// if source and target have different families. Unlike validate(), it ignores the kind and its own keys.
[[nodiscard]] Result<void> validate_settings(const CheckSpec& spec);

// The kinds of checks there are, with their keys, for the configuration and the manual.
[[nodiscard]] std::span<const KindSpec> kinds();

// ---- one run ----------------------------------------------------------------------------------------------

enum class Outcome : std::uint8_t { ok, failed, unchecked };
[[nodiscard]] std::string_view to_string(Outcome outcome);

// Longest reason; longer ones are cut. A reason is printable ASCII.
inline constexpr std::size_t kMaxReason = 200;

// The result of one run.
struct Verdict {
    Outcome outcome = Outcome::failed;
    std::string reason;
    std::optional<std::uint16_t> weight_percent = std::nullopt;   // percent of the configured weight; 0 = drain
    std::optional<std::int32_t> certificate_days = std::nullopt;  // until the server's certificate expires
    bool certificate_expires_soon = false;                        // as tls::expires_soon() says
    Advice advice = Advice::none;
    // A run that fails with an obstacle got no answer. A run that passes with one got its answer in another way.
    Finding finding{};
    std::optional<Position> position{};  // only from a check that asks a database for its role, if the server tells it
    std::optional<Endpoint> named_primary = std::nullopt;  // the answer of a Voter
    bool counts_as_up = false;                             // only if unchecked: the check becomes up all the same

    // These make a verdict with the outcome ok, failed and unchecked. They cut `why` to kMaxReason bytes, and put a dot
    // in place of each byte that is not printable ASCII.
    [[nodiscard]] static Verdict good(std::string why);
    [[nodiscard]] static Verdict bad(std::string why, ServerCondition condition = ServerCondition::unfit);
    [[nodiscard]] static Verdict skipped(std::string why);
};

// The next step of a probe: send bytes (valid until the next call into the probe), wait for more input, or end.
struct Step {
    std::string_view output{};
    std::optional<Verdict> verdict{};

    [[nodiscard]] static Step wait() { return {}; }
    [[nodiscard]] static Step send(std::string_view bytes) { return {bytes, std::nullopt}; }
    [[nodiscard]] static Step done(Verdict verdict) { return {{}, std::move(verdict)}; }
};

// How far a run had come when it was cut short.
struct Progress {
    bool connected = false;
    std::uint64_t received = 0;  // bytes
    Duration timeout{};
    bool is_datagram = false;  // the run uses UDP
};

// The last bytes of a TCP connection. io/closer.hpp sends them after the verdict.
struct Goodbye {
    std::string request{};       // The protocol's last message, such as QUIT. It may be empty.
    bool server_closes = false;  // By the protocol, the server now closes the connection.
    std::string close_notify{};  // With TLS, the alert that precedes the FIN.
};

// The protocol of one run, without input or output of its own. The driver reports each event, and the probe returns the
// next step or the verdict.
class Probe {
public:
    Probe() = default;
    Probe(const Probe&) = delete;
    Probe& operator=(const Probe&) = delete;
    virtual ~Probe() = default;

    // Returns the first step, after the socket has connected. A server that speaks first needs Step::wait().
    virtual Step on_connected() = 0;

    // Takes the next bytes of the stream, or one datagram. A wrong answer gives a step with a failed verdict.
    virtual Step on_data(std::span<const std::uint8_t> bytes) = 0;

    // The peer has closed the connection, so the probe must decide now. By default the run fails.
    virtual Verdict on_eof(const Progress& progress);

    // Judges a failure of the transport; `error_number` is an errno. By default the run fails, but it is unchecked if
    // this host lacks a resource.
    virtual Verdict on_error(int error_number, const Progress& progress);

    // Returns how much longer than its timeout the run may last, because the server has announced a pause. The plan
    // limits that time, whatever the server sends. By default it is 0.
    [[nodiscard]] virtual Duration extra_time() const { return {}; }

    // Judges a run whose time is over. By default the run fails, with "no connection in" or "no response in".
    virtual Verdict on_deadline(const Progress& progress);

    // Judges the end of the plan's command, for Transport::command. By default the run is unchecked.
    virtual Verdict on_command(const runner::CommandEnd& end);

    // Judges the plan's fact, for Transport::local. The verdict counts at once, regardless of `rise` and `fall`. By
    // default the run is unchecked.
    virtual Verdict on_file(const runner::WatchedFile& file);

    // Returns the goodbye that the protocol allows at this point. It is the last call into a connected probe, and comes
    // however the run ends: with any verdict, or without one. By default it is empty.
    virtual Goodbye goodbye() { return {}; }
};

// The transport of a run. With icmp, the probe exchanges whole ICMP messages with the target, starting at the type
// byte. It fills in the identifier, the sequence number and, for IPv4, the checksum (for IPv6 the kernel does). It
// receives all echo replies from the target, including replies to other programs. ICMP errors arrive by on_error().
// command and local have no socket: the daemon (client.hpp) runs the plan's command or watches its fact, and
// the probe gets the outcome.
enum class Transport : std::uint8_t { tcp, udp, icmp, command, local };

// The facts of this host that a check of Transport::local can ask for. The probe gets each as a runner::WatchedFile,
// whose error is 0 if the thing exists and ENOENT if it does not. The text of an error may say more.
struct LocalFile {
    std::string path;
};
struct LocalProcess {
    std::string name;
};
struct LocalRoute {
    Prefix to;
    std::uint32_t table = 0;
};
using LocalFact = std::variant<LocalFile, LocalProcess, LocalRoute>;

class Plan;
using PlanPtr = std::shared_ptr<const Plan>;

// Another host that each run asks about its target, at the same time: a Sentinel.
struct Voter {
    Endpoint address;
    PlanPtr plan;
};

// The parsed keys of a check. It starts a Probe for each run.
class Plan {
public:
    Plan() = default;
    Plan(const Plan&) = delete;
    Plan& operator=(const Plan&) = delete;
    virtual ~Plan() = default;

    [[nodiscard]] virtual Transport transport() const { return Transport::tcp; }

    // True if a TCP connection ends with a reset, and not in order. `has_header`: it begins with a PROXY header.
    [[nodiscard]] virtual bool closes_by_reset(bool /*has_header*/) const { return false; }

    // Returns the command that a check of Transport::command runs. The caller sets its timeout. Other plans return an
    // empty one.
    [[nodiscard]] virtual runner::Command command(const Endpoint& target) const;

    // Returns the fact that a check of Transport::local asks for. Other plans return a file without a path.
    [[nodiscard]] virtual LocalFact fact() const { return {}; }

    // Returns the probe for one run. It is null only for an SQL check. The plan must outlive the probe.
    // `seed` is for probes that need a number that an attacker cannot guess.
    [[nodiscard]] virtual std::unique_ptr<Probe> start(const Endpoint& target, std::uint64_t seed) const = 0;

    // Returns the other hosts that each run asks about the target. Empty: the target's own verdict counts.
    [[nodiscard]] virtual std::span<const Voter> voters() const { return {}; }

    // Joins the target's own verdict with the votes that have come so far. Returns nothing only to wait for more. By
    // default it returns `own`.
    [[nodiscard]] virtual std::optional<Verdict> count_votes(const Endpoint& target, const Verdict& own,
                                                             std::span<const Verdict> votes) const;
};

// Parses the keys of a check. Fails if the kind is unknown or a key is invalid.
[[nodiscard]] Result<PlanPtr> make_plan(std::string_view kind, const Params& params);

// Whether checks of this kind log in with a vendor's library. They have no Probe, and run in lvsd-dbchecker
// (sql/sql.hpp).
[[nodiscard]] bool is_sql(std::string_view kind);

// The errno by which the daemon refuses a socket because answers from the target, an address of this host, would be
// dropped by the kernel.
inline constexpr int kAnswersAreRefused = 76;  // ENOTUNIQ

// Whether the run's socket needs a privilege the worker does not have: a mark, a device, ICMP. The daemon
// makes such sockets (privileged_socket.hpp) and hands them to the worker ready-made, one for each run.
[[nodiscard]] bool needs_privileged_socket(const CheckSpec& spec, Transport transport);

// ---- health and schedule ----------------------------------------------------------------------------------

// Counts results: `rise` successes in a row make the state up, and `fall` failures in a row make it down.
class HealthCounter {
public:
    // Asserts that `rise` and `fall` are above 0.
    HealthCounter(std::uint32_t rise, std::uint32_t fall, Health initial);

    // Counts one result, and returns true if the state has changed. From `unknown` the first result decides.
    bool on_result(bool ok);

    // Sets the state, and forgets the results that contradicted the old one.
    void reset(Health state) { *this = {rise_, fall_, state}; }

    [[nodiscard]] Health state() const { return state_; }

    // Results in a row that contradict the state.
    [[nodiscard]] std::uint32_t against() const { return against_; }

    // True if the state is unknown or the last result contradicts it.
    [[nodiscard]] bool is_settling() const { return state_ == Health::unknown || against_ != 0; }

private:
    std::uint32_t rise_;
    std::uint32_t fall_;
    std::uint32_t against_ = 0;
    Health state_;
};

// The advice that counts after a run. `health` has counted the run, and `standby` too if the run has failed. A standby
// stays one until it is up, or until `fall` runs in a row have got no role. A primary ceases to be one with its first
// failure. A success of a server that is up resets `standby` to down.
[[nodiscard]] Advice settled_advice(const Verdict& verdict, const HealthCounter& health, HealthCounter& standby);

// The result of a check over all its runs: the health, and the weight, advice, finding and position that count.
class Assessment {
public:
    // Begins with the initial state of `spec`. With Transport::local, `rise` and `fall` of the health are 1.
    Assessment(const CheckSpec& spec, Transport transport);

    // Counts the verdict of a run. Returns true if the health, the weight, the advice or the finding has changed. An
    // unchecked run changes nothing, except as Verdict::counts_as_up says.
    bool on_verdict(Verdict verdict);

    [[nodiscard]] const HealthCounter& health() const { return health_; }

    // The last verdict, with the weight, advice, finding and position that count. Before the first run it is unchecked, with the
    // reason "not checked yet".
    [[nodiscard]] const Verdict& last() const { return last_; }

private:
    void count(Verdict& verdict);
    void hold(Verdict& verdict);
    [[nodiscard]] ServerCondition settled_condition(const Verdict& verdict) const;

    HealthCounter health_;
    HealthCounter standby_;  // while the check is down: whether the server still answers with another role
    HealthCounter present_;  // down: the target is gone
    Verdict last_{.outcome = Outcome::unchecked, .reason = "not checked yet"};
    Finding answer_;           // from the last run that got a role
    bool was_denied_ = false;  // that run failed
};

// The times at which a check starts: a fixed interval, with a phase and a jitter that follow from the seed.
class Schedule {
public:
    // `seed` is the check's identity. `jitter` is cut to interval / 4. Asserts that the interval is positive and the
    // jitter is not negative.
    Schedule(Duration interval, Duration jitter, std::uint64_t seed);

    // The first scheduled start after `time`.
    [[nodiscard]] Time next_after(Time time) const;

    // The start that follows one at `started`: at least half an interval later.
    [[nodiscard]] Time following(Time started) const { return next_after(started + interval_ / 2); }

private:
    [[nodiscard]] Time start_of(std::int64_t round) const;
    Duration interval_;
    Duration jitter_;
    std::uint64_t seed_;
};

}  // namespace lvs::checkers
