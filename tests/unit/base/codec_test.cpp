// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/codec.hpp"

#include <gtest/gtest.h>

namespace lvs::codec_test {

using Bytes = std::vector<std::uint8_t>;

enum class Colour : std::uint8_t { red, green };

struct Inner {
    std::int16_t number = 0;
    Colour colour = Colour::red;
    friend bool operator==(const Inner&, const Inner&) = default;
};

struct Outer {
    bool flag = false;
    std::string text;
    std::optional<std::uint16_t> some, none = 7;
    std::vector<Inner> list{{}};
    std::array<std::uint8_t, 2> array{};
    std::map<std::uint8_t, std::variant<bool, double>> map;
    Time time{};
    Prefix prefix;
    friend bool operator==(const Outer&, const Outer&) = default;
};

struct Rules {
    using Count = std::uint32_t;
    static bool validate(Colour colour) { return colour <= Colour::green; }
    static bool validate(const Inner& inner) { return inner.number != 13; }
};

using Message = std::variant<Inner, Outer>;

Result<Message> decode(const Bytes& bytes) {
    return Codec<Rules>::decode<Message>(bytes);
}

const Message kMessage = Outer{.flag = true,
                               .text = "ab",
                               .some = 0x102,
                               .none = std::nullopt,
                               .list = {{-2, Colour::green}},
                               .array = {3, 4},
                               .map = {{5, true}, {6, 2.0}},
                               .time = Time(Duration(7)),
                               .prefix = *parse_prefix("192.0.2.1/32")};

const Bytes kBytes{1,                                            // 0: type
                   1,                                            // 1: flag
                   2, 0,   'a', 'b',                             // 2: text
                   1, 2,   1,   0,                               // 6: some, none
                   1, 0,   0,   0,   0xfe, 0xff, 1,              // 10: list
                   3, 4,                                         // 17: array
                   2, 0,   0,   0,   5,    0,    1,              // 19: map
                   6, 1,   0,   0,   0,    0,    0, 0, 0, 0x40,  // 26: its second entry
                   7, 0,   0,   0,   0,    0,    0, 0,           // 36: time
                   4, 192, 0,   2,   1,    32};                  // 44: prefix

TEST(Codec, WritesAndReadsTheDocumentedBytes) {
    EXPECT_EQ(Codec<Rules>::encode(kMessage), kBytes);
    EXPECT_EQ(decode(kBytes), kMessage);
}

TEST(Codec, RefusesTruncatedMessagesAndTrailingBytes) {
    for (auto end = kBytes.begin(); end != kBytes.end(); ++end)
        EXPECT_FALSE(decode({kBytes.begin(), end})) << end - kBytes.begin();
    auto longer = kBytes;
    longer.push_back(0);
    ASSERT_FALSE(decode(longer));
    EXPECT_EQ(decode(longer).error().code, std::errc::bad_message);
}

TEST(Codec, RefusesEveryValueOutOfRange) {
    struct Case {
        std::size_t offset;
        std::uint8_t byte;
        const char* what;
    };
    for (const auto& [offset, byte, what] :
         {Case{0, 2, "type"}, Case{1, 2, "bool"}, Case{3, 1, "length"}, Case{9, 2, "optional"}, Case{16, 2, "enum"},
          Case{24, 2, "variant"}, Case{26, 5, "repeated key"}, Case{26, 4, "descending key"},
          Case{43, 0x80, "negative time"}, Case{43, 0x20, "large time"}, Case{44, 5, "family"},
          Case{49, 33, "prefix length"}}) {
        auto bytes = kBytes;
        bytes.at(offset) = byte;
        EXPECT_FALSE(decode(bytes)) << what;
    }
}

TEST(Codec, ValidatesNestedStructs) {
    EXPECT_TRUE(decode({0, 12, 0, 0}));
    EXPECT_FALSE(decode({0, 13, 0, 0}));
    auto message = kMessage;
    std::get<Outer>(message).list.push_back({13, Colour::red});
    EXPECT_FALSE(decode(Codec<Rules>::encode(message)));
}

TEST(Codec, AcceptsOneEncodingForEachValue) {
    for (std::size_t offset = 0; offset < kBytes.size(); ++offset)
        for (unsigned byte = 0; byte < 256; ++byte) {
            auto bytes = kBytes;
            bytes[offset] = static_cast<std::uint8_t>(byte);
            const auto message = decode(bytes);
            ASSERT_TRUE(!message || Codec<Rules>::encode(*message) == bytes) << offset << " " << byte;
        }
}

TEST(Codec, AllocatesNothingForACountWithoutEntries) {
    const Bytes bytes{0xff, 0xff, 0xff, 0xff, 0, 0};
    WireReader in(bytes);
    std::vector<std::string> list;
    Codec<Rules>::read(in, list);
    EXPECT_FALSE(in.ok());
    EXPECT_LE(list.capacity(), 4U);
}

struct OneMember {
    bool a;
};
struct TwoMembers {
    bool a;
    std::string b;
};
struct SwappedMembers {
    std::string b;
    bool a;
};

template <class... Structs>
std::uint64_t nested_layout() {
    return Codec<Rules>::layout<std::variant<std::vector<std::optional<Structs>>...>>();
}

TEST(Codec, TheLayoutChangesWithEveryMember) {
    EXPECT_NE(nested_layout<OneMember>(), nested_layout<TwoMembers>());
    EXPECT_NE(nested_layout<TwoMembers>(), nested_layout<SwappedMembers>());
    EXPECT_NE(nested_layout<OneMember>(), (nested_layout<OneMember, TwoMembers>()));
    EXPECT_NE(nested_layout<std::uint16_t>(), nested_layout<std::uint32_t>());
}

}  // namespace lvs::codec_test
