// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs one sd_bus connection on the Asio loop: it serves the objects and sends the signals. The connection to the bus
// and every client of the private socket are Links. Private to lvs_dbus.
//
// Owner: the bus link or the listener. Pending handlers do not keep a Link alive, so the owner can destroy it at any
// time. on_closed is called from the loop, never from inside a member function of the Link.
#pragma once

#include <systemd/sd-bus.h>

#include <array>
#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/api/dbus/frame_guard.hpp"
#include "lvsd/api/dbus/io/accounts.hpp"
#include "lvsd/api/dbus/io/call_scheduler.hpp"
#include "lvsd/api/dbus/io/objects.hpp"
#include "lvsd/api/dbus/io/outbox.hpp"
#include "lvsd/api/dbus/io/polkit.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/status/cluster_view.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::dbus {

using BusPtr = std::unique_ptr<sd_bus, Freer<sd_bus_close_unref>>;

inline constexpr const char* kLimitsExceeded = "org.linuxvirtualserver.Lvsd1.Error.LimitsExceeded";

// The current objects, which all Links share. Owned by BusServer, outlives every Link.
struct Published {
    static constexpr std::size_t kSubscribersMax = 16;
    std::unique_ptr<const Objects> objects;
    const status::ClusterView* view = nullptr;  // it has the trends; null: there are none
    const events::Stream* events = nullptr;     // null: there are none
    std::function<void(const events::Query&, Reply)> on_timeline;
    Places timeline_readers{{.all = 24, .reserved = 8, .per_user = 8}};
    Places subscribers{{.all = kSubscribersMax, .reserved = 4, .per_user = 8}};  // on the private socket
    CommandHandler on_command;
    std::function<void(const status::Selection&, bool)> before_answer;  // see BusServer::on_call()
    Polkit polkit;
    std::unique_ptr<Accounts> accounts;    // never null
    std::unique_ptr<CallScheduler> calls;  // never null
    // The calls from the bus that wait for their turn. A client of the private socket has at most one.
    Places bus_calls{{.all = 1024, .reserved = 256, .per_user = 256}};
};

class Link : public std::enable_shared_from_this<Link> {
public:
    enum class Role : std::uint8_t {
        bus,     // our connection to a bus daemon, which limits its clients
        client,  // a client of the private socket; lvsd enforces the limits
    };
    static constexpr std::size_t kPersonsMax = 256;
    static constexpr std::uint64_t kQueueMax = 64;        // bus: unsent messages before signals wait
    static constexpr std::chrono::seconds kStallMax{10};  // client: closed if it reads nothing for this time
    static constexpr std::size_t kChangesMax = 25'000;    // subscriber without rights: closed by a larger update

    using Closed = std::function<void(const std::string& why)>;

    // `socket` is a second descriptor of sd-bus's connection. The Link waits on it, and reads a client's bytes from it.
    // It passes these bytes to sd-bus through `feed`, which is not set for the bus.
    Link(asio::io_context& loop, Published& published, Role role, BusPtr bus, Fd socket, Fd feed, Closed on_closed);
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;

    // Publishes the objects and begins to serve. Returns an error if sd-bus refuses the objects.
    [[nodiscard]] Result<void> start();

    // Queues the signals for these changes, unless the link is closed or has not subscribed. More than kChangesMax
    // changes at once close the link of a client that is no admin.
    void notify(std::span<const Change> changes);

    // Sends the new events of the stream in a later turn of the loop, unless the link is closed or has not subscribed.
    void on_event();

    // Closes the connection, and drops the waiting calls without an answer. It does not call `on_closed`.
    void stop();

    // Lets the link read and write in a later turn of the loop. Call it after sending a message on bus().
    void schedule_pump();

    // Returns the connection, or null once the link is stopped or lost.
    [[nodiscard]] sd_bus* bus() const { return bus_.get(); }

    [[nodiscard]] const Objects& objects() const { return *published_.objects; }
    [[nodiscard]] Published& published() const { return published_; }
    [[nodiscard]] Role role() const { return role_; }

    // Records the peer of the private socket. An admin may then send messages of up to FrameGuard::kDraftMax bytes.
    void set_client(const Credentials& client);

    // Records the person for whom the sender of `call` says that it acts. Beyond kPersonsMax senders, it forgets the
    // oldest.
    void set_acting_for(sd_bus_message* call, std::string person);

