// SPDX-License-Identifier: GPL-2.0-or-later
//
// A site with one certificate from a file and one by ACME, in half of the histories with a key. Operators renew and spoil
// files and order renewals, and the CA fails or sends wrong dates. Certificates are so short that a wrong clock matters.
//
// The rules: a director with the right clock never goes from a valid certificate to an invalid one, or to none. In the end
// all serve the same valid ones. The rules read only the texts that lvsd-proxy gets.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/certificates/tls.hpp"
#include "lvsd/director/input.hpp"
#include "tests/sim/random.hpp"

namespace lvs::sim {

class World;
struct Host;

using CertificateDisk = std::map<std::string, director::CertificateFiles::File>;  // by path

class Certificates {
public:
    Certificates(World& world, std::uint64_t seed);

    [[nodiscard]] bool is_on() const { return is_on_; }
    [[nodiscard]] model::Config added_to(model::Config config) const;  // no edit changes the site
    [[nodiscard]] std::int64_t clock_of(const Host& host) const;       // seconds since 1970
    [[nodiscard]] CertificateDisk of_new_installation(Random& random);
    [[nodiscard]] director::CertificateFiles files_of(const Host& host) const;
    void renew_files();            // on all directors
    void act(std::uint64_t seed);  // beside each action of the history
    void heal();
    void read_files(Host& host) const;
    void run_orders(Host& host, const std::vector<director::AcmeJob>& jobs);

    void check(const Host& host, const std::vector<proxy::Service>& services);
    void check_end();
    const Host* joining = nullptr;  // it gives up its certificates

private:
    struct Process {                                // one lvsd
        std::map<std::string, std::string> served;  // texts, by host name
        std::map<std::uint64_t, bool> jobs;         // by serial: whether the CA has had its last word
    };
    [[nodiscard]] Process& process_of(const Host& host);
    [[nodiscard]] std::int64_t true_time() const;
    [[nodiscard]] director::CertificateFiles::File make(const std::string& name, Duration begins, Duration expires);
    [[nodiscard]] bool is_valid(const std::string& text) const;
    void put(Host& host, const director::CertificateFiles::File& file);

    World& world_;
    const bool is_on_;
    enum class Authority : std::uint8_t { works, busy, sends_early, sends_expired } authority_ = Authority::works;
    std::map<std::string, tls::CertificateInfo> made_;  // by text
    std::map<std::pair<std::size_t, std::uint64_t>, Process> processes_;
};

}  // namespace lvs::sim
