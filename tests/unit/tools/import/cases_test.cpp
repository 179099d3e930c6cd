// SPDX-License-Identifier: GPL-2.0-or-later
//
// cases/NAME.keepalived.conf, and what it becomes, cases/NAME.lvsd.toml. With LVSD_WRITE_CASES=1 in the environment
// the test writes the second: look at the difference before you commit it.
#include <filesystem>
#include <fstream>
#include <iterator>

#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

std::string read(const std::filesystem::path& path) {
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), {}};
}

TEST(ImportCases, AreAsBefore) {
    std::size_t count = 0;
    for (const auto& entry : std::filesystem::directory_iterator(LVSD_IMPORT_CASES)) {
        if (entry.path().extension() == ".toml") continue;
        ++count;
        const auto text = read(entry.path());
        const SourceFile file{entry.path().filename(), text};
        const auto imported = import_text(recognise(text), file, checkers::kinds(), {"d1"});
        auto expected = entry.path();
        expected.replace_extension().replace_extension(".lvsd.toml");
        if (std::getenv("LVSD_WRITE_CASES") != nullptr) std::ofstream(expected) << imported.toml;
        EXPECT_EQ(imported.toml, read(expected)) << entry.path();
        EXPECT_TRUE(imported.is_valid) << entry.path();
    }
    EXPECT_GE(count, 10U);
}

}  // namespace
}  // namespace lvs::import_from
