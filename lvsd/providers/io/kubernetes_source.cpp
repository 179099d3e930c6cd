// SPDX-License-Identifier: GPL-2.0-or-later
//
// The provider `kubernetes`. All its lists share one watch of the Services and one of the EndpointSlices, and one of the
// nodes while a list needs them.
#include "lvsd/base/io/clock.hpp"
#include "lvsd/providers/io/source.hpp"
#include "lvsd/providers/kubernetes/reflector.hpp"

namespace lvs::providers {
namespace {

using kubernetes::Resource;

class KubernetesSource final : public Source {
public:
    KubernetesSource(Resolver& resolver, Origin origin, Publish publish)
        : resolver_(resolver), origin_(std::move(origin)), publish_(std::move(publish)) {}

    void watch(const model::ListId& id) override {
        cache_.watch(id);
        if (cache_.needs_nodes() && !nodes_) nodes_.emplace(*this, Resource::nodes);
        publish_soon();
    }

    void forget(const model::ListId& id) override {
        cache_.forget(id);
        if (cache_.needs_nodes() || !nodes_) return;

        nodes_.reset();
        cache_.invalidate(Resource::nodes, "");
    }

private:
    // A reflector on its connection.
    class Mirror {
    public:
        Mirror(KubernetesSource& source, Resource resource)
            : source_(source),
              reflector_(resource, source.cache_),
              poller_(source.resolver_, source.origin_,
                      {.next_request = [this] { return reflector_.next_request(); },
                       .on_result = std::bind_front(&Mirror::on_result, this),
                       .on_body = std::bind_front(&Mirror::on_body, this)}) {}

    private:
        Duration on_result(const HttpResult& result) {
            source_.publish_soon();
            return reflector_.on_result(result);
        }

        bool on_body(std::string& body) {
            source_.publish_soon();
            return reflector_.on_body(body);
        }

        KubernetesSource& source_;
        kubernetes::Reflector reflector_;
        Poller poller_;
    };

    // The events that arrive together give one answer.
    void publish_soon() {
        timer_.start({}, [this] { publish_changes(); });
    }

    void publish_changes() {
        for (auto& [id, listing] : cache_.take_changes(monotonic_now()))
            publish_(id, std::move(listing));
        if (const auto deadline = cache_.deadline())
            timer_.start(*deadline - monotonic_now(), [this] { publish_changes(); });
    }

    Resolver& resolver_;
    Origin origin_;
    Publish publish_;
    kubernetes::Cache cache_;
    Timer timer_{resolver_.loop()};
    Mirror services_{*this, Resource::services};
    Mirror slices_{*this, Resource::slices};
    std::optional<Mirror> nodes_;
};

}  // namespace

std::unique_ptr<Source> make_kubernetes_source(Resolver& resolver, Origin origin, Publish publish) {
    return std::make_unique<KubernetesSource>(resolver, std::move(origin), std::move(publish));
}

}  // namespace lvs::providers
