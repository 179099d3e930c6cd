// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/address.hpp"

#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/rtnetlink.h>
#include <netlink/addr.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <netlink/route/addr.h>
#include <poll.h>
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <ranges>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/rtnetlink.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr std::size_t kChunk = 64;
// The kernel adds a route for each address on our device. With this metric it prefers the route of the interface below.
constexpr std::uint32_t kRouteMetric = 4096;

using Addr = std::unique_ptr<rtnl_addr, Freer<rtnl_addr_put>>;

Addr make_address(int index, const model::VirtualAddress& prefix) {
    Addr address(rtnl_addr_alloc());
    LVS_ASSERT(address != nullptr);
    rtnl_addr_set_ifindex(address.get(), index);
    rtnl_addr_set_local(address.get(), netlink::make_address(prefix).get());

    if (prefix.address.is_v6()) {
        // No duplicate address detection, because the old master may still have the address. The address is deprecated,
        // so that the kernel does not choose it as a source.
        if (!prefix.dad) rtnl_addr_set_flags(address.get(), IFA_F_NODAD);
        rtnl_addr_set_preferred_lifetime(address.get(), 0);
        rtnl_addr_set_valid_lifetime(address.get(), 0xffffffff);
    }

    if (!prefix.label.empty()) rtnl_addr_set_label(address.get(), prefix.label.c_str());
    return address;
}

netlink::Bytes add_message(const Addr& address, bool on_device, int flags, Mark mark) {
    const auto message = netlink::build(rtnl_addr_build_add_request, address.get(), flags);
    nla_put_u8(message.get(), IFA_PROTO, kAddressMark);  // unknown to kernels before 5.18, which ignore it
    if (mark == Mark::metric)
        nla_put_u32(message.get(), IFA_RT_PRIORITY, kMetricMark);
    else if (on_device)
        nla_put_u32(message.get(), IFA_RT_PRIORITY, kRouteMetric);
    return netlink::bytes_of(message);
}

// The dummy address of RFC 7600, or one of the discard prefix of RFC 6666.
Prefix stand_in_for(const IpAddress& address) {
    if (address.is_v4()) return {*IpAddress::parse("192.0.0.8"), 32};
    return {*IpAddress::parse("100::6c"), 128};
}

netlink::Bytes remove_message(int index, const Prefix& prefix) {
    const auto address = make_address(index, prefix);
    return netlink::bytes_of(netlink::build(rtnl_addr_build_delete_request, address.get(), 0));
}

}  // namespace

AddressSet::AddressSet(int index, Plan plan, std::shared_ptr<Device> device)
    : index_(index),
      device_(std::move(device)),
      plan_(std::move(plan)),
      ours_(plan_.addresses.size(), false),
      our_routes_(plan_.routes.size(), false) {
    for (std::size_t i = 0; i < plan_.addresses.size(); ++i)
        add_.push_back(message(i, std::nullopt, NLM_F_EXCL, Mark::protocol));
    for (const auto& route : plan_.routes)
        routes_id_ += hash_of({reinterpret_cast<const char*>(route.add.data()), route.add.size()});
}

// The kernel gives the lifetime of an IPv6 address to the route of its subnet, even if the host needs that route for an
// address of its own (findings/ipv6-lifetime-takes-route.sh). With a metric it would add a second route.
netlink::Bytes AddressSet::message(std::size_t i, std::optional<std::uint32_t> lifetime, int flags, Mark mark) const {
    const auto address = make_address(placed(i).index, plan_.addresses[i]);
    if (lifetime) {
        rtnl_addr_set_valid_lifetime(address.get(), *lifetime);
        if (plan_.addresses[i].address.is_v4()) rtnl_addr_set_preferred_lifetime(address.get(), *lifetime);
    }
    if (plan_.has_subnet[i] && (lifetime || mark == Mark::metric))
        rtnl_addr_set_flags(address.get(), IFA_F_NOPREFIXROUTE);
    return add_message(address, device_ != nullptr && plan_.places[i] == 0, flags, mark);
}

// Sets the interface index in the messages, which were built before the device existed.
void AddressSet::move_to(int index) {
    if (index == index_) return;
    index_ = index;
    for (std::size_t i = 0; i < add_.size(); ++i) {
        if (plan_.places[i] != 0) continue;
        auto* header = reinterpret_cast<nlmsghdr*>(add_[i].data());
        static_cast<ifaddrmsg*>(nlmsg_data(header))->ifa_index = static_cast<std::uint32_t>(index);
    }
}

