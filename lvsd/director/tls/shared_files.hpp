// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the files of `certificates` among the directors. Nothing is written to their paths.
//
// Each director has one item for each usable file of its own. For each path the item with the best merit counts: the hosts
// that it covers, and its Grade. Among equals the highest rank counts. A file that changes or appears while its director
// knows of the path gets a rank above all others. So a stale copy on another director stays unused, also after restarts.
// If one of several directors meets a path for the first time, as after a join, its file ranks last.
//
// The item of a removed file is erased, unless a host name has no other certificate that is as good; then it stays until a
// reload. An item that the configuration no longer names stays for an hour, because other directors may reload earlier or
// later. A removed file is no fault while another director has the text in use on its disk.
//
// An orphan is an item whose file is lost, although nobody has removed it: its director was rebuilt, restored or removed,
// or an invalid certificate has overwritten it. It serves while it is valid. Only a successor erases it; no clock does.
#pragma once

#include <tuple>

#include "lvsd/cluster/replicated_set.hpp"
#include "lvsd/director/certificates.hpp"
#include "lvsd/director/tls/facts.hpp"

namespace lvs::director {

struct SharedFile {  // its blob has the text
    static constexpr cluster::Kind kKind = cluster::Kind::certificate;
    static constexpr std::uint64_t kNobody = UINT64_MAX;  // an `owner`
    static constexpr std::size_t kRequiredMembers = 6;
    std::string path;
    std::uint64_t owner = 0;
    std::string owner_name;
    std::uint64_t rank = 0;
    proxy::CertificateInfo info;
    bool is_removed = false;  // its owner has only the text
    bool is_self_signed = false;
};

// The effect of a reload on the last certificate of a host, if its file is missing.
enum class MissingFiles : std::uint8_t { retain, remove };

class SharedFiles {
public:
    static constexpr Duration kUnusedLife = std::chrono::hours(1);

    void on_reload(MissingFiles missing) { missing_ = missing; }
    // `local`: the files of the configuration in force.
    void update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                CertificateFiles local);
    // Shares the files of a configuration that is not in force yet.
    void offer(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& candidate);
    // The files that would be in use after a reload.
    [[nodiscard]] CertificateFiles preview(const cluster::ReplicatedSet& set, const TlsFacts& facts,
                                           CertificateFiles candidate, MissingFiles missing) const;
    [[nodiscard]] const CertificateFiles& in_use() const { return in_use_; }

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
    // The items of a path once this director has shared its file. The new ones have no id.
    [[nodiscard]] Items with_own(Items items, const TlsFacts& facts, const CertificateFiles& local,
                                 const std::string& path) const;
    void publish(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                 const std::set<std::string>& except);
    void mark_lost_files(cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local);
    void erase_unused(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local);
    [[nodiscard]] CertificateFiles merged(Paths paths, const TlsFacts& facts, const CertificateFiles& local,
                                          MissingFiles missing) const;
    static void use(CertificateFiles& out, const Item& item);
    static void use_best(CertificateFiles& out, const Items& items, const TlsFacts& facts,
                         const CertificateFiles& local);
    // A name for which no reachable director has a file that is as good; empty: there is none.
    [[nodiscard]] static std::string uncovered_name(const CertificateFiles& files, const TlsFacts& facts,
                                                    const SharedFile& lost);

    CertificateFiles in_use_;
    std::set<std::string> known_patterns_, known_paths_;  // the local ones, when they were last shared
    std::map<std::string, Time> spared_;                  // by path: until when an unused item stays
    std::set<cluster::ItemId> written_;  // the items that this lvsd has added, or has found in its state directory
    MissingFiles missing_ = MissingFiles::retain;
    bool has_begun_ = false;
};

}  // namespace lvs::director
