// SPDX-License-Identifier: GPL-2.0-or-later
//
// Host names and SRV records. Each name is looked up again after the pause that dns.hpp gives it.
#include "lvsd/providers/io/source.hpp"

namespace lvs::providers {
namespace {

class DnsSource final : public Source {
public:
    DnsSource(Resolver& resolver, Publish publish) : resolver_(resolver), publish_(std::move(publish)) {}

    void watch(const model::ListId& id) override {
        auto& list = lists_.try_emplace(id, resolver_, id).first->second;
        list.pause.cancel();
        list.lookup.name().accept_udp();
        start_lookup(list);
    }

    void forget(const model::ListId& id) override { lists_.erase(id); }

private:
    struct List {
        List(Resolver& resolver, const model::ListId& id) : lookup(resolver, id), pause(resolver.loop()) {}
        Lookup lookup;
        Timer pause;
    };

    void start_lookup(List& list) {
        list.lookup.start([this, &list](dns::Step step) {
            list.pause.start(step.pause, [this, &list] { start_lookup(list); });
            publish_(list.lookup.name().id(), std::move(step.listing));
        });
    }

    Resolver& resolver_;
    Publish publish_;
    std::map<model::ListId, List> lists_;
};

}  // namespace

std::unique_ptr<Source> make_dns_source(Resolver& resolver, Publish publish) {
    return std::make_unique<DnsSource>(resolver, std::move(publish));
}

}  // namespace lvs::providers