PlacedAddress AddressSet::placed(std::size_t i) const {
    return {plan_.places[i] != 0 ? plan_.places[i] : index_, Prefix(plan_.addresses[i])};
}

// ---- VRRP thread ---------------------------------------------------------------------------------------

Result<void> AddressWriter::open() {
    const auto opened =
        netlink_.open({.buffer = 16 * 1024, .receive_queue = 1 << 20, .timeout = std::chrono::seconds(5)});
    if (!opened) return fail_in("vrrp", opened.error());
    return devices_.open();
}

void AddressWriter::find(std::set<std::pair<int, Prefix>> addresses, std::vector<MarkedDevice> devices) {
    leftovers_ = std::move(addresses);
    devices_.find(std::move(devices));
}

Result<void> AddressWriter::start(int realtime_priority) {
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "vrrp-address");
    if (realtime_priority > 0) {
        const sched_param parameters{.sched_priority = realtime_priority};
        pthread_setschedparam(thread_.native_handle(), SCHED_FIFO, &parameters);
    }
    return {};
}

void AddressWriter::stop() {
    if (!thread_.joinable()) return;
    stopping_ = true;
    post({.kind = AddressJob::Kind::quit});
    for (; !waiting_.empty(); flush_waiting())
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    thread_.join();
}

void AddressWriter::post(AddressJob job) {
    if (!waiting_.empty() || !jobs_.push(job)) waiting_.push_back(std::move(job));
    flush_waiting();
}

// If jobs_ is full, further jobs wait in waiting_, so the VRRP service never waits for the kernel.
void AddressWriter::flush_waiting() {
    while (!waiting_.empty() && jobs_.push(waiting_.front()))
        waiting_.pop_front();
    jobs_ready_.notify();
}

bool AddressWriter::next(AddressResult& result) {
    if (!waiting_.empty()) flush_waiting();
    return results_.pop(result);
}

// ---- address thread ---------------------------------------------------------------------------------------

void AddressWriter::run() {
    for (;;) {
        AddressJob job;
        if (!jobs_.pop(job)) {
            pollfd waiter{.fd = jobs_ready_.fd(), .events = POLLIN, .revents = 0};
            ::poll(&waiter, 1, -1);
            jobs_ready_.clear();
            continue;
        }
        if (job.kind == AddressJob::Kind::quit) return;

        auto result = carry_out(job);
        if (!leftovers_) result.withdrawals = withdrawals_;
        while (!results_.push(result) && !stopping_) {  // the VRRP thread will empty the ring
            results_ready_.notify();
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
        }
        results_ready_.notify();
    }
}

AddressResult AddressWriter::carry_out(const AddressJob& job) {
    AddressResult result{.kind = job.kind, .router = job.router, .family = job.family};
    using Kind = AddressJob::Kind;

    if (job.kind == Kind::sweep || job.kind == Kind::sweep_with_routes) {
        sweep();
        if (job.kind == Kind::sweep_with_routes) (void)clear_routes();
        return result;
    }
    if (job.kind == Kind::probe) {
        probe(job, result);
        return result;
    }

    if (job.kind == Kind::set_expiry) expires_ = job.expires;
    if (job.kind == Kind::set_grants) former_grants_ = std::exchange(grants_, job.grants);
    if (job.kind == Kind::confirm_grants && grants_) withdrawals_ = grants_->withdrawals;
    if (!job.set) return result;

    auto& set = *job.set;
    if (job.kind == Kind::prepare) {
        (void)ready(set, false, result);
    } else if (job.kind == Kind::renew) {
        renew(set);
    } else if (job.kind == Kind::remove_stray) {
        result.error = remove_from_kernel({job.foreign}).front();
        result.failed = job.foreign.prefix.address;
    } else if (job.kind == Kind::destroy) {
        devices_.destroy(*set.device_);
    } else if (job.kind == Kind::remove) {
        remove_routes(set, result);
        remove_addresses(set, result);
        if (set.device_ && set.device_->index != 0) (void)devices_.set_up(*set.device_, false);
    } else {
        if (job.old_set) inherit(set, *job.old_set);
        if (job.kind == Kind::add_behind) remove_addresses(set, result, &job.foreign);
        if (ready(set, true, result)) add(set, job.old_set.get(), result);
        if (job.old_set) {
            remove_routes(*job.old_set, result);
            remove_addresses(*job.old_set, result);
        }
    }

    result.held = static_cast<std::uint32_t>(std::count(job.set->ours_.begin(), job.set->ours_.end(), true));
    return result;
}

