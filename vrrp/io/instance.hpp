// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: an Instance runs one Machine on its interface and carries out its effects. The VrrpThread owns
// it. VRRP thread only.
#pragma once

#include <expected>
#include <memory>
#include <vector>

#include "vrrp/io/address.hpp"
#include "vrrp/io/link.hpp"
#include "vrrp/io/router.hpp"
#include "vrrp/io/socket.hpp"

namespace lvs::vrrp::io {

// An Event without its strings, so that the VRRP thread never allocates one.
struct RawEvent {
    Event::Kind kind = Event::Kind::state;
    std::uint32_t router = 0;  // 0: the VRRP service as a whole
    std::uint64_t seq = 0;
    Time time{};
    Family family = Family::ipv4;
    State from = State::initialize, to = State::initialize;
    Reason reason = Reason::started;
    std::uint8_t priority = 0;
    Waiting waiting = Waiting::none;
    Trouble trouble = Trouble::none;
    int error = 0;
    Discard discard = Discard::truncated;
    std::optional<IpAddress> address = std::nullopt;
    std::uint8_t heard_version = 0;
    Duration heard_interval{};
    std::optional<PeerAdvert> other = std::nullopt;
    std::array<char, 16> device{};  // ends with a zero
    lvs::Time owners_time{};        // `time` by the owner's clock: emit() sets it
};

class Instance;

// The socket of one interface and family, and the instances that use it.
struct AdvertPort {
    AdvertSocket socket;
    int index = 0;
    Family family = Family::ipv4;
    std::array<Instance*, 256> by_vrid{};
    std::size_t users = 0;
};

// The VrrpThread's functions for its instances.
class Host {
public:
    virtual ~Host() = default;
    virtual void emit(RawEvent event) = 0;
    virtual void wake_owner() = 0;  // the status has changed without an event
    // Returns nullptr and sets `error` if the socket cannot be opened.
    virtual AdvertPort* join(Instance& instance, const Link& link, int& error) = 0;
    virtual void leave(Instance& instance, AdvertPort& port) = 0;
    virtual void post(AddressJob job) = 0;
    [[nodiscard]] virtual const Link* link(const std::string& name) const = 0;
    virtual std::expected<std::size_t, int> send_frames(int index, std::span<const FrameSocket::Frame> frames) = 0;
    // Rate limit for events that other hosts or programs cause. True if one may be reported now.
    [[nodiscard]] virtual bool may_emit(Time now) = 0;
    virtual int send_frame(int index, std::span<const std::uint8_t> frame) = 0;
    [[nodiscard]] virtual model::Heartbeat* heartbeat() const = 0;  // null: there is none
};

// Exponential back-off for retries, from 1 s to 30 s.
class Retry {
public:
    [[nodiscard]] Time next(Time now);
    void reset() { wait_ = kFirst; }

private:
    static constexpr Duration kFirst = std::chrono::seconds(1), kLongest = std::chrono::seconds(30);
    Duration wait_ = kFirst;
};

class Instance {
public:
    Instance(Host& host, std::uint32_t id, Family family, const Router& router);
    ~Instance();
    Instance(const Instance&) = delete;
    Instance& operator=(const Instance&) = delete;

    [[nodiscard]] std::uint32_t id() const { return id_; }
    [[nodiscard]] Family family() const { return family_; }
    [[nodiscard]] const Router& router() const { return router_; }
    [[nodiscard]] std::optional<Time> deadline() const;

