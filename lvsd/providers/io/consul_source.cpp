// SPDX-License-Identifier: GPL-2.0-or-later
//
// The provider `consul`. A blocking query needs a connection of its own, and an agent accepts only 200 from one address.
// So only the first lists get one. The others share a connection, and are all read again after any change in Consul.
#include "lvsd/providers/consul.hpp"
#include "lvsd/providers/io/source.hpp"

namespace lvs::providers {
namespace {

// The agent counts the queries of a former worker until they time out. This leaves room for those of two.
constexpr std::size_t kMaxBlockingQueries = 64;

// A blocking query on its connection.
class Subscription {
public:
    Subscription(Resolver& resolver, Origin& origin, HttpRequest request,
                 std::function<void(const HttpResult&)> on_result)
        : query_(std::move(request)),
          on_result_(std::move(on_result)),
          poller_(resolver, origin,
                  {.next_request = [this] { return query_.next_request(); },
                   .on_result = std::bind_front(&Subscription::on_result, this)}) {}

private:
    Duration on_result(const HttpResult& result) {
        on_result_(result);
        return query_.on_result(result);
    }

    consul::BlockingQuery query_;
    std::function<void(const HttpResult&)> on_result_;
    Poller poller_;
};

// Reads the lists of a consul::Sweep, on three connections in all.
class Sweeper {
public:
    using OnResult = std::function<void(const model::ListId&, const HttpResult&)>;

    Sweeper(Resolver& resolver, Origin& origin, consul::Sweep& sweep, OnResult on_result)
        : sweep_(sweep),
          on_result_(std::move(on_result)),
          poller_(resolver, origin,
                  {.next_request = [this] { return sweep_.next_request(); },
                   .on_result = std::bind_front(&Sweeper::on_result, this)}) {
        for (const auto& request : consul::change_requests())
            changes_.emplace_back(resolver, origin, request, [this](const HttpResult&) { on_change(); });
    }

    void hurry() { poller_.hurry(); }

private:
    void on_change() {
        sweep_.on_change();
        hurry();
    }

    Duration on_result(const HttpResult& result) {
        for (const auto& id : sweep_.on_result(result))
            on_result_(id, result);
        return result.problem.empty() ? Duration::zero() : kRetryPause;
    }

    consul::Sweep& sweep_;
    OnResult on_result_;
    Poller poller_;
    std::deque<Subscription> changes_;
};

class ConsulSource final : public Source {
public:
    ConsulSource(Resolver& resolver, Origin origin, Publish publish)
        : resolver_(resolver), origin_(std::move(origin)), publish_(std::move(publish)) {}

    void watch(const model::ListId& id) override {
        const auto [list, is_new] = listings_.try_emplace(id);
        if (list->second) publish_(id, *list->second);
        if (!is_new) return;

        if (subscriptions_.size() < kMaxBlockingQueries) {
            subscriptions_.try_emplace(id, resolver_, origin_, consul::instances_request(id),
                                       std::bind_front(&ConsulSource::on_result, this, id));
            return;
        }

        sweep_.add(id);
        if (!sweeper_) sweeper_.emplace(resolver_, origin_, sweep_, std::bind_front(&ConsulSource::on_result, this));
        sweeper_->hurry();
    }

    void forget(const model::ListId& id) override {
        listings_.erase(id);
        subscriptions_.erase(id);
        sweep_.remove(id);
        if (sweep_.empty()) sweeper_.reset();
    }

private:
    void on_result(const model::ListId& id, const HttpResult& result) {
        const auto listing = consul::parse_instances(result, id.family);
        listings_.at(id) = listing;
        publish_(id, listing);
    }

    Resolver& resolver_;
    Origin origin_;
    Publish publish_;
    std::map<model::ListId, std::optional<Listing>> listings_;  // absent: not read yet
    std::map<model::ListId, Subscription> subscriptions_;
    consul::Sweep sweep_;
    std::optional<Sweeper> sweeper_;
};

}  // namespace

std::unique_ptr<Source> make_consul_source(Resolver& resolver, Origin origin, Publish publish) {
    return std::make_unique<ConsulSource>(resolver, std::move(origin), std::move(publish));
}

}  // namespace lvs::providers
