// SPDX-License-Identifier: GPL-2.0-or-later
//
// read_toml(): the tree of values that a text gives, and the texts that it refuses.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

std::string tree(const Value& value) {
    struct {
        std::string operator()(const std::string& text) const { return in_quotes(text); }
        std::string operator()(bool truth) const { return truth ? "true" : "false"; }
        std::string operator()(std::int64_t number) const { return fmt::format("{}", number); }
        std::string operator()(const Other& other) const { return fmt::format("<{}>", other.name); }
        std::string operator()(const List& list) const {
            std::string out = "[";
            for (const auto& item : list)
                out += tree(item) + ",";
            return out + "]";
        }
        std::string operator()(const Table& table) const {
            std::string out = "{";
            for (const auto& entry : table)
                out += entry.key + "=" + tree(entry.value) + ",";
            return out + "}";
        }
    } visitor;
    return std::visit(visitor, value.data);
}

std::string tree_of(std::string_view text) {
    Report report("f");
    const auto value = read_toml(text, report);
    EXPECT_EQ(report.take().size(), value ? 0U : 1U) << text;
    return value ? tree(*value) : "refused";
}

TEST(Toml, KeepsTheOrderOfTheFile) {
    EXPECT_EQ(tree_of(""), "{}");
    EXPECT_EQ(tree_of("# only a comment"), "{}");
    EXPECT_EQ(tree_of("z = []\n\n[g] # here\n y = 7\n\tx = 'keep'\n"), R"({z=[],g={y=7,x="keep",},})");
    EXPECT_EQ(tree_of("[v.b]\ns = [ # two\n  \"x\",\n  { w = -1, c = [] }, # last\n]\n[v.a-1]\nx = true\n"),
              R"({v={b={s=["x",{w=-1,c=[],},],},a-1={x=true,},},})");
}

TEST(Toml, ReadsEveryNotation) {
    for (const auto* text : {"a = +16", "a = 1_6", "a = 0x10", "\"a\" = 16", "a = 16\r\n", "# größer\na = 16"})
        EXPECT_EQ(tree_of(text), "{a=16,}") << text;
    for (const auto* text : {"a = \"\"\"x\"\"\"", "a = '''x'''", "a = \"\\u0078\""})
        EXPECT_EQ(tree_of(text), R"({a="x",})") << text;
    for (const auto* text : {"a.b = {}", "[a.b]\n[a]", "[a]\n[a.b]", "[ a.b ]"})
        EXPECT_EQ(tree_of(text), "{a={b={},},}") << text;
    EXPECT_EQ(tree_of("[[a]]"), "{a=[{},],}");
    EXPECT_EQ(tree_of("a = 1.5"), "{a=<a number with a fraction>,}");
    EXPECT_EQ(tree_of("a = 12:00:00"), "{a=<a date or time>,}");
}

TEST(Toml, RefusesInvalidTextWithOneError) {
    for (const auto* text :
         {"a", "a =", "= 1", "a = 1 2", "a = 1 [b]", "a = 01", "a = true1", "a = 9223372036854775808"})
        EXPECT_EQ(tree_of(text), "refused") << text;
    for (const auto* text : {"a = 1\na = 2", "[a]\n[a]", "a = {}\n[a.b]", "a = { b = 1, b = 2 }"})
        EXPECT_EQ(tree_of(text), "refused") << text;
    for (const auto* text : {"a = { b = 1, }", "a = {\nb = 1 }", "a = [1", "a = [,]", "a = [1,,2]"})
        EXPECT_EQ(tree_of(text), "refused") << text;
    for (const auto* text : {"a = 'x", "a = 'x\ny'", "a = \"\x01\"", "# \x7f", "[a", "[]", "[.a]", "[a.]"})
        EXPECT_EQ(tree_of(text), "refused") << text;
}

}  // namespace
}  // namespace lvs::config