    void update(Time now, const Link* link);  // nullptr: there is no such interface
    void receive(Time now, const Advert& advert, const IpHeader& ip_header);
    void set_member(Time now, const model::AdvertMember& member);
    void announce_again(Time now) { machine_.announce_again(now); }
    void advance(Time now);
    void stop(Time now, Reason reason);
    void retire(Time now);  // stops for good
    void track(Time now, const Verdict& verdict, const Link* link);
    void steer(Time now, const Input& input);                                // Hold, Release, Failover
    void prepare(Time now, const Verdict& verdict, bool held, bool yields);  // before the first update()
    [[nodiscard]] bool held() const { return machine_.held(); }
    [[nodiscard]] bool yields() const { return machine_.yields(); }
    [[nodiscard]] bool running() const { return machine_.running(); }
    [[nodiscard]] State state() const { return machine_.state(); }
    // Takes over a new configuration; false: this change needs a new instance.
    [[nodiscard]] bool reconfigure(Time now, const Router& router);
    void on_result(Time now, const AddressResult& result);
    void restore(Time now);  // adds missing addresses, routes and rules again; rate-limited
    void on_address_removed(Time now, const PlacedAddress& address);
    void on_duplicate(Time now, const PlacedAddress& address);
    [[nodiscard]] bool has_routes() const { return !routes_.empty() || !rules_.empty(); }
    void on_device_down(Time now, int device);
    void on_device_removed(Time now, int device, const Link* link);
    // `advert`: null if it could not be read.
    void refuse(Time now, Discard discard, const IpAddress& source, const Advert* advert = nullptr);
    [[nodiscard]] const Policy& policy() const { return policy_; }
    [[nodiscard]] Member member() const { return machine_.member(); }
    void promote(Time now);
    void demote(Time now);
    // Sends up to `budget` announcements; true while there are more.
    bool announce(Pacer& pacer, Time now, std::uint32_t budget);
    [[nodiscard]] int index() const { return index_; }
    [[nodiscard]] bool announcing() const { return !adding_ && next_announcement_ < addresses_.size(); }
    [[nodiscard]] Time announces_after() const { return announces_after_; }
    // The first other interface of an address or a route that does not exist, is down or has no carrier; or null.
    [[nodiscard]] const std::string* missing_device() const;
    // The addresses that it cannot hold: the kernel refuses them, or there is a missing_device().
    [[nodiscard]] Refused unavailable() const;
    // True if the kernel chooses the interface of some route. A change of any interface may then remove that route.
    [[nodiscard]] bool depends_on_any_link() const;
    [[nodiscard]] RouterStatus status() const;

    // Stalls and restarts: resume.cpp
    void after_stall(Time now);
    void detach(Time now);
    void save_role() const;
    [[nodiscard]] std::uint64_t routes_id() const { return set_ ? set_->routes_id() : 0; }
    SavedRole* memory = nullptr;            // where save_role() writes
    std::optional<SavedRole> former;        // the first update() resumes it
    std::optional<Verdict> former_verdict;  // used until all trackers have reported
    Verdict own_verdict;                    // from its own trackers alone

    // Kept by the VrrpThread: indexes into its list of trackers, with their weights.
    std::vector<std::pair<std::size_t, std::int32_t>> tracks;
    bool lacked_device = false;  // at the VrrpThread's last check
    bool ran_before = false;     // it was running when the last reload came
    Verdict next_verdict;        // scratch: the argument for the next track()

    std::uint32_t timer = 0;  // its number in the VrrpThread's TimerQueue

private:
    void perform(Time now);
    void on(Time now, const SendAdvert& effect);
    void on(Time now, const AddAddresses& effect);
    void on(Time now, const RemoveAddresses& effect);
    void on(Time now, const Announce& effect);
    void on(Time now, const Ready& effect);
    void on(Time now, const StateChanged& effect);

    [[nodiscard]] model::HeartbeatKey heartbeat_key() const;
    void renew_heartbeat(Time now, const Advert& advert);
    void end_heartbeat();
    [[nodiscard]] Time last_advert(Time now, Time own) const;
    [[nodiscard]] bool resume(Time now, const IpAddress& source);

