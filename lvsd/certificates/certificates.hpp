// SPDX-License-Identifier: GPL-2.0-or-later
//
// The certificate files of the services, as lvsd last read them. If a file becomes unusable, lvsd keeps its last usable
// text. io/certificate_reader.hpp reads the files, and shared_files.hpp adds those of other directors.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/net/tls/certificate_info.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// Converts seconds since 1970. A time before 1970 or after the year 2262 becomes that limit.
[[nodiscard]] status::WallTime wall_time_of(std::int64_t seconds);

// Returns where the private key may be if the certificate's file has none, in the order of the search: PATH.key, the
// path with .key for its extension, and privkey.pem beside a fullchain.pem or cert.pem. It opens no file.
[[nodiscard]] std::vector<std::string> key_files_of(const std::string& path);

// Returns the paths without key files (*.key, privkey.pem). It also drops a cert.pem or chain.pem if the list has the
// fullchain.pem of the same folder.
[[nodiscard]] std::vector<std::string> without_key_files(const std::vector<std::string>& paths);

// How well a certificate can serve clients, the worst first.
enum class Grade : std::uint8_t {
    invalid,      // it has expired, or is not valid yet
    placeholder,  // it is self-signed, and has none of the hosts that the routes name
    self_signed,
    issued,
};

// Whether the certificate has this name, or its wildcard.
[[nodiscard]] bool has_name(const tls::CertificateInfo& info, const std::string& name);

// Returns whether `wall`, in seconds since 1970, is within the certificate's dates. Both ends count as valid.
[[nodiscard]] inline bool is_valid_at(const tls::CertificateInfo& info, std::int64_t wall) {
    return info.begins <= wall && wall <= info.expires;
}

class CertificateFiles {
public:
    struct File {
        std::uint64_t stamp = 0;      // a hash of the ctimes of the file and its key files, at the last read
        std::string text{};           // the last usable content, with the key
        tls::CertificateInfo info{};  // describes `text`
        std::string fault{};          // why the file is not usable now
        bool is_lost = false;         // it has been unusable since the first read
        std::string director{};       // the director that has read `text`; only SharedFiles sets it
        bool is_missing = false;      // the file was removed
        int key_type = 0;             // OpenSSL's number for RSA, ECDSA and so on; only CertificateReader sets it
        bool is_self_signed = false;
        std::set<std::uint64_t> holders{};  // the directors with a file that has `text`; only SharedFiles sets them
    };

    CertificateFiles() = default;

    // Makes the state that a read of these files would leave.
    CertificateFiles(const model::Config& config, std::map<std::string, File> files);

    // Takes the file patterns from `certificates` of all services, and the hosts of their routes. It reads no file.
    void configure(const model::Config& config);

    // Returns true if the configuration names no certificate file. Whether files exist does not matter.
    [[nodiscard]] bool is_empty() const { return patterns_.empty(); }

    // The usable texts of a service, in the order of its patterns and then by name. No file takes a name, or the first
    // place, from one of a higher grade whose director lacks it.
    [[nodiscard]] std::vector<tls::CertificateText> texts(const model::VirtualService& service) const;

    // With `lasting`, a valid certificate counts only if it also has a week left, or a tenth of its life.
    enum class Validity : std::uint8_t { present, lasting };

    // Returns the host names, wildcards included, in those files of the service that were valid at the last read.
    [[nodiscard]] std::set<std::string> names(const model::VirtualService& service, Validity validity) const;

    [[nodiscard]] const std::map<std::string, File>& files() const { return files_; }  // by path

    // The names of the services that end TLS and had no certificate, or only expired ones, at the last read. A service
    // with `acme` is never among them.
    [[nodiscard]] std::set<std::string> services_without(const model::Config& config) const;

    // The host names that have a certificate here, and none in `next`. An invalid one is no successor of a valid one.
    [[nodiscard]] std::vector<std::string> names_without(const CertificateFiles& next) const;

    // Returns "certificate PATH: ..." for each file that no client would get, because other files come first.
    [[nodiscard]] std::set<std::string> shadowed(const model::Config& config) const;

    // Returns whether the last read has found this text in the file, and no fault.
    [[nodiscard]] bool is_on_disk(const std::string& path, const std::string& text) const;

    // The files that exist, but have never had a usable text.
    [[nodiscard]] std::set<std::string> unusable() const;

    // Returns why another director may serve TLS better: a service has no certificate, or a file has been unusable
    // since the first read. It is empty otherwise. A file that appears later does not count, because somebody may be
    // copying it.
    [[nodiscard]] std::string error(const model::Config& config) const;

    // Returns "certificate PATH: ..." for each fault at the last read.
    [[nodiscard]] const std::set<std::string>& faults() const { return faults_; }

    // Returns true if [cluster.witness] names a certificate or an authority.
    [[nodiscard]] bool has_witness_files() const { return !witness_.empty(); }

    // Returns a sentence for each file of [cluster.witness] that expires soon. `wall` is in seconds since 1970.
    [[nodiscard]] std::vector<std::string> witness_faults(std::int64_t wall) const;

private:
    friend class CertificateReader;
    friend class SharedFiles;
    [[nodiscard]] std::vector<std::string> patterns_of(const std::string& path) const;
    [[nodiscard]] std::vector<std::string> usable_paths(const model::VirtualService& service) const;  // as texts()
    [[nodiscard]] std::size_t count_hosts(const tls::CertificateInfo& info) const;  // the routes' hosts it covers
    [[nodiscard]] Grade grade_of(const tls::CertificateInfo& info, bool is_self_signed) const;
    [[nodiscard]] Grade grade_of(const File& file) const { return grade_of(file.info, file.is_self_signed); }
    void update_faults();
    [[nodiscard]] bool is_removed(const std::string& path) const;  // but it is still in files()
    [[nodiscard]] bool has_valid_file(const std::string& pattern) const;

    std::int64_t now_ = 0;  // the time of the last read, in seconds since 1970
    std::set<std::string> patterns_, faults_;
    std::map<std::string, std::size_t> hosts_;  // for a name in a certificate: how many hosts of routes it covers
    std::map<std::string, File> files_;
    std::map<std::string, std::vector<std::string>> found_;  // by pattern
    std::map<std::string, std::string> gone_;  // removed files that are still in use, each with a name that needs it
    std::map<std::string, tls::CertificateInfo> witness_;  // by the key of [cluster.witness] that names the file
};

// The errors of a reload from `before` to `next`: one for each service that would lose its certificate or come without
// one, and for each unusable file that it would add. Faults that exist already do not count, so that a first start can
// be followed by other changes.
// The list is empty if the reload may go on. Otherwise all faults of `next_files` follow. The errors name `path`.
[[nodiscard]] std::vector<config::Diagnostic> lost_certificates(const model::Config& before,
                                                                const CertificateFiles& files_before,
                                                                const model::Config& next,
                                                                const CertificateFiles& next_files,
                                                                const std::string& path);

}  // namespace lvs::director
