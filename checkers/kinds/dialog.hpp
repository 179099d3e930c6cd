// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks that talk to a server as its own clients do: they greet it, wait for its answer and say goodbye. So the
// server has no reason to log a warning or to block the director. dialog_kinds.cpp describes each protocol in a table:
//
//   Reader   turns the bytes of the server into lines, one for each message. For a binary protocol it describes the
//            message in words, as in "result 52 busy".
//   Rule     says at which step a line is expected, what it means, and what the check sends then.
//
// Over UDP each datagram is a message. A protocol whose requests must differ from each other writes its request from a
// DialogRun, and uses that to recognise the response (media_kinds.cpp).
//
// A protocol with a login needs code, and derives its probe from Conversation (redis.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "checkers/checkers.hpp"

namespace lvs::checkers {

// Takes the first whole message out of `pending` and returns it as a line. Returns nothing if there is none yet. If
// the bytes are not a message of the protocol, the line is "bytes " followed by these bytes.
using Reader = std::optional<std::string> (*)(std::string& pending);

// Takes the first line out of `pending`, and returns it without LF or CR LF. Returns nothing if it is incomplete.
[[nodiscard]] std::optional<std::string> read_line(std::string& pending);

// Reads like read_line(). If a binary packet begins, it takes only the first byte and returns "packet".
[[nodiscard]] std::optional<std::string> read_ssh(std::string& pending);

// The Reader for LDAP. A bind response gives "result CODE TEXT", and any other message begins with "message".
[[nodiscard]] std::optional<std::string> read_ldap(std::string& pending);

// The Reader for MQTT. A CONNACK gives "connack CODE".
[[nodiscard]] std::optional<std::string> read_mqtt(std::string& pending);

// The Reader for UDP. It takes all that is pending, which is one datagram.
[[nodiscard]] std::optional<std::string> read_datagram(std::string& pending);

// The helpers of these readers.
inline constexpr std::size_t kMaxDialogMessage = 16384;  // a longer message does not belong to the protocol

// Returns the byte at this index, or 0 behind the end.
[[nodiscard]] std::size_t byte_at(std::string_view text, std::size_t at);

// Removes the first `count` bytes from `pending`, or all if it has fewer, and returns them.
[[nodiscard]] std::string take(std::string& pending, std::size_t count);

// Empties `pending`, and returns "bytes " followed by its content.
[[nodiscard]] std::string take_all(std::string& pending);

// The probe of a dialog. It reads at most 64 KiB.
class Conversation : public Probe {
public:
    // Sends the opening. If the protocol has none, the probe waits.
    Step on_connected() final { return Step::send(output_); }

    // Passes each whole message to on_message(). Returns the verdict if there is one, and otherwise the bytes to send.
    // The run fails after 64 KiB without a verdict.
    Step on_data(std::span<const std::uint8_t> bytes) final;

    // Both fail the run. After a message, the reason says what was expected in its place.
    Verdict on_eof(const Progress& progress) final;
    Verdict on_deadline(const Progress& progress) final;

    // Returns the protocol's goodbye. It is empty if there is none, or if the server has sent no message yet.
    Goodbye goodbye() final;

protected:
    // `goodbye` is a literal that makes the server close the connection. It is empty if the protocol has none.
    Conversation(Reader read, std::string_view goodbye) : read_(read), goodbye_(goodbye) {}

    // Returns the line for a message of the Reader, or nothing to ignore it. By default it is the message itself.
    [[nodiscard]] virtual std::optional<std::string> describe(std::string message) const { return message; }

    // Takes one line. It answers with send(), or ends the run with conclude().
    virtual void on_message(const std::string& message) = 0;

    // Compares the last message with the expected one: "expected 'ok', got 'error 1045'".
    [[nodiscard]] virtual std::string mismatch() const = 0;

    void send(std::string_view bytes) { output_ += bytes; }  // in the constructor: the opening
    void conclude(Verdict verdict) { verdict_ = std::move(verdict); }

private:
    Reader read_;
    std::string_view goodbye_;
    std::string pending_;  // received and not yet read
    std::string output_;
    std::optional<Verdict> verdict_;
    std::uint64_t received_ = 0;
    bool has_message_ = false;
};

enum class Then : std::uint8_t {
    wait,        // for the next line of this step
    go_on,       // to the next step
    is_healthy,  // the check succeeds
};

struct Rule {
    std::uint8_t step = 0;    // from 0
    std::string_view begins;  // how the line begins; the first rule that fits counts
    Then then = Then::wait;
    std::string_view send = {};
    std::string_view says = {};  // the reason for the verdict; empty: Dialog::healthy
};

// The facts of one run.
struct DialogRun {
    Endpoint target;
    Transport transport = Transport::tcp;
    std::string nonce;  // 16 bytes that no other run has
    Params params;
};

// A line that no rule fits fails the check.
struct Dialog {
    Reader read = read_line;
    std::string_view opening = {};  // sent first
    std::span<const Rule> rules;
    std::string_view healthy;       // the reason of a good verdict
    std::string_view goodbye = {};  // sent last, whatever the verdict

    // Returns the opening of one run. Null: it is `opening`.
    std::string (*write)(const DialogRun& run) = nullptr;
    // Returns the line for a message of the Reader, or nothing if that answers another run. Null: it is a line already.
    std::optional<std::string> (*describe)(std::string_view message, const DialogRun& run) = nullptr;
};

// Returns a plan whose probes follow `dialog`. It is never null. `dialog` must outlive the plan.
[[nodiscard]] PlanPtr make_dialog_plan(const Dialog& dialog, Transport transport = Transport::tcp, Params params = {});

}  // namespace lvs::checkers