    void accept(Time now, const Advert& advert, const IpAddress& source);
    void send_copies(const Advert& advert);
    void note_peer(Time now, const IpAddress& source, std::uint8_t priority);
    [[nodiscard]] std::optional<PeerAdvert> last_peer_advert(Time now) const;
    [[nodiscard]] Waiting missing(const Link* link, IpAddress& source) const;
    [[nodiscard]] std::optional<IpAddress> pick_source(const Link& link) const;
    [[nodiscard]] bool owns(const Link& link) const;
    [[nodiscard]] bool is_virtual(const IpAddress& address) const;
    void begin(Time now, const Link& link, const IpAddress& source);
    void make_set(const Link& link);
    [[nodiscard]] std::shared_ptr<AddressSet> new_set(std::shared_ptr<Device> device) const;
    [[nodiscard]] int number_of(const std::string& device) const;
    void take_routes(const Router& router);
    void name_devices();
    [[nodiscard]] bool devices_moved() const;
    void follow_devices(Time now);
    struct Found {
        bool were_down = false;  // an interface was down in between, so the kernel removed its addresses and routes
        bool renamed = false;    // the MAC address of an interface changed
    };
    Found find_devices();
    void report(Time now, const Failure& failure);  // or its end
    [[nodiscard]] const Failure& last(Trouble what) const { return failures_[static_cast<std::size_t>(what)]; }
    void on_added(Time now, const AddressResult& result);
    void update_refused(Time now, const AddressResult& result);
    void retry(Time now);
    [[nodiscard]] std::optional<PlacedAddress> find_displaced(const std::string& interface) const;
    void restore_primary();
    void drop_device();
    [[nodiscard]] bool has(const PlacedAddress& address) const;
    void post(AddressJob::Kind kind, std::shared_ptr<AddressSet> old_set = nullptr);
    void wait_for(Time now, Waiting waiting);
    void trouble(Time now, Trouble trouble, int error, std::optional<IpAddress> address = std::nullopt);
    void take_addresses(const Router& router);
    void take_policy(const Router& router);
    void check_list(Time now, const Advert& advert);
    void emit_discard(Time now, Discard discard, const IpAddress& source, const Advert* advert);
    void remove_strays(Time now);
    void remove_stray(Time now, const Link& link, const LinkAddress& stray);
    [[nodiscard]] int transmit(const Advert& advert, const IpAddress& destination);  // 0 or an errno
    [[nodiscard]] FrameSocket::Frame announcement(const IpAddress& address, const Mac& mac) const;
    [[nodiscard]] std::size_t same_place(std::size_t first, std::size_t most) const;

    Host& host_;
    std::uint32_t id_;
    Family family_;
    Router router_;
    // The router's addresses, routes and rules of this family:
    std::vector<model::VirtualAddress> addresses_;  // the advertised addresses come first
    std::vector<model::Route> routes_;
    std::vector<model::Rule> rules_;
    // The other interfaces that these entries name, with their last known state.
    struct Other {
        std::string name;
        int index = 0;  // -1: there is none of this name
        Mac mac{};
        std::uint32_t ups = 0;
    };
    std::vector<Other> others_;
    std::vector<std::size_t> place_;       // for each address, its index in others_; SIZE_MAX: none named
    std::vector<IpAddress> sorted_;        // the addresses
    std::vector<std::uint8_t> wire_list_;  // as an advert lists them
    Policy policy_;
    Unicast unicast_;                              // empty with `peers`
    Checksum checksum_ = Checksum::pseudo_header;  // keepalived and FRR accept no other by default
    Machine machine_;
    Effects effects_;
    int index_ = 0;
    Mac mac_{};
    AdvertPort* port_ = nullptr;
    std::shared_ptr<AddressSet> set_;
    int device_ = 0;  // the interface index of the set's device, once it is known
    std::uint32_t held_ = 0;
    bool adding_ = false;
    bool missed_ = false;  // an entry was removed during an addition, so add all again
    Time strays_at_{};     // when a backup next checks whether it has a virtual address
    std::optional<Time> restore_at_;
    Retry restoring_again_;  // back-off for failed additions
    std::array<Failure, kTroubles> failures_{};
    Refused refused_ = Refused::none;
    std::optional<PlacedAddress> displaced_;  // as restore_primary() has last found it
    std::optional<Time> join_at_;
    Retry joining_again_;
    Pacer restoring_{10, 10};
    std::uint32_t ups_ = 0;  // how often the interface came up
    Verdict verdict_;        // from its own trackers and the trackers of its group
    struct HeardPeer {
        IpAddress address;
        std::uint8_t priority = 0;
        Time heard{};
    };
    std::array<HeardPeer, kMaxPeers> peers_{};
    std::optional<PeerAdvert> other_;
    Duration latest_advert_{};
    std::uint64_t late_adverts_ = 0;
    bool link_lost_ = false;
    std::size_t next_announcement_ = SIZE_MAX;
    Time announces_after_{};  // the queue of the interface was full
    Waiting waiting_ = Waiting::none;
    bool announced_waiting_ = false;
    bool list_differs_ = false;
    std::uint64_t list_mismatches_ = 0;
    std::array<std::optional<Time>, kDiscards> reported_{};
    Time since_{};
    Reason reason_ = Reason::started;
};

}  // namespace lvs::vrrp::io
