// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the files of `certificates` among the directors. Nothing is written to their paths.
//
// Each director has one item for each usable file of its own. For each path the item with the best merit counts: the
// hosts that it covers, and its Grade. Among equals the highest rank counts. A file that changes or appears while its
// director knows of the path gets a rank above all others. So a stale copy on another director stays unused, also after
// restarts. If one of several directors meets a path for the first time, as after a join, its file ranks last.
//
// The item of a removed file is erased, unless a host name has no other certificate that is as good; then it stays
// until a reload. An item that the configuration no longer names stays for an hour, because other directors may reload
// earlier or later. A removed file is no fault while another director has the text in use on its disk.
//
// An orphan is an item whose file is lost, although nobody has removed it: its director was rebuilt, restored or
// removed, or a worse certificate has overwritten it. It serves while it is valid. A successor erases it; no clock
// does. A forced reload erases it only on the director where it was overwritten.
//
// An item also stays while it stands in for a certificate that ACME has yet to get, whatever has become of its file.
#pragma once

#include <tuple>

#include "lvsd/certificates/certificates.hpp"
#include "lvsd/certificates/facts.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"

namespace lvs::director {

// One director's certificate file, as an item of the replicated set. The blob of the item has the text.
struct SharedFile {
    static constexpr cluster::Kind kKind = cluster::Kind::certificate;
    static constexpr std::uint64_t kNobody = UINT64_MAX;  // an `owner`
    std::string path;
    std::uint64_t owner = 0;
    std::string owner_name;
    std::uint64_t rank = 0;
    tls::CertificateInfo info;
    bool is_removed = false;  // its owner has only the text
    bool is_self_signed = false;
    std::uint64_t overwritten_on = 0;  // the director where a worse file has replaced this orphan; 0: none
    cluster::UnknownFields unknown{};
};

// The effect of a reload on the last certificate of a host, if its file is missing.
enum class MissingFiles : std::uint8_t { retain, remove, remove_also_overwritten };

class SharedFiles {
public:
    static constexpr Duration kUnusedLife = std::chrono::hours(1);

    // Sets how the next update(), and only that one, treats missing files. The very first update() retains them anyway.
    void on_reload(MissingFiles missing) { missing_ = missing; }

    // Shares this director's files, and chooses the files to use. `local` has the files of the configuration in force.
    // `wall` is in seconds since 1970. `awaited` has the hosts for which ACME is on, and has no valid certificate.
    void update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts, CertificateFiles local,
                const std::set<std::string>& awaited);

    // Adds the files of a configuration that is not in force yet to `set`. It skips the paths that update() shares
    // already.
    void offer(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& candidate);

    // Returns the files that would be in use after a reload that has read `candidate`. It changes nothing.
    [[nodiscard]] CertificateFiles preview(const cluster::ReplicatedSet& set, const TlsFacts& facts,
                                           CertificateFiles candidate, MissingFiles missing) const;

    // Returns the files that the last update() has chosen, from all directors.
    [[nodiscard]] const CertificateFiles& in_use() const { return in_use_; }

    // Returns the text of a valid file for an awaited host, even if no pattern names it any more; null if there is none.
    [[nodiscard]] cluster::Blob stand_in(const std::string& host) const;

private:
    using Item = cluster::Item<SharedFile>;
    using Items = std::vector<Item>;
    using Paths = std::map<std::string, Items>;
    using Merit = std::tuple<bool, Grade, std::size_t>;
    [[nodiscard]] static Paths by_path(const cluster::ReplicatedSet& set);
    [[nodiscard]] static Grade grade_of(const CertificateFiles& local, const SharedFile& file);
    [[nodiscard]] static Merit merit_of(const CertificateFiles& local, const SharedFile& file);
    [[nodiscard]] static bool is_superseded(const Item& orphan, const Paths& paths, const TlsFacts& facts,
                                            const CertificateFiles& local);
    // Whether `former` is valid, and serves a client that `next` would serve worse.
    [[nodiscard]] static bool is_downgrade(const CertificateFiles& local, const SharedFile& former,
                                           const SharedFile& next);
    // Why `best` serves in place of `file`; empty: `file` is only a stale copy.
    [[nodiscard]] static std::string why_unused(const CertificateFiles& local, const SharedFile& file,
                                                const SharedFile& best);
    static void erase_overwritten(cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local);
    // The items of a path once this director has shared its file. The new ones have no id.
    [[nodiscard]] Items with_own(Items items, const TlsFacts& facts, const CertificateFiles& local,
                                 const std::string& path) const;
    void publish(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                 const std::set<std::string>& except);
    void mark_lost_files(cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local);
    void choose_stand_ins(const cluster::ReplicatedSet& set, const std::set<std::string>& awaited);
    void erase_unused(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                      bool is_forced);
    [[nodiscard]] CertificateFiles merged(Paths paths, const TlsFacts& facts, const CertificateFiles& local,
                                          MissingFiles missing) const;
    static void use(CertificateFiles& files, const Item& item);
    static void use_best(CertificateFiles& files, const Items& items, const TlsFacts& facts,
                         const CertificateFiles& local);
    // A name for which no reachable director has a file that is as good; empty: there is none.
    [[nodiscard]] static std::string uncovered_name(const CertificateFiles& files, const TlsFacts& facts,
                                                    const SharedFile& lost);

    CertificateFiles in_use_;
    std::map<std::string, Item> stand_ins_;               // by host
    std::set<std::string> known_patterns_, known_paths_;  // the local ones, when they were last shared
    std::map<std::string, Time> spared_;                  // by path: until when an unused item stays
    std::set<cluster::ItemId> written_;  // the items that this lvsd has added, or has found in its state directory
    MissingFiles missing_ = MissingFiles::retain;
    bool has_begun_ = false;
};

}  // namespace lvs::director
