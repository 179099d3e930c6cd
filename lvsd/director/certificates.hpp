// SPDX-License-Identifier: GPL-2.0-or-later
//
// The certificate files of the services, as lvsd last read them. If a file becomes unusable, lvsd keeps its last usable
// text. io/drivers/certificates.hpp reads the files.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/state/state.hpp"

namespace lvs::director {

class CertificateFiles {
public:
    // Takes the file patterns from `certificates` of all services.
    void configure(const model::Config& config);
    [[nodiscard]] bool is_empty() const { return patterns_.empty(); }
    struct News {
        bool has_changed = false;
        std::vector<std::string> faults;  // new faults only: "certificate PATH: ..."
    };
    // The usable texts of a service, in the order of its patterns and then by name.
    [[nodiscard]] std::vector<std::string> texts(const model::VirtualService& service) const;
    // The names of the services that end TLS and had no certificate, or only expired ones, at the last read.
    [[nodiscard]] std::set<std::string> services_without(const model::Config& config) const;
    // The host names that have a certificate here, and none in `next`.
    [[nodiscard]] std::vector<std::string> names_without(const CertificateFiles& next) const;
    // The files that exist, but have never had a usable text.
    [[nodiscard]] std::set<std::string> unusable() const;
    // Why another director may serve TLS better, or empty: a service has no certificate, or a file has been unusable since
    // the first read. A file that appears later does not count, because somebody may be copying it.
    [[nodiscard]] std::string obstacle(const model::Config& config) const;
    [[nodiscard]] const std::set<std::string>& faults() const { return faults_; }  // at the last read
    [[nodiscard]] std::map<std::string, state::WallTime> expiries() const;         // by file

private:
    friend class CertificateReader;
    struct File {
        std::int64_t changed_ns = 0;     // the file's ctime at the last read
        std::string text;                // the last usable content
        std::int64_t expires = 0;        // expiry of `text`, in seconds since 1970
        std::vector<std::string> names;  // the host names in `text`: "www.example.org", "*.example.org"
        std::string fault;               // why the file is not usable now
        bool is_lost = false;            // it has been unusable since the first read
    };
    [[nodiscard]] bool has_valid_file(const std::string& pattern) const;

    std::int64_t now_ = 0;  // the time of the last read, in seconds since 1970
    std::set<std::string> patterns_, faults_;
    std::map<std::string, File> files_;
    std::map<std::string, std::vector<std::string>> found_;  // by pattern
};

// The errors of a reload from `before` to `next`: one for each service that would lose its certificate or come without
// one, and for each unusable file that it would add. Faults that exist already do not count, so that a first start can be
// followed by other changes.
[[nodiscard]] std::vector<config::Diagnostic> lost_certificates(const model::Config& before,
                                                                const CertificateFiles& files_before,
                                                                const model::Config& next,
                                                                const CertificateFiles& next_files,
                                                                const std::string& path);

}  // namespace lvs::director
