// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as the configuration of another director, in every format: the result is a configuration that lvsd accepts,
// or says that it is none.
#include <string>
#include <string_view>

#include "checkers/checkers.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/tools/import/import.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvs::import_from;
    const std::string text(reinterpret_cast<const char*>(data), size);
    const Options options{.host = "d1", .read_files = [&text](const std::string& path) {
                              return std::vector<SourceFile>{{path, text.substr(text.size() / 2)}};
                          }};
    (void)recognise(text);
    for (const auto format : {Format::keepalived, Format::ldirectord, Format::ipvsadm, Format::haproxy}) {
        const auto imported = import_text(format, {"dir/file", text}, lvs::checkers::kinds(), options);
        const auto loaded = lvs::config::parse(imported.toml, "f", lvs::checkers::kinds(),
                                               [&options](const std::string& path) -> lvs::Result<std::string> {
                                                   return options.read_files(path).front().text;
                                               });
        LVS_ASSERT(loaded.config.has_value() == imported.is_valid);
        LVS_ASSERT(imported.is_valid || imported.needs_review());
    }
    return 0;
}
