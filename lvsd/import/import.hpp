// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_import: from the configuration of another director to lvsd.toml.
//
//   keepalived.conf    --block.cpp--> blocks --keepalived, vrrp, notify, lvs, checks--.
//   ldirectord.cf      --ldirectord.cpp-----------------------------------------------+--> Draft --> lvsd.toml
//   ipvsadm -S         --ipvsadm.cpp--------------------------------------------------'   (Config, remarks)
//
// A Draft is a model::Config under construction. config::print_brief() writes it, and config::parse() reads the result
// again as `lvsd --check` does. If lvsd refuses the result, comments at its top list the errors.
//
// The import follows the behaviour of the original, not its author's intention. If keepalived ignores a line, the
// import ignores it too and adds a remark. The behaviour of keepalived 2.2 was tested with `keepalived --config-test`
// and `--dump-conf`.
//
// Everything here is pure: texts and included files go in, text and remarks come out. Hostile input costs bounded time
// and memory: kMaxStatements, kMaxNesting, kMaxFiles. files.cpp alone reads files.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"

namespace lvs::import_from {

inline constexpr std::size_t kMaxStatements = 200'000;
inline constexpr std::size_t kMaxNesting = 16;
inline constexpr std::size_t kMaxFiles = 1000;

enum class Format { keepalived, ldirectord, ipvsadm };
[[nodiscard]] Format recognise(std::string_view text);

struct SourceFile {
    std::string path, text;
};
// The files that a path with wildcards names, sorted. Empty: there are none.
using ReadFiles = std::function<std::vector<SourceFile>(const std::string& pattern)>;

struct Options {
    std::string host;  // selects the lines that begin with @NAME, like keepalived --config-id
    ReadFiles read_files = {};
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
    bool is_valid = false;  // lvsd accepts it
    [[nodiscard]] bool needs_a_look() const;
};

[[nodiscard]] Imported import_text(Format format, const SourceFile& file, std::span<const KindSpec> kinds,
                                   const Options& options);

// Reads and imports the file and the files that it includes.
[[nodiscard]] Result<Imported> import_file(const std::string& path, std::span<const KindSpec> kinds, std::string host);

}  // namespace lvs::import_from
