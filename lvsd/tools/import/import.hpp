// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_import: from the configuration of another director to lvsd.toml.
//
//   keepalived.conf  --block.cpp-------.                --keepalived.hpp--.
//   ldirectord.cf    --ldirectord.cpp--+--> Statements  --ldirectord.cpp--+--> Draft --> lvsd.toml
//   ipvsadm -S       --ipvsadm.cpp-----+                --ipvsadm.cpp-----+   (Config, remarks)
//   haproxy.cfg      --haproxy/--------'                --haproxy/--------'
//
// No word of the input vanishes: it is translated, or a remark explains it. statement.hpp has the account.
//
// The import fails closed. If it may have lost a protection, the result has the key `unsafe_import`, which lvsd
// refuses.
//
// A Draft is a model::Config under construction. config::print_brief() writes it, and config::parse() reads the result
// again as `lvsd --check` does. If lvsd refuses the result, comments at its top list the errors.
//
// The import follows the behaviour of the original, not its author's intention. If keepalived ignores a line, the
// import ignores it too and adds a remark. tests/netns/config/test_import_keywords.py and
// tests/vm/daemon/test_import_tables.py compare the results with Debian's keepalived.
//
// Everything here is pure: texts and included files go in, text and remarks come out. Hostile input costs bounded time
// and memory: kMaxStatements, kMaxNesting, kMaxFiles. files.cpp alone reads files and asks for users.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/base/script.hpp"

namespace lvs::model {
struct VirtualService;
}

namespace lvs::import_from {

inline constexpr std::size_t kMaxStatements = 200'000;
inline constexpr std::size_t kMaxNesting = 16;
inline constexpr std::size_t kMaxFiles = 1000;

enum class Format { keepalived, ldirectord, ipvsadm, haproxy };

// Guesses the format from the first line that is neither empty nor a comment. The default is keepalived.
[[nodiscard]] Format recognise(std::string_view text);

struct SourceFile {
    std::string path, text;
};

// The files that a path with wildcards names, sorted. Empty: there are none.
using ReadFiles = std::function<std::vector<SourceFile>(const std::string& pattern)>;

enum class ProgramState {
    usable,
    missing,   // or not executable
    writable,  // a user other than root can replace it
};

struct Options {
    std::string host;  // selects the lines that begin with @NAME, like keepalived --config-id
    ReadFiles read_files = {};
    // keepalived disables scripts that it cannot run on its machine. Without these functions, all can run.
    std::function<ProgramState(const std::string& program)> program_state = {};  // a path, or a name in PATH
    std::function<bool(const std::string& name)> has_user = {};
    // The addresses of this machine, and the interfaces that have them. Empty: they are unknown.
    std::multimap<IpAddress, std::string> addresses = {};
    std::string directory = {};     // the working directory, for relative paths in haproxy.cfg
    bool replaces_haproxy = false;  // so keepalived's trackers of that process are left out
    // Whether a host name has an address of this family. Without the function every name has one.
    std::function<bool(const std::string& host, Family family)> resolves = {};
    ReadScript read_script = [](const std::string&) { return std::optional<std::string>(); };
    // These need OpenSSL or libcrypt. Without them all ciphers and files are valid, and plain passwords are lost.
    std::function<bool(const std::string& list)> has_cipher = {};
    std::function<std::vector<std::string>(const model::VirtualService&)> tls_faults = {};  // sentences
    std::function<std::string(const std::string& password)> hash_password = {};  // as crypt(3); empty: it has failed
};

struct Remark {
    std::string file;
    std::uint32_t line = 0;  // 0: the file as a whole
    bool matters = false;    // the result behaves differently from the original, or lacks a feature
    std::string text;
    friend bool operator==(const Remark&, const Remark&) = default;
};
[[nodiscard]] std::string to_string(const Remark& remark);  // "keepalived.conf:12: ..."

struct Imported {
    std::string toml;  // has the remarks as comments
    std::vector<Remark> remarks;
    bool is_valid = false;      // lvsd accepts it
    bool is_recognised = true;  // false: the text is not in this format

    // Returns whether the result is invalid, the format was not recognised, or a remark matters.
    [[nodiscard]] bool needs_review() const;
};

// Translates one file into an lvsd.toml. It never fails: the result has the problems as remarks, and says whether lvsd
// accepts it. `kinds` are the kinds of checks that lvsd has.
[[nodiscard]] Imported import_text(Format format, const SourceFile& file, std::span<const KindSpec> kinds,
                                   const Options& options);

// Makes one configuration of several files, such as keepalived.conf and haproxy.cfg. Like import_text(), it reports all
// problems inside its result.
[[nodiscard]] Imported import_texts(const std::vector<std::pair<Format, SourceFile>>& files,
                                    std::span<const KindSpec> kinds, Options options);

// Reads and imports the files and the files that they include. Fails if a file cannot be read or has none of the
// formats, or if two have the same one.
[[nodiscard]] Result<Imported> import_files(const std::vector<std::string>& paths, std::span<const KindSpec> kinds,
                                            std::string host);

}  // namespace lvs::import_from
