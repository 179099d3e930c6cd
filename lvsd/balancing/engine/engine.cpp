// SPDX-License-Identifier: GPL-2.0-or-later
//
// Verdicts, router roles, and the public functions of Engine.
#include "lvsd/balancing/engine/engine.hpp"

#include <utility>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {

void Engine::Impl::on_verdict(Time now, CheckId id, const Verdict& verdict, Changes& out) {
    const auto found = slots.find(id);
    if (found == slots.end()) return;

    auto& slot = found->second;
    ++generation;
    if (slot.state == Health::unknown) --unknown_checks;
    if (slot.state != Health::down) slot.fell_after = now - slot.failing_since.value_or(now);
    take_verdict(now, slot, verdict);

    for (const auto& [user, service] : slot.users) {
        const auto former_evidence = service->status.servers[user.second].evidence;
        selector().update_server(now, *service, user.second, out);
        after_verdict(now, *service, user.second, former_evidence, out);
        time_ramps(now, *service);
    }
    for (const auto& [serial, service] : slot.leaving_users)
        selector().update_all(now, *service, out);
}

void Engine::Impl::on_reason(CheckId id, bool up, std::string_view reason) {
    const auto found = slots.find(id);
    if (found == slots.end()) return;
    auto& slot = found->second;
    if (slot.state != (up ? Health::up : Health::down) || slot.is_assumed || slot.reason == reason) return;
    slot.reason = reason;
    for (const auto& [user, service] : slot.users)
        selector().explain(*service, user.second);
}

void Engine::Impl::on_role(Time now, std::string_view router, Family family, bool is_master, Changes& out) {
    auto& known = roles[{std::string(router), family}];
    if (known == is_master) return;
    known = is_master;
    ++generation;

    for (auto& service : services) {
        const auto& of = *service->status.config;
        if (of.active != model::Active::master || of.router != router || of.family != family) continue;
        service->status.is_active = is_master;
        selector().update_all(now, *service, out);
        time_ramps(now, *service);
    }
}

// ---- the public interface ---------------------------------------------------------------------------------

Engine::Engine() : impl_(std::make_unique<Impl>()) {}
Engine::~Engine() = default;
Engine::Engine(Engine&&) noexcept = default;
Engine& Engine::operator=(Engine&&) noexcept = default;

void Engine::configure(Time now, model::Config config, Changes& out) {
    ++impl_->generation;
    const auto before = std::move(impl_->config);
    impl_->configure(now, before, std::move(config), out);
}
void Engine::set_servers(Time now, model::VirtualService service, Changes& out) {
    ++impl_->generation;
    impl_->set_servers(now, std::move(service), out);
}
void Engine::restore(std::vector<KnownService> services, OverrideMap overrides, ipvs::Owned owned) {
    impl_->former_services = std::move(services);
    impl_->overrides = std::move(overrides);
    impl_->former_owned = std::move(owned);
}
void Engine::kernel_seen(const ipvs::Table& table) {
    impl_->seen = table;
}
void Engine::on_kernel(Time now, const ipvs::Table& table, Changes& out, const ipvs::Scope& fresh) {
    impl_->on_kernel(now, table, out, fresh);
}
void Engine::on_verdict(Time now, CheckId id, const Verdict& verdict, Changes& out) {
    impl_->on_verdict(now, id, verdict, out);
}
void Engine::on_reason(CheckId id, bool up, std::string_view reason) {
    impl_->on_reason(id, up, reason);
}
std::vector<CheckId> Engine::on_failure(Time now, const ipvs::FailureReport& report, Changes& out) {
    ++impl_->generation;
    return impl_->on_failure(now, report, out);
}
void Engine::on_run(Time now, CheckId id, const Run& run, Changes& out) {
    const auto before = out.size();
    impl_->on_run(now, id, run, out);
    impl_->note_run(now, id, run, out);
    if (out.size() != before) ++impl_->generation;
}
void Engine::on_role(Time now, std::string_view router, Family family, bool is_master, Changes& out) {
    impl_->on_role(now, router, family, is_master, out);
}

void Engine::on_late_binding(Time now, Family family, LateBindingSupport support, Changes& out) {
    auto& known = impl_->late_support[family];
    if (known == support) return;
    known = support;
    impl_->update_late_binding(now, out);
}

void Engine::Impl::update_late_binding(Time now, Changes& out) {
    ++generation;
    for (auto& service : services) {
        auto& status = service->status;
        const auto late = late_of(*status.config, status.late);
        if (status.late == late) continue;
        status.late = late;
        selector().update_all(now, *service, out);
    }
}

bool Engine::binds_late() const {
    const auto is_late = [](const auto& service) { return service->status.late != Late::no; };
    const auto can = [](const auto& entry) { return entry.second != LateBindingSupport::none; };
    return std::ranges::any_of(impl_->late_support, can) &&
           (std::ranges::any_of(impl_->services, is_late) || std::ranges::any_of(impl_->leaving, is_late));
}

void Engine::set_admin(Time now, const ServerId& server, std::optional<AdminOverride> value, Changes& out) {
    const auto known = impl_->overrides.find(server);
    auto all = known == impl_->overrides.end() ? Overrides{} : known->second;
    all.admin = std::move(value);
    impl_->set_overrides(now, server, std::move(all), out);
}

void Engine::set_weight(Time now, const ServerId& server, std::optional<WeightOverride> value, Changes& out) {
    const auto known = impl_->overrides.find(server);
    auto all = known == impl_->overrides.end() ? Overrides{} : known->second;
    all.weight = std::move(value);
    impl_->set_overrides(now, server, std::move(all), out);
}

