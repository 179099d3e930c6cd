// SPDX-License-Identifier: GPL-2.0-or-later
//
// Mirrors one resource of all namespaces into the Cache: it lists the objects in pages, and then watches them.
//
// The server ends each watch after a short time, and the next one resumes from its last resourceVersion. So a watch that
// hangs silently runs into its timeout. After any failure the resource is listed again, because a restored server would
// accept the former version and report nothing (findings/kubernetes-future-version.sh).
#pragma once

#include "lvsd/providers/http.hpp"
#include "lvsd/providers/kubernetes/cache.hpp"

namespace lvs::providers::kubernetes {

inline constexpr std::size_t kMaxObjects = 200'000;  // in one resource

class Reflector {
public:
    // The cache must outlive this object.
    Reflector(Resource resource, Cache& cache) : resource_(resource), cache_(cache) {}

    [[nodiscard]] HttpRequest next_request() const;

    // Takes the body of the response so far, and removes the whole events of a watch from it. Returns false if the
    // caller must end the request. on_result() follows in any case.
    [[nodiscard]] bool on_body(std::string& body);

    // Takes the result of the request, and returns the pause before the next one.
    [[nodiscard]] Duration on_result(const HttpResult& result);

private:
    struct Failure {
        std::string problem;
        bool is_routine = false;  // the objects serve on until the next list, and nobody gets the problem
    };

    [[nodiscard]] bool is_watching() const { return !version_.empty(); }
    void on_event(std::string_view line);
    void on_page(std::string_view body);

    Resource resource_;
    Cache& cache_;
    Page pages_;                      // the pages of the present list so far, joined
    std::string version_;             // the cache has all changes up to it; empty: the resource must be listed
    std::optional<Failure> failure_;  // the present request has failed
};

}  // namespace lvs::providers::kubernetes