void AddressWriter::sweep() {
    devices_.sweep();
    std::vector<PlacedAddress> addresses;
    for (const auto& [index, prefix] : *leftovers_)
        addresses.push_back({index, prefix});
    std::ranges::reverse(addresses);  // the last goes first, so that the kernel need not promote each in turn
    remove_from_kernel(addresses);
    leftovers_.reset();
}

// Makes the set's device ready, if it has one. Returns false if this fails.
bool AddressWriter::ready(AddressSet& set, bool up, AddressResult& result) {
    if (!set.device_) return true;
    auto& device = *set.device_;
    result.device_error = devices_.ensure(device);
    if (result.device_error == 0 && up) result.device_error = devices_.set_up(device, true);
    if (device.index != 0) set.move_to(device.index);
    result.device = device.index;
    return result.device_error == 0;
}

// Hands the addresses and routes that are in both sets over to the new set.
void AddressWriter::inherit(AddressSet& set, AddressSet& old_set) {
    const auto& before = old_set.plan_;
    std::map<std::pair<Prefix, int>, std::size_t> known;
    for (std::size_t k = 0; k < old_set.ours_.size(); ++k)
        known.emplace(std::pair(Prefix(before.addresses[k]), before.places[k]), k);
    for (std::size_t i = 0; i < set.ours_.size(); ++i) {
        const auto found = known.find(std::pair(Prefix(set.plan_.addresses[i]), set.plan_.places[i]));
        if (found == known.end() || before.addresses[found->second] != set.plan_.addresses[i]) continue;
        set.ours_[i] = old_set.ours_[found->second];
        old_set.ours_[found->second] = false;
    }

    const auto same = [](const RouteMessages& a, const RouteMessages& b) {  // ignores the sequence number
        return std::ranges::equal(a.add | std::views::drop(sizeof(nlmsghdr)),
                                  b.add | std::views::drop(sizeof(nlmsghdr)));
    };
    for (std::size_t i = 0; i < set.our_routes_.size(); ++i)
        for (std::size_t k = 0; k < old_set.our_routes_.size(); ++k) {
            if (!same(before.routes[k], set.plan_.routes[i])) continue;
            set.our_routes_[i] = old_set.our_routes_[k];
            old_set.our_routes_[k] = false;
            break;
        }
}

// In whole seconds. 0: the address lacks its grant. Absent: it is permanent.
std::optional<std::uint32_t> AddressWriter::lifetime_of(const AddressSet& set, std::size_t i) const {
    // The kernel removes a duplicate that has a lifetime, and we would add it again without end.
    if (!grants_ && expires_ && !set.plan_.addresses[i].dad)
        return static_cast<std::uint32_t>(kAddressLifetime.count());
    if (!grants_) return std::nullopt;
    const auto left = std::max(grants_->end_of(set.plan_.needed[i]) - monotonic_now(), Duration{});
    return static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::seconds>(left).count());
}

// A lifetime begins when the kernel gets it, so such messages go one by one.
std::vector<int> AddressWriter::add_to_kernel(AddressSet& set, std::size_t from, std::size_t to) {
    const bool is_permanent = !grants_ && !expires_;
    if (is_permanent && mark_ != Mark::metric) return netlink_.batch(std::span(set.add_).subspan(from, to - from));
    std::vector<int> errors;
    for (std::size_t i = from; i < to; ++i) {
        const auto lifetime = lifetime_of(set, i);
        auto message = set.message(i, lifetime, NLM_F_EXCL, mark_);
        errors.push_back(lifetime == 0U ? ENOKEY : netlink_.request(message).error);
    }
    return errors;
}

