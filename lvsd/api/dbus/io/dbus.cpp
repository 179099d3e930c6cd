// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/dbus.hpp"

#include "lvsd/api/dbus/io/bus_link.hpp"
#include "lvsd/api/dbus/io/listener.hpp"

namespace lvs::dbus {

struct BusServer::Impl {
    explicit Impl(asio::io_context& loop) : bus(loop, published), listener(loop, published) {
        published.accounts = std::make_unique<Accounts>(loop);
        published.calls = std::make_unique<CallScheduler>(loop);
        published.objects = std::make_unique<const Objects>(std::make_shared<const status::Snapshot>());
    }
    Published published;  // declared first: `bus` and `listener` refer to it
    BusLink bus;
    Listener listener;
};

BusServer::BusServer(asio::io_context& loop) : impl_(std::make_unique<Impl>(loop)) {}
BusServer::~BusServer() = default;

void BusServer::use_system_bus() {
    impl_->bus.start();
}

Result<void> BusServer::listen(const std::string& path) {
    return impl_->listener.listen(path);
}

void BusServer::update(std::shared_ptr<const status::Snapshot> snapshot) {
    LVS_ASSERT(snapshot != nullptr);
    auto& published = impl_->published.objects;
    const auto before = std::exchange(published, std::make_unique<const Objects>(std::move(snapshot)));
    const auto changes = difference(before->snapshot(), published->snapshot());
    if (changes.empty()) return;
    impl_->bus.notify(changes);
    impl_->listener.notify(changes);
}

void BusServer::show_trends(const status::ClusterView& view) {
    impl_->published.view = &view;
}

void BusServer::show_events(const events::Stream& stream) {
    impl_->published.events = &stream;
}

void BusServer::on_timeline(std::function<void(const events::Query&, Reply)> handler) {
    impl_->published.on_timeline = std::move(handler);
}

void BusServer::on_event() {
    impl_->bus.on_event();
    impl_->listener.on_event();
}

void BusServer::on_call(std::function<void(const status::Selection& wanted, bool is_screen)> handler) {
    impl_->published.before_answer = std::move(handler);
}

void BusServer::on_command(CommandHandler handler) {
    impl_->published.on_command = std::move(handler);
}

void BusServer::stop() {
    impl_->bus.stop();
    impl_->listener.stop();
    impl_->published.accounts->stop();
    impl_->published.calls->stop();
}

bool BusServer::has_bus_name() const {
    return impl_->bus.has_name();
}
std::size_t BusServer::client_count() const {
    return impl_->listener.client_count();
}

}  // namespace lvs::dbus
