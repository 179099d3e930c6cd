// SPDX-License-Identifier: GPL-2.0-or-later
//
// The health API of Consul: its blocking queries, and the servers in its responses.
#pragma once

#include <set>
#include <vector>

#include "lvsd/providers/http.hpp"
#include "lvsd/providers/listing.hpp"

namespace lvs::providers::consul {

// Returns the request for the instances of a list, with their checks. Its name must be valid.
[[nodiscard]] HttpRequest instances_request(const model::ListId& id);

// Returns two requests with short responses. The index of one of them rises when any instance or any check changes.
[[nodiscard]] std::vector<HttpRequest> change_requests();

// Returns the instances in the result of instances_request() that pass or warn, each with the weight of its state.
//
// Independent programs register the instances, so one whose address or port is unusable must not freeze the others. It
// is left out, and the problem names it. If that leaves none, the listing is no answer.
[[nodiscard]] Listing parse_instances(const HttpResult& result, Family family);

// A request that is repeated, and that Consul holds back until its response changes.
class BlockingQuery {
public:
    explicit BlockingQuery(HttpRequest request) : request_(std::move(request)) {}

    // Returns the next request. The first one does not block, and neither does the first after a failure.
    [[nodiscard]] HttpRequest next_request() const;

    // Takes its result, and returns the pause before the next request.
    [[nodiscard]] Duration on_result(const HttpResult& result);

private:
    HttpRequest request_;
    std::uint64_t index_ = 0;
};

// The lists that have no blocking query. They are read one after the other, whenever one of them may have changed.
class Sweep {
public:
    // Adds a list, which is due at once.
    void add(const model::ListId& id);

    void remove(const model::ListId& id);
    [[nodiscard]] bool empty() const { return lists_.empty(); }

    // Makes all lists due. Call it after each result of change_requests().
    void on_change() { due_ = lists_; }

    // Returns the request for the next list that is due, if there is one. The lists take turns, so none starves.
    [[nodiscard]] std::optional<HttpRequest> next_request();

    // Returns the lists for which the result of that request counts. If Consul gave no response, these are all. A list
    // that has failed is due again.
    [[nodiscard]] std::set<model::ListId> on_result(const HttpResult& result);

private:
    std::set<model::ListId> lists_;
    std::set<model::ListId> due_;
    model::ListId current_;  // the list of the last request
};

}  // namespace lvs::providers::consul
