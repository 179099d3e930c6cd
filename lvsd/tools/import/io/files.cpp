// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the file to import, and the files that it includes. Finds the programs, users and addresses that they name.
#include <crypt.h>
#include <glob.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <memory>

#include "lvsd/base/io/read_script.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/net/tls/io/connector.hpp"
#include "lvsd/proxy/io/certificate.hpp"
#include "lvsd/tools/import/import.hpp"

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxSize = 16U << 20U;

Result<std::string> read(const std::string& path) {
    errno = 0;
    std::ifstream file(path, std::ios::binary);
    std::string text;
    std::string part(65536, '\0');
    for (;;) {
        file.read(part.data(), static_cast<std::streamsize>(part.size()));
        if (file.gcount() <= 0) break;
        text.append(part, 0, static_cast<std::size_t>(file.gcount()));
        if (text.size() > kMaxSize) return fail(std::errc::file_too_large, "read " + path);
    }

    if (!file.eof()) return fail_errno(errno != 0 ? errno : EIO, "read " + path);
    return text;
}

// Returns nothing if one of the files cannot be read, so that the caller reports it.
std::vector<SourceFile> read_matching(const std::string& pattern) {
    std::vector<SourceFile> files;
    glob_t found{};
    bool is_whole = ::glob(pattern.c_str(), GLOB_BRACE | GLOB_MARK, nullptr, &found) == 0;
    for (std::size_t i = 0; is_whole && i < found.gl_pathc; ++i) {
        const std::string path = found.gl_pathv[i];
        if (path.ends_with('/')) continue;
        auto text = read(path);
        is_whole = text.has_value();
        if (text) files.push_back({path, std::move(*text)});
    }

    ::globfree(&found);
    if (!is_whole) files.clear();
    return files;
}

ProgramState program_state(const std::string& program) {
    const bool is_name = program.find('/') == std::string::npos;
    for (const char* folder : {"/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"}) {
        const auto path = is_name ? folder + program : program;
        struct stat info {};
        if (path.starts_with('/') && ::stat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) &&
            (info.st_mode & 0111U) != 0)
            return check_root_may_run({path}) ? ProgramState::usable : ProgramState::writable;
    }
    return ProgramState::missing;
}

bool has_user(const std::string& name) {
    return ::getpwnam(name.c_str()) != nullptr;
}

std::multimap<IpAddress, std::string> own_addresses() {
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) != 0) return {};

    std::multimap<IpAddress, std::string> addresses;
    for (const auto* each = list; each != nullptr; each = each->ifa_next) {
        const auto family = each->ifa_addr != nullptr ? each->ifa_addr->sa_family : AF_UNSPEC;
        if (family != AF_INET && family != AF_INET6) continue;

        const auto at = family == AF_INET ? offsetof(sockaddr_in, sin_addr) : offsetof(sockaddr_in6, sin6_addr);
        const std::span bytes(reinterpret_cast<const std::uint8_t*>(each->ifa_addr) + at, family == AF_INET ? 4U : 16U);
        const std::string label = each->ifa_name;
        addresses.emplace(IpAddress::from_bytes(bytes), label.substr(0, label.find(':')));
    }
    ::freeifaddrs(list);
    return addresses;
}

bool resolves(const std::string& host, Family family) {
    addrinfo wanted{};
    wanted.ai_family = family == Family::ipv4 ? AF_INET : AF_INET6;
    addrinfo* found = nullptr;
    if (::getaddrinfo(host.c_str(), nullptr, &wanted, &found) != 0) return false;

    ::freeaddrinfo(found);
    return true;
}

std::string hash_password(const std::string& password) {
    const char* salt = ::crypt_gensalt("$6$", 0, nullptr, 0);
    const char* hash = salt != nullptr ? ::crypt(password.c_str(), salt) : nullptr;
    return hash != nullptr ? hash : "";
}

// The faults that lvsd finds only after it has parsed the file. The parser reports a missing authority or key.
std::vector<std::string> tls_faults(const model::VirtualService& service) {
    std::vector<std::string> faults;
    for (const auto& pattern : service.certificates) {
        const auto found = read_matching(pattern);
        if (found.empty() || !found.front().text.contains("BEGIN CERTIFICATE"))
            faults.push_back("no certificate can be read from " + pattern + "; put one there");
    }

    if (const auto text = read(service.tls.client_ca.path))
        if (const auto added = tls::validate_authorities(*text); !added)
            faults.push_back("lvsd refuses the file of `client_ca`: " + added.error().context);

    std::vector<model::ServerTls> all{service.route_settings.tls};
    for (const auto& route : service.routes)
        if (std::ranges::count(all, route.settings.tls) == 0) all.push_back(route.settings.tls);
    for (auto& tls : all) {
        for (auto* file : {&tls.ca, &tls.certificate})
            if (const auto text = read(file->path)) file->text = std::make_shared<const std::string>(*text);
        if (!tls.ca.text && !tls.certificate.text) continue;
        if (const auto valid = tls::validate(tls); !valid)
            faults.push_back("lvsd refuses a file: " + valid.error().context);
    }
    return faults;
}

}  // namespace

Result<Imported> import_files(const std::vector<std::string>& paths, std::span<const KindSpec> kinds,
                              std::string host) {
    std::error_code ignored;
    Options options{std::move(host), read_matching,   program_state,
                    has_user,        own_addresses(), std::filesystem::current_path(ignored)};
    options.resolves = resolves;
    options.read_script = read_script;
    options.has_cipher = [](const std::string& list) { return proxy::cipher_fault(list).empty(); };
    options.tls_faults = tls_faults;
    options.hash_password = hash_password;

    std::vector<std::pair<Format, SourceFile>> files;
    for (const auto& path : paths) {
        const auto text = read(path);
        if (!text) return std::unexpected(text.error());
        const auto format = recognise(*text);
        if (std::ranges::any_of(files, [format](const auto& each) { return each.first == format; }))
            return fail(std::errc::invalid_argument,
                        "import " + path + ": an earlier file has the same format; join the two with cat");
        files.push_back({format, {path, *text}});
    }

    std::ranges::sort(files, {}, [](const auto& each) { return each.first; });
    auto imported = import_texts(files, kinds, options);
    if (!imported.is_recognised)
        return fail(std::errc::invalid_argument,
                    "import " + files.front().second.path +
                        ": expected a keepalived.conf, a haproxy.cfg, an ldirectord.cf or the output of ipvsadm -S");
    return imported;
}

}  // namespace lvs::import_from
