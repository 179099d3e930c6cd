// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of a lookup in /etc/hosts and DNS: which questions it needs, and which servers their responses give.
// io/resolver.hpp asks the questions.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "lvsd/providers/listing.hpp"

namespace lvs::providers::dns {

// The addresses of both families that each name has. The names are in lower case.
using Hosts = std::map<std::string, std::set<IpAddress>>;

// Parses a text in the format of hosts(5), and skips invalid lines. A name has only the addresses of its own lines.
[[nodiscard]] Hosts parse_hosts(std::string_view text);

enum class RecordType : std::uint8_t { a = 1, aaaa = 28, srv = 33 };

struct Question {
    std::string name;  // with a final dot it gets no search domain
    RecordType type = RecordType::a;
    bool by_tcp = false;  // false: by UDP, and by TCP only after a truncated response
    friend auto operator<=>(const Question&, const Question&) = default;
};

struct Response {
    enum class Status : std::uint8_t {
        failed,   // no name server gave a valid response in time
        no_name,  // NXDOMAIN
        exists,   // the name exists, perhaps without a record of this type
    };
    Status status = Status::failed;
    model::ListedServers records{};  // an SRV record has no address yet; its `host` is empty if it has no target
    Hosts additional{};              // the addresses of the additional section
    std::uint32_t ttl = UINT32_MAX;  // the least of all records, in seconds
};
using Responses = std::map<Question, Response>;

// Parses a message whose response code is NOERROR, and takes the answers of this type. A malformed one gives
// Status::failed.
[[nodiscard]] Response parse_response(std::span<const std::uint8_t> message, RecordType type);

// The next step of a lookup. It has ended if there are no questions, and only then do the other members count.
struct Step {
    std::set<Question> questions{};
    Listing listing{};
    Duration pause{};  // until the next lookup
};

// A host name or a name of SRV records, with the facts that one lookup leaves for the next.
class Name {
public:
    explicit Name(model::ListId id) : id_(std::move(id)) {}

    [[nodiscard]] const model::ListId& id() const { return id_; }

    // Returns the next step of a lookup that has got these responses so far. A lookup begins without any.
    [[nodiscard]] Step advance(const Hosts& hosts, const Responses& responses);

    // Lets the next lookup accept a response by UDP, even if the name server has stopped answering by TCP.
    void accept_udp() { needs_tcp_ = false; }

private:
    model::ListId id_;
    bool needs_tcp_ = false;  // its last records came by TCP, so a response by UDP may lack some
};

}  // namespace lvs::providers::dns