std::optional<Mark> AddressWriter::read_mark(const PlacedAddress& address) {
    ifaddrmsg header{};
    header.ifa_family = address.prefix.address.is_v4() ? AF_INET : AF_INET6;
    const auto dump = netlink::make_message(RTM_GETADDR, NLM_F_DUMP, header);
    std::optional<Mark> mark;
    netlink_.request(netlink::bytes_of(dump), [&address, &mark](nlmsghdr& reply) {
        const auto found = read_address(&reply);
        if (found && found->first == address.index && found->second.prefix == address.prefix) mark = found->second.mark;
    });
    return mark;
}

// Vendors backport, so only the first of our addresses shows whether this kernel stores IFA_PROTO. If it does not, the
// new addresses are added again with the other mark. Nobody has announced them yet.
std::vector<int> AddressWriter::add_with_mark(AddressSet& set, std::size_t from, std::size_t to) {
    auto errors = add_to_kernel(set, from, to);
    if (mark_ != Mark::none) return errors;

    std::vector<PlacedAddress> added;
    std::optional<PlacedAddress> ours;
    for (std::size_t i = to; i-- > from;) {
        const auto address = set.placed(i);
        const bool is_new = errors[i - from] == 0;
        if (is_new) added.push_back(address);
        if (is_new || (leftovers_ && leftovers_->contains({address.index, address.prefix}))) ours = address;
    }

    const auto found = ours ? read_mark(*ours) : std::nullopt;
    if (found) mark_ = *found == Mark::protocol ? Mark::protocol : Mark::metric;
    if (mark_ != Mark::metric) return errors;

    remove_from_kernel(added);
    return add_to_kernel(set, from, to);
}

// The promises for many addresses arrive in portions, and each one changes only some of the grants.
bool AddressWriter::has_same_grant(const IpAddress& address) const {
    return grants_ && former_grants_ && grants_->end_of(address) == former_grants_->end_of(address);
}

// If a renewal fails, the address expires. Its owner then adds it again, and reports the error.
void AddressWriter::renew(AddressSet& set) {
    for (std::size_t i = 0; i < set.ours_.size(); ++i) {
        if (!set.ours_[i]) continue;

        const auto lifetime = lifetime_of(set, i);
        if (lifetime == 0U) {
            set.ours_[i] = remove_from_kernel({set.placed(i)}).front() != 0;
        } else if (!has_same_grant(set.plan_.needed[i])) {
            auto message = set.message(i, lifetime, NLM_F_REPLACE, mark_);
            (void)netlink_.request(message);
        }
    }
}

void AddressWriter::add(AddressSet& set, AddressSet* old_set, AddressResult& result) {
    for (std::size_t from = 0; from < set.add_.size() && set.wanted.load(); from += kChunk) {
        const auto to = std::min(from + kChunk, set.add_.size());
        const auto errors = add_with_mark(set, from, to);
        for (std::size_t i = from; i < to; ++i) {
            const int error = errors[i - from];
            if (error == ENOKEY) continue;

            if (error == 0 && set.ours_[i] && !result.restored) result.restored = set.plan_.addresses[i].address;
            const auto [place, prefix] = set.placed(i);
            const bool was_left = leftovers_ && leftovers_->erase({place, prefix}) != 0;
            if (error == 0 || was_left) set.ours_[i] = true;

            const bool is_there = error == 0 || error == EEXIST;
            result.has_any = result.has_any || is_there;
            if (is_there || result.error != 0) continue;
            result.error = error;
            result.failed = set.plan_.addresses[i].address;
        }
    }

    // The old routes go first: the kernel refuses a second route with the same destination and metric, and a removal
    // without a metric could hit the new route.
    if (old_set != nullptr) remove_routes(*old_set, result);

    // An IPv6 route outlives the address that was its source, but has no source from then on.
    if (result.restored && result.restored->is_v6()) remove_routes(set, result);
    add_routes(set, result);
    result.complete = set.wanted.load();
}

