// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the files of `certificates` among the directors. Nothing is written to their paths.
//
// Each director has one item for each usable file of its own, and only it changes that item. For each path the item of the
// highest rank counts. A file that changes or appears while its director knows of the path gets a rank above all others.
// So a stale copy on another director stays unused, also after restarts. If a director meets a path for the first time,
// as after a join, the certificate that was issued later counts.
//
// The item of a removed file is erased, unless a host name has no other certificate; then it stays until a reload. An item
// that the configuration does not name stays for an hour, because other directors may reload earlier or later. A removed
// file is no fault while another director has the text in use on its disk.
#pragma once

#include "lvsd/cluster/replicated_set.hpp"
#include "lvsd/director/certificates.hpp"
#include "lvsd/director/tls/facts.hpp"

namespace lvs::director {

struct SharedFile {  // its blob has the text
    static constexpr cluster::Kind kKind = cluster::Kind::certificate;
    std::string path;
    std::uint64_t owner = 0;
    std::string owner_name;
    std::uint64_t rank = 0;
    proxy::CertificateInfo info;
    bool is_removed = false;  // its owner has only the text
};

class SharedFiles {
public:
    static constexpr Duration kUnusedLife = std::chrono::hours(1);

    void on_reload() { is_reloaded_ = true; }
    // `local`: the files of the configuration in force.
    void update(Time now, std::int64_t wall, cluster::ReplicatedSet& set, const TlsFacts& facts,
                const CertificateFiles& local);
    // Shares the files of a configuration that is not in force yet.
    void offer(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& candidate);
    // The files that would be in use after a reload.
    [[nodiscard]] CertificateFiles preview(const cluster::ReplicatedSet& set, const TlsFacts& facts,
                                           const CertificateFiles& candidate) const;
    [[nodiscard]] const CertificateFiles& in_use() const { return in_use_; }

private:
    using Items = std::vector<cluster::Item<SharedFile>>;
    using Paths = std::map<std::string, Items>;
    [[nodiscard]] static Paths by_path(const cluster::ReplicatedSet& set);
    // The item that this director lacks for its file.
    [[nodiscard]] std::optional<SharedFile> missing_item(const Items& items, const TlsFacts& facts,
                                                         const CertificateFiles& local, const std::string& path) const;
    void publish(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, const CertificateFiles& local,
                 const std::set<std::string>& except) const;
    [[nodiscard]] CertificateFiles merged(Paths paths, const TlsFacts& facts, const CertificateFiles& local,
                                          bool is_reload) const;
    static void use(CertificateFiles& out, const cluster::Item<SharedFile>& item);

    CertificateFiles in_use_;
    std::set<std::string> known_patterns_, known_paths_;  // the local ones, when they were last shared
    std::map<std::string, Time> spared_;                  // by path: until when an unused item stays
    bool is_reloaded_ = false, has_begun_ = false;
};

}  // namespace lvs::director
