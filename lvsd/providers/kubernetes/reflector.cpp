// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/kubernetes/reflector.hpp"

#include <fmt/core.h>

#include <utility>

namespace lvs::providers::kubernetes {
namespace {

constexpr int kPageSize = 100;  // objects
constexpr Duration kPageTimeout = std::chrono::seconds(10);
constexpr std::chrono::seconds kWatchTime{15};
constexpr Duration kLateness = std::chrono::seconds(5);  // a watch may begin and end so late
constexpr Duration kBetweenWatches = std::chrono::milliseconds(100);
constexpr Duration kBeforeRelist = std::chrono::milliseconds(500);
constexpr int kOk = 200;
constexpr int kGone = 410;  // the server no longer has the changes since our version

std::string path_of(Resource resource) {
    if (resource == Resource::slices) return "/apis/discovery.k8s.io/v1/endpointslices";
    return resource == Resource::services ? "/api/v1/services" : "/api/v1/nodes";
}

std::string too_many_objects() {
    return fmt::format("they are more than {}", kMaxObjects);
}

}  // namespace

HttpRequest Reflector::next_request() const {
    if (is_watching())
        return {.path = path_of(resource_),
                .query = fmt::format("watch=true&allowWatchBookmarks=true&timeoutSeconds={}&resourceVersion={}",
                                     kWatchTime.count(), escape_value(version_)),
                .head_timeout = kLateness,
                .body_timeout = kWatchTime + kLateness};

    auto query = fmt::format("limit={}", kPageSize);
    if (!pages_.next.empty()) query += "&continue=" + escape_value(pages_.next);
    return {.path = path_of(resource_), .query = query, .head_timeout = kPageTimeout};
}

bool Reflector::on_body(std::string& body) {
    if (!is_watching()) return true;

    const auto whole = body.rfind('\n') + 1;  // 0 if no line has ended
    for (const auto line : lines_of(std::string_view(body).substr(0, whole)))
        if (!failure_ && !line.empty()) on_event(line);
    body.erase(0, whole);
    return !failure_;
}

void Reflector::on_event(std::string_view line) {
    auto event = parse_event(resource_, line);
    if (!event) {
        failure_ = {.problem = "the response is not an event of Kubernetes"};
        return;
    }
    if (event->type == Event::Type::error) {
        failure_ = {.problem = describe_status(event->status), .is_routine = event->status == kGone};
        return;
    }

    version_ = event->version;
    if (event->type == Event::Type::changed) cache_.change(resource_, event->key, std::move(event->object));
    if (event->type == Event::Type::deleted) cache_.change(resource_, event->key, std::nullopt);
    if (cache_.size(resource_) > kMaxObjects) failure_ = {.problem = too_many_objects()};
}

void Reflector::on_page(std::string_view body) {
    auto page = parse_page(resource_, body);
    if (!page) {
        failure_ = {.problem = "the response is not a list of Kubernetes"};
        return;
    }

    pages_.objects.merge(page->objects);
    pages_.next = page->next;
    if (pages_.objects.size() > kMaxObjects) {
        failure_ = {.problem = too_many_objects()};
    } else if (pages_.next.empty()) {
        cache_.replace(resource_, std::exchange(pages_.objects, {}));
        version_ = page->version;
    }
}

Duration Reflector::on_result(const HttpResult& result) {
    const bool was_watching = is_watching();
    if (!failure_ && !result.problem.empty()) {
        const bool is_broken_watch = was_watching && result.status == kOk;
        failure_ = {.problem = result.problem, .is_routine = is_broken_watch || result.status == kGone};
    }
    if (!failure_ && !was_watching) on_page(result.body);

    const auto failure = std::exchange(failure_, std::nullopt);
    if (!failure) return was_watching ? kBetweenWatches : Duration::zero();

    pages_ = {};
    version_.clear();
    if (failure->is_routine) return kBeforeRelist;

    const auto path = path_of(resource_);
    const auto name = path.substr(path.rfind('/') + 1);
    cache_.invalidate(resource_,
                      fmt::format("cannot {} {}: {}", was_watching ? "watch" : "list", name, failure->problem));
    return kRetryPause;
}

}  // namespace lvs::providers::kubernetes