bool Engine::awaits_connections(const ServerId& server) const {
    const auto [service, index] = impl_->find_server(server);
    return service != nullptr && is_draining(service->status.servers[index], service->servers[index]);
}

void Engine::advance(Time now, Changes& out) {
    impl_->advance(now, out);
}

std::optional<Time> Engine::deadline() const {
    std::optional<Time> due;
    if (!impl_->timers.empty()) due = impl_->timers.begin()->first.first;
    if (!impl_->expiries.empty()) due = std::min(impl_->expiries.begin()->first, due.value_or(Time::max()));
    return due;
}

std::uint64_t Engine::generation() const {
    return impl_->generation;
}

std::uint64_t Engine::run_generation() const {
    return impl_->generation + impl_->transitions;
}

std::uint64_t Engine::reentries() const {
    return impl_->reentries;
}

bool Engine::has_drains() const {
    return !impl_->draining.empty();
}
const ipvs::Table& Engine::desired() const {
    return impl_->desired;
}
std::set<ipvs::ServiceKey> Engine::take_dirty() {
    return std::exchange(impl_->dirty, {});
}

std::set<ipvs::ServiceKey> Engine::draining() const {
    std::set<ipvs::ServiceKey> out;
    for (const auto* service : impl_->draining)
        out.insert(service->status.keys.begin(), service->status.keys.end());
    return out;
}

std::vector<CheckWanted> Engine::checks() const {
    std::vector<CheckWanted> out;
    out.reserve(impl_->slots.size());
    for (const auto& [id, slot] : impl_->slots)
        out.push_back(slot.wanted);
    return out;
}

std::set<CheckId> Engine::take_changed_checks() {
    return std::exchange(impl_->changed_checks, {});
}

bool Engine::has_changed_checks() const {
    return !impl_->changed_checks.empty();
}

const CheckWanted* Engine::check(CheckId id) const {
    const auto found = impl_->slots.find(id);
    return found == impl_->slots.end() ? nullptr : &found->second.wanted;
}

Duration Engine::fell_after(CheckId id) const {
    const auto found = impl_->slots.find(id);
    return found != impl_->slots.end() && found->second.state == Health::down ? found->second.fell_after : Duration{};
}

bool Engine::has_verdict(CheckId id) const {
    const auto found = impl_->slots.find(id);
    return found != impl_->slots.end() && found->second.state != Health::unknown;
}

bool Engine::has_check(const CheckWanted& wanted) const {
    const auto* found = check(wanted.id);
    return found != nullptr && found->target == wanted.target && found->check == wanted.check;
}

const std::string* Engine::via(const ipvs::ServiceKey& key) const {
    return impl_->vias.label(key);
}
std::size_t Engine::vias() const {
    return impl_->vias.size();
}

std::uint64_t Engine::via_generation() const {
    return impl_->vias.generation();
}

bool Engine::is_waiting_for_verdicts() const {
    return impl_->unknown_checks != 0;
}
const model::Config& Engine::config() const {
    return impl_->config;
}
const OverrideMap& Engine::overrides() const {
    return impl_->overrides;
}

bool Engine::is_master(std::string_view router, Family family) const {
    const auto found = impl_->roles.find({std::string(router), family});
    return found != impl_->roles.end() && found->second;
}

bool Engine::is_master(std::string_view router) const {
    return is_master(router, Family::ipv4) || is_master(router, Family::ipv6);
}

const ServiceStatus* Engine::service(std::string_view name) const {
    const auto found = impl_->by_name.find(name);
    return found == impl_->by_name.end() ? nullptr : &found->second->status;
}

bool Engine::has_server(const ServerId& server) const {
    return this->server(server) != nullptr;
}

const ServerStatus* Engine::server(const ServerId& server) const {
    const auto [service, index] = impl_->find_server(server);
    return service != nullptr ? &service->status.servers[index] : nullptr;
}

std::size_t Engine::service_position(const std::string& service) const {
    return static_cast<std::size_t>(impl_->by_name.at(service)->status.config - impl_->config.services.data());
}

std::vector<KnownService> Engine::known_services() const {
    return impl_->known_services();
}

std::vector<KnownService> Engine::Impl::known_services() const {
    std::vector<KnownService> known;
    for (const auto* list : {&services, &leaving})
        for (const auto& service : *list) {
            const auto& status = service->status;
            auto& each = known.emplace_back(KnownService{
                .identity = {status.config->name, status.keys},
                .drain_timeout = outlives_removal(*status.config) ? status.config->drain_timeout : Duration{},
                .is_leaving = status.is_leaving});

            for (const auto& key : status.keys)
                if (const auto range = ranges.find(key); range != ranges.end())
                    each.ranges.push_back({key, range->second});
        }
    return known;
}

std::vector<const ServiceStatus*> Engine::service_list() const {
    std::vector<const ServiceStatus*> out;
    out.reserve(impl_->services.size() + impl_->leaving.size());
    for (const auto& service : impl_->services)
        out.push_back(&service->status);
    for (const auto& service : impl_->leaving)
        out.push_back(&service->status);
    return out;
}

std::vector<ServiceStatus> Engine::services() const {
    std::vector<ServiceStatus> out;
    for (const auto* service : service_list())
        out.push_back(*service);
    return out;
}

}  // namespace lvs::engine
