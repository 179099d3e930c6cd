// SPDX-License-Identifier: GPL-2.0-or-later
//
// The request of a Stream: its sender, its head, and its progress. Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "lvsd/net/http/codec.hpp"
#include "lvsd/proxy/http/forwarded.hpp"
#include "lvsd/proxy/variables.hpp"

namespace lvs::proxy {

// The client connection of a stream.
struct Origin {
    Endpoint source;
    std::string address;   // the address of `source`, as text
    Endpoint destination;  // it has connected to this address
    bool is_encrypted = false;
    std::optional<std::string> client_subject{};  // from its verified certificate (RFC 4514); absent: it has none
};

// The client of one request. Behind `trusted_proxies`, it is the one that they name.
class Sender {
public:
    explicit Sender(const Origin& origin)
        : origin_(&origin), address_(origin.source.address), is_https_(origin.is_encrypted) {}

    // Takes the address and the scheme from X-Forwarded-For and X-Forwarded-Proto. It does nothing unless the
    // connection comes from a trusted proxy.
    void read_forwarded(const model::Networks& trusted_proxies, const http::Fields& fields);

    [[nodiscard]] const Origin& origin() const { return *origin_; }
    [[nodiscard]] const IpAddress& address() const { return address_; }

    // Returns address() as text.
    [[nodiscard]] const std::string& text() const { return is_relayed() ? relayed_ : origin_->address; }

    // Returns true if read_forwarded() has found a trusted proxy, even one that names no other client.
    [[nodiscard]] bool is_relayed() const { return !relayed_.empty(); }

    [[nodiscard]] bool is_https() const { return is_https_; }  // perhaps only to a trusted proxy

private:
    const Origin* origin_;
    IpAddress address_;
    bool is_https_;
    std::string relayed_;  // `address_` as text, if a trusted proxy has named it
};

// A request retains its fields and its body until release(), so that it can be sent again.
class Request {
public:
    enum class Phase : std::uint8_t {
        head,
        awaits_continue,  // the client may hold its body back until status 100
        body,
        tunnel,  // any number of bytes may come
        done,
        tunnel_done,
    };
    enum class Replay : std::uint8_t {
        if_unread,  // by the server
        always,     // it is idempotent (RFC 9110 9.2.2), and has no body
        never,      // it is released
    };

    // `origin` outlives the request. `number` is for ${request_id}.
    Request(const Origin& origin, std::uint64_t number) : sender_(origin), number_(number) {}

    // ---- from the client
    // Stores the head, and finds the sender behind trusted proxies. A request without a body ends here.
    void on_head(std::unique_ptr<http::Head> head, const model::Networks& trusted_proxies);

    // Gives a request that could not be read an empty head, unless it has one. So head() is safe afterwards.
    void on_invalid();

    // Adds the bytes to size(), and ends the wait for status 100. It does not store them.
    void count(const http::Data& data);

    // Stores the bytes for send(). It does nothing after release().
    void retain(const http::Data& data);

    void on_trailers(http::Trailers&& trailers) { trailers_ = std::move(trailers); }

    // Notes that the client has sent all of the request, or has closed its side of the tunnel.
    void end() { phase_ = phase_ == Phase::tunnel ? Phase::tunnel_done : Phase::done; }

    void begin_tunnel() { phase_ = Phase::tunnel; }

    // ---- to a server
    void save_target() { written_target_ = head_->target; }  // before the target changes in place

    // Replaces the target in the head. written_target() still returns the client's.
    void set_target(std::string target);

    // Puts the client's own target back into the head. It does nothing unless that was saved or replaced.
    void restore_target() {
        if (!written_target_.empty()) head_->target = written_target_;
    }

    // Copies the head as it is now, so that ${header:NAME} sees it without later changes.
    void save_head() { written_head_ = std::make_unique<const http::Head>(*head_); }

    // Finds the request's Replay, and whether it awaits status 100.
    void classify();

    // Sends all of the request that has come so far.
    void send(const http::Channel& server) const;

    // Sends the trailers, if there are any, and the End.
    void send_end(const http::Channel& server) const;

    // Frees the fields and the body. Afterwards the request cannot be sent again.
    void release();

    [[nodiscard]] const Sender& sender() const { return sender_; }

    // Returns the head. It does not exist before on_head() or on_invalid(), and it has no fields after release().
    [[nodiscard]] http::Head& head() { return *head_; }
    [[nodiscard]] const http::Head& head() const { return *head_; }

    // Returns the target as the client has written it.
    [[nodiscard]] std::string_view written_target() const {
        return written_target_.empty() ? head_->target : written_target_;
    }

    // Returns the values for templates, which point into this request. They have headers only after save_head().
    [[nodiscard]] Variables variables() const;
    [[nodiscard]] std::uint64_t number() const { return number_; }
    [[nodiscard]] std::uint64_t size() const { return size_; }  // bytes of Data

    // Returns when the request may be sent to another server. It is `if_unread` until classify() or release().
    [[nodiscard]] Replay replay() const { return replay_; }

    [[nodiscard]] Phase phase() const { return phase_; }
    [[nodiscard]] bool has_ended() const { return phase_ >= Phase::done; }

    // Returns true if the head has come, and the body or the tunnel has not ended.
    [[nodiscard]] bool expects_data() const { return phase_ != Phase::head && !has_ended(); }

private:
    Sender sender_;
    std::uint64_t number_;
    std::unique_ptr<http::Head> head_;
    std::unique_ptr<const http::Head> written_head_;  // null: nobody needs it
    std::string written_target_;                      // empty: the target has not changed
    std::string body_;
    http::Trailers trailers_;
    std::uint64_t size_ = 0;
    Phase phase_ = Phase::head;
    Replay replay_ = Replay::if_unread;
};

}  // namespace lvs::proxy
