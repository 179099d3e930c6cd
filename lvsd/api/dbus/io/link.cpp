// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/link.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "lvsd/api/dbus/io/arguments.hpp"
#include "lvsd/api/dbus/io/properties.hpp"

namespace lvs::dbus {
namespace {

constexpr int kTurn = 64;              // messages per turn of the loop, so that other handlers do not wait long
constexpr std::size_t kChunk = 16384;  // bytes read from a client at once
constexpr auto kNoTimeout = UINT64_MAX;

std::string sender_of(sd_bus_message* call) {
    const char* sender = sd_bus_message_get_sender(call);
    return sender != nullptr ? sender : "";
}

// Lets sd-bus dispatch a received message once more, and returns as sd-bus does. It may have other work to do first.
int dispatch_again(sd_bus* bus, sd_bus_message* message) {
    int r = sd_bus_enqueue_for_read(bus, message);
    std::uint64_t unread = 1;
    while (r >= 0 && unread > 0) {
        r = sd_bus_process(bus, nullptr);
        if (r >= 0) r = sd_bus_get_n_queued_read(bus, &unread);
    }
    return r;
}

}  // namespace

Link::Link(asio::io_context& loop, Published& published, Role role, BusPtr bus, Fd socket, Fd feed, Closed on_closed)
    : loop_(loop),
      published_(published),
      role_(role),
      bus_(std::move(bus)),
      socket_(loop),
      feed_(std::move(feed)),
      timer_(loop),
      stall_timer_(loop),
      on_closed_(std::move(on_closed)) {
    LVS_ASSERT(socket_.open(std::move(socket)));
}

Result<void> Link::start() {
    subscribed_ = role_ == Role::bus;
    begin_events();
    const int r = publish_objects(*this);
    if (r < 0) return fail_errno(-r, "publish D-Bus objects");
    schedule_pump();
    return {};
}

void Link::stop() {
    closed_ = true;
    timer_.cancel();
    stall_timer_.cancel();
    socket_.close();
    deferred_.clear();
    bus_.reset();
}

void Link::set_client(const Credentials& client) {
    client_ = client;
    if (client.is_admin()) guard_.allow_drafts();
}

void Link::set_acting_for(sd_bus_message* call, std::string person) {
    const auto sender = sender_of(call);
    std::erase_if(persons_, [&sender](const auto& each) { return each.first == sender; });
    if (persons_.size() == kPersonsMax) persons_.pop_front();
    persons_.emplace_back(sender, std::move(person));
}

std::string Link::acting_for(sd_bus_message* call) const {
    for (const auto& [sender, person] : persons_)
        if (sender == sender_of(call)) return person;
    return {};
}

bool Link::subscribe() {
    if (subscribed_) return true;
    if (client_) subscription_ = published_.subscribers.take(*client_);
    if (!subscription_) return false;
    subscribed_ = true;
    begin_events();
    return true;
}

std::uint64_t Link::unsent() const {
    std::uint64_t messages = 0;
    return sd_bus_get_n_queued_write(bus_.get(), &messages) < 0 ? 0 : messages;
}

Reply Link::defer(sd_bus_message* call, int (*send)(const Link&, sd_bus_message*, const Answer&)) {
    // The socket of a client is not read until its answer is sent, which can take hours. Without this watch, a client
    // that was killed would count against the limit of connections all that time.
    if (role_ == Role::client) socket_.await_hangup([this] { shared_from_this()->lose(ECONNRESET, "connection"); });

    const auto kept = deferred_.emplace(deferred_.end(), sd_bus_message_ref(call), &sd_bus_message_unref);
    return [weak = weak_from_this(), kept, send](const Answer& answer) {
        const auto self = weak.lock();
        if (!self || self->closed_) return;
        if (const int r = send(*self, kept->get(), answer); r < 0) sd_bus_reply_method_errno(kept->get(), r, nullptr);
        self->deferred_.erase(kept);
        self->schedule_pump();
    };
}

void Link::notify(std::span<const Change> changes) {
    if (!subscribed_ || closed_) return;

    // Each subscriber gets its own copy of the changes, so a few users could multiply the cost of a large update.
    if (client_ && !client_->is_admin() && changes.size() > kChangesMax) {
        is_overrun_ = true;  // this link may be in the middle of a call
        schedule_pump();
        return;
    }

    for (const auto& change : changes)
        outbox_.put(change);
    schedule_pump();
}

void Link::begin_events() {
    if (published_.events != nullptr) sent_event_ = published_.events->newest();
}

void Link::on_event() {
    if (subscribed_ && !closed_) schedule_pump();
}

// ---- the queue of calls -----------------------------------------------------------------------------------

void Link::queue(sd_bus_message* message) {
    const auto kept = deferred_.emplace(deferred_.end(), sd_bus_message_ref(message), &sd_bus_message_unref);
    if (client_) {
        await_turn(kept, client_);
        return;
    }

    published_.accounts->find_sender(message, [weak = weak_from_this(), kept](const auto& sender) {
        const auto self = weak.lock();
        if (self && !self->closed_) self->await_turn(kept, sender);
    });
}

void Link::await_turn(Deferred::iterator message, const std::optional<Credentials>& sender) {
    const auto caller = sender.value_or(Credentials{.user = kNoUser});

    // All users share the connection to the bus, so lvsd must go on reading it.
    // It limits the calls that it stores instead.
    Place place;
    if (role_ == Role::bus) {
        place = published_.bus_calls.take(caller);
        if (!place) {
            refuse_waiting(message, "Too many calls wait; try again, or use the private socket");
            return;
        }
        if (!caller.is_admin() && !arguments_fit(message->get(), FrameGuard::kRequestMax)) {
            refuse_waiting(message, "The arguments are too large for a user without rights");
            return;
        }
    }

    published_.calls->add(caller, [weak = weak_from_this(), message, sender, place] {
        const auto self = weak.lock();
        if (self && !self->closed_) self->serve(message, sender);
    });
}

void Link::refuse_waiting(Deferred::iterator message, const char* why) {
    sd_bus_reply_method_errorf(message->get(), kLimitsExceeded, "%s", why);
    deferred_.erase(message);
}

void Link::serve(Deferred::iterator message, const std::optional<Credentials>& sender) {
    const auto owned = std::move(*message);
    deferred_.erase(message);

    serving_ = owned.get();
    caller_ = sender;
    const int r = dispatch_again(bus_.get(), owned.get());
    serving_ = nullptr;

    if (r < 0) {
        lose(-r, "connection");
        return;
    }
    schedule_pump();
}

// ---- one turn ---------------------------------------------------------------------------------------------

void Link::pump() {
    if (closed_) return;
    if (is_overrun_) {
        lose(ENOBUFS, "too many signals");
        return;
    }

    const int received = role_ == Role::bus ? process() : process_requests();
    int sent = received < 0 ? received : send_signals();
    if (sent == 0) sent = send_events();

    if (sent < 0) {
        lose(-sent, "connection");
    } else if (sd_bus_is_open(bus_.get()) <= 0) {
        lose(ECONNRESET, "connection");
    } else if (received > 0 || sent > 0) {
        schedule_pump();
    } else {
        arm();
    }
}

int Link::process() {
    for (int i = 0; i < kTurn; ++i) {
        const int r = sd_bus_process(bus_.get(), nullptr);
        if (r <= 0) return r;
    }
    return 1;
}

// Serves a client's next request only after the previous answer is sent. So lvsd holds at most one answer per client.
int Link::process_requests() {
    for (int i = 0; i < kTurn; ++i) {
        int r = sd_bus_process(bus_.get(), nullptr);
        if (r < 0) return r;
        if (r > 0) continue;
        if (unsent() > 0 || !deferred_.empty()) return 0;
        r = feed_bus();
        if (r <= 0) return r;
    }
    return 1;
}

int Link::feed_bus() {
    if (inbox_.empty()) {
        const int r = read_client();
        if (r <= 0) return r;
    }

    // sd-bus refuses a BEGIN without authentication. It would then find other messages in the bytes than the guard.
    if (guard_.has_begun() && sd_bus_is_ready(bus_.get()) <= 0) return -EPROTO;
    const auto count = guard_.take(inbox_);
    if (!count) return -EPROTO;

    const auto written = ::send(feed_.get(), inbox_.data(), *count, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (written != static_cast<ssize_t>(*count)) return -ENOBUFS;  // cannot happen: sd-bus has emptied `feed_`
    inbox_.erase(inbox_.begin(), inbox_.begin() + written);
    return 1;
}

// Bytes read; 0 = none there now.
int Link::read_client() {
    std::array<std::uint8_t, kChunk> chunk;
    const auto got = ::recv(socket_.fd(), chunk.data(), chunk.size(), MSG_DONTWAIT);
    if (got == 0) return -ECONNRESET;
    if (got < 0) return errno == EAGAIN || errno == EINTR ? 0 : -errno;
    inbox_.assign(chunk.begin(), chunk.begin() + got);
    return static_cast<int>(got);
}

int Link::send_signals() {
    for (int i = 0; i < kTurn; ++i) {
        if (outbox_.empty() || unsent() >= kQueueMax) return 0;  // the rest goes when the receiver has read
        const int r = emit(*outbox_.take());
        if (r < 0) return r;
    }
    return 1;
}

// A slow receiver can miss events. It sees that as a gap in the sequence numbers.
int Link::send_events() {
    if (!subscribed_ || published_.events == nullptr) return 0;
    for (int i = 0; i < kTurn; ++i) {
        const auto* event = published_.events->first_after(sent_event_);
        if (event == nullptr || unsent() >= kQueueMax) return 0;
        const int r = emit_event(bus_.get(), *event);
        if (r < 0) return r;
        sent_event_ = event->sequence;
    }
    return 1;
}

int Link::emit(const Outbox::Item& item) {
    const auto* path = item.path.c_str();
    const auto* interface = interface_name(item.kind);
    int r = 0;
    if (item.removed)
        r = sd_bus_emit_interfaces_removed(bus_.get(), path, "org.freedesktop.DBus.Peer",
                                           "org.freedesktop.DBus.Introspectable", "org.freedesktop.DBus.Properties",
                                           interface, nullptr);
    if (r >= 0 && item.added) r = sd_bus_emit_object_added(bus_.get(), path);
    if (r < 0 || item.removed || item.added) return r;

    std::vector<char*> names;
    const auto table = properties(item.kind);
    for (std::size_t i = 0; i < table.size(); ++i)
        if (item.properties.test(i)) names.push_back(const_cast<char*>(table[i].name.c_str()));
    names.push_back(nullptr);
    return sd_bus_emit_properties_changed_strv(bus_.get(), path, interface, names.data());
}

// ---- waiting ----------------------------------------------------------------------------------------------

bool Link::wants_input() const {
    if (role_ == Role::client)
        return inbox_.empty() && unsent() == 0 && deferred_.empty();  // else it would be read in a busy loop
    const int events = sd_bus_get_events(bus_.get());
    return events >= 0 && (events & POLLIN) != 0;
}

// Each callback holds a reference, because the owner may drop the Link during pump().
void Link::arm() {
    if (wants_input()) socket_.await_readable([this] { shared_from_this()->pump(); });

    const int events = sd_bus_get_events(bus_.get());
    if (events >= 0 && (events & POLLOUT) != 0) {
        socket_.await_writable([this] {
            stall_armed_ = false;  // it has read something
            shared_from_this()->pump();
        });
    }

    arm_timer();
    if (role_ == Role::client) watch_stall();
}

// sd-bus's own deadlines: authentication, replies to our calls.
void Link::arm_timer() {
    std::uint64_t at_us = kNoTimeout;
    if (sd_bus_get_timeout(bus_.get(), &at_us) < 0 || at_us == kNoTimeout) {
        timer_.cancel();
        return;
    }

    const auto due = Time(std::chrono::microseconds(at_us));
    timer_.start(due - monotonic_now(), [this] { shared_from_this()->pump(); });
}

void Link::watch_stall() {
    if (unsent() == 0) {
        stall_armed_ = false;
        stall_timer_.cancel();
        return;
    }

    if (stall_armed_) return;
    stall_armed_ = true;
    stall_timer_.start(kStallMax, [this] { shared_from_this()->lose(ETIMEDOUT, "client does not read"); });
}

void Link::schedule_pump() {
    if (pump_scheduled_) return;
    pump_scheduled_ = true;
    asio::post(loop_, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        self->pump_scheduled_ = false;
        self->pump();
    });
}

void Link::lose(int error, const char* what) {
    if (closed_) return;
    stop();
    const auto why = std::string(what) + ": " + std::strerror(error);
    asio::post(loop_, [weak = weak_from_this(), why] {
        const auto self = weak.lock();
        if (self) self->on_closed_(why);
    });
}

}  // namespace lvs::dbus