// If another program already has the same route, this is an error. The same rule is not an error, because it has the
// effect we want.
void AddressWriter::add_routes(AddressSet& set, AddressResult& result) {
    // A resumed master may give way before it gets here. The former process's routes must then go with this set.
    for (std::size_t i = 0; i < set.our_routes_.size() && (set.wanted.load() || leftovers_); ++i) {
        const int error = netlink_.request(set.plan_.routes[i].add).error;
        const bool is_rule =
            reinterpret_cast<const nlmsghdr*>(set.plan_.routes[i].add.data())->nlmsg_type == RTM_NEWRULE;
        const bool again = error == 0 && set.our_routes_[i];
        if (again && !result.restored) result.restored = set.plan_.routes[i].about;

        // With EEXIST, assume that a former lvsd added it. The removal names our mark, so it cannot remove another
        // program's.
        if (error == 0 || (error == EEXIST && leftovers_)) set.our_routes_[i] = true;

        const bool there = error == EEXIST && (is_rule || set.our_routes_[i]);
        if (error == 0 || there || result.route_error != 0) continue;
        result.route_error = error;
        result.failed_route = set.plan_.routes[i].about;
    }
}

// The kernel has already removed some routes together with their address or interface. This is no error.
void AddressWriter::remove_routes(AddressSet& set, AddressResult& result) {
    for (std::size_t i = set.our_routes_.size(); i-- > 0;) {
        if (!set.our_routes_[i]) continue;
        const int error = netlink_.request(set.plan_.routes[i].remove).error;
        if (error == 0 || error == ESRCH || error == ENOENT || error == ENODEV)
            set.our_routes_[i] = false;
        else
            result.route_removal = {Problem::route_remove, error, set.plan_.routes[i].about};
    }
}

// Removes only the addresses that we added. The last goes first, so that the kernel need not promote each in turn.
void AddressWriter::remove_addresses(AddressSet& set, AddressResult& result, const PlacedAddress* subnet) {
    std::vector<PlacedAddress> addresses;
    std::vector<std::size_t> places;
    for (std::size_t i = set.ours_.size(); i-- > 0;) {
        const auto address = set.placed(i);
        const bool is_meant =
            subnet == nullptr || (subnet->index == address.index && share_subnet(subnet->prefix, address.prefix));
        if (!set.ours_[i] || !is_meant) continue;
        addresses.push_back(address);
        places.push_back(i);
    }

    const auto errors = remove_from_kernel(addresses);
    for (std::size_t i = 0; i < errors.size(); ++i) {
        if (errors[i] == 0)
            set.ours_[places[i]] = false;
        else
            result.removal = {Problem::address_remove, errors[i], addresses[i].prefix.address};
    }
}

// Without promote_secondaries, the kernel removes all IPv4 addresses of a subnet together with the first one.
std::vector<int> AddressWriter::remove_from_kernel(const std::vector<PlacedAddress>& addresses) {
    std::map<int, bool> is_changed;  // by interface
    std::vector<netlink::Bytes> messages;
    for (const auto& [index, prefix] : addresses) {
        if (prefix.address.is_v4() && !is_changed.contains(index))
            is_changed[index] = devices_.set_promote_secondaries(index, true);
        messages.push_back(remove_message(index, prefix));
    }

    std::vector<int> errors;
    for (std::size_t from = 0; from < messages.size(); from += kChunk)
        for (const int error :
             netlink_.batch(std::span(messages).subspan(from, std::min(kChunk, messages.size() - from))))
            errors.push_back(error == EADDRNOTAVAIL || error == ENODEV || error == ENXIO ? 0 : error);

    for (const auto& [index, changed] : is_changed)
        if (changed) devices_.set_promote_secondaries(index, false);
    return errors;
}

// Only the first probe that succeeds has the address for a moment, and nobody announces it.
void AddressWriter::probe(const AddressJob& job, AddressResult& result) {
    result.complete = true;
    if (!job.set) return;
    auto& set = *job.set;
    if (!ready(set, job.probes_device, result)) return;
    if (job.probes_device && set.device_) (void)devices_.set_up(*set.device_, false);

    for (std::size_t i = 0; i < set.add_.size(); ++i) {
        if (set.plan_.addresses[i].address != job.probed) continue;
        auto tried = set.placed(i);
        if (grants_) tried.prefix = stand_in_for(tried.prefix.address);  // the master has the grant
        auto message =
            grants_ ? add_message(make_address(tried.index, tried.prefix), false, NLM_F_EXCL, mark_) : set.add_[i];

        const int error = netlink_.request(message).error;
        if (error == 0) remove_from_kernel({tried});
        result.error = error == EEXIST ? 0 : error;
        result.failed = job.probed;
    }
}

}  // namespace lvs::vrrp::io