    // Returns the person for whom the sender of `call` acts. Empty: it has named none.
    [[nodiscard]] std::string acting_for(sd_bus_message* call) const;

    // Returns the peer of the private socket, or nothing on the link to the bus.
    [[nodiscard]] const std::optional<Credentials>& client() const { return client_; }

    // Lets the receiver get signals. Returns false if the private socket has too many subscribers already.
    [[nodiscard]] bool subscribe();

    // Returns the number of messages that sd-bus has not written yet, or 0 if the link is closed.
    [[nodiscard]] std::uint64_t unsent() const;

    // Keeps `call` until the returned function is called. That function calls `send` if the link is still open.
    // Meanwhile a client's next request waits.
    // Call the function at most once. If `send` returns a negative errno, the caller gets that as its error.
    [[nodiscard]] Reply defer(sd_bus_message* call, int (*send)(const Link&, sd_bus_message*, const Answer&));

    // Sets a received message aside until it is its sender's turn. Then sd-bus dispatches it a second time.
    // On the bus, the sender gets LimitsExceeded instead if too many calls wait, or if it is no admin and its arguments
    // are too large.
    void queue(sd_bus_message* message);

    // Returns whether this is the second dispatch of `message`.
    [[nodiscard]] bool is_serving(const sd_bus_message* message) const { return message == serving_; }

    // Returns the sender of the message that is being served, or nothing if the bus has not named it.
    [[nodiscard]] const std::optional<Credentials>& caller() const { return caller_; }

private:
    using Deferred = std::list<std::unique_ptr<sd_bus_message, decltype(&sd_bus_message_unref)>>;

    void await_turn(Deferred::iterator message, const std::optional<Credentials>& sender);
    void refuse_waiting(Deferred::iterator message, const char* why);
    void serve(Deferred::iterator message, const std::optional<Credentials>& sender);
    void pump();
    int process();           // runs sd-bus for one turn; 0: idle, < 0: connection lost
    int process_requests();  // clients: hand over one message at a time
    int send_signals();
    int send_events();
    void begin_events();  // skips earlier events; ReadEvents() still returns them
    int emit(const Outbox::Item& item);
    int read_client();
    int feed_bus();  // > 0: bytes were handed to sd-bus
    [[nodiscard]] bool wants_input() const;
    void arm();
    void arm_timer();
    void watch_stall();
    void lose(int error, const char* what);

    asio::io_context& loop_;
    Published& published_;
    Role role_;
    BusPtr bus_;
    FdWatch socket_;
    Fd feed_;
    Timer timer_;
    Timer stall_timer_;
    Closed on_closed_;
    Outbox outbox_;
    Deferred deferred_;  // the messages that wait for their turn or for their answer
    const sd_bus_message* serving_ = nullptr;
    std::optional<Credentials> caller_;
    FrameGuard guard_;
    std::vector<std::uint8_t> inbox_;  // read from the client, not yet handed over; at most kChunk
    std::uint64_t sent_event_ = 0;     // the last one sent; the rest waits in the stream until the receiver reads
    bool subscribed_ = false;
    Place subscription_;  // only on the private socket
    std::optional<Credentials> client_;
    std::list<std::pair<std::string, std::string>> persons_;  // sender and person; the oldest first
    bool stall_armed_ = false;
    bool is_overrun_ = false;  // it has missed changes, so the next turn closes it
    bool closed_ = false;
    bool pump_scheduled_ = false;
};

// Sends `event` as the signal Manager.Event. Returns a negative errno if sd-bus fails.
[[nodiscard]] int emit_event(sd_bus* bus, const events::Event& event);

// Handles Manager.ReadEvents(): replies with the events after a sequence number, at most 1,000 of them. `userdata` is
// the manager's View. Returns a negative errno if sd-bus fails.
int read_events(sd_bus_message* m, void* userdata, sd_bus_error* error);
// The D-Bus signature of an event, and the names of its parts as sd-bus wants them.
inline constexpr const char* kEventSignature = "ttssssssssa{ss}";
inline constexpr const char* kEventNames =
    "sequence\0time\0name\0severity\0subject\0object\0message\0from\0to\0reason\0details\0";

// The Link that received a message. Call it only inside a callback of an object of publish_objects().
[[nodiscard]] Link& link_of(sd_bus_message* m);

// Adds the object tree to the bus of `link`. Returns a negative errno if sd-bus fails.
[[nodiscard]] int publish_objects(Link& link);

}  // namespace lvs::dbus
