// SPDX-License-Identifier: GPL-2.0-or-later
//
// First messages of TLS: 14 recorded ones, and the sizes of 43 programs.
#include "lvsd/proxy/client_hello.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <vector>

namespace lvs::proxy {
namespace {

using Bytes = std::vector<std::uint8_t>;
using State = Hello::State;

std::vector<Bytes> read_segments(const std::filesystem::path& path) {
    std::ifstream file(path);
    std::vector<Bytes> out;
    for (std::string line; std::getline(file, line);) {
        auto& bytes = out.emplace_back();
        for (std::size_t i = 0; i + 1 < line.size(); i += 2)
            bytes.push_back(static_cast<std::uint8_t>(std::stoi(line.substr(i, 2), nullptr, 16)));
    }
    return out;
}

void append(Bytes& out, const Bytes& more) {
    out.insert(out.end(), more.begin(), more.end());
}

TEST(Hello, finds_the_name_in_recorded_messages) {
    std::size_t count = 0;
    for (const auto& file : std::filesystem::directory_iterator(HELLO_DIR)) {
        SCOPED_TRACE(file.path().filename().string());
        const auto segments = read_segments(file.path());
        Bytes bytes;
        for (const auto& segment : segments) {
            EXPECT_EQ(read_hello(bytes).state, State::more);
            append(bytes, segment);
        }
        const auto hello = read_hello(bytes);
        EXPECT_EQ(hello.state, State::named);
        EXPECT_EQ(hello.name, "www.example.org");
        ++count;
    }
    EXPECT_EQ(count, 14U);
}

// The messages of one program: their sizes, and where the name stands.
struct Client {
    const char* name;
    std::size_t min_size, max_size;
    std::size_t min_at, max_at;
    std::uint8_t version;  // minor, in the record's header
};
constexpr Client kClients[] = {
    {"Chromium (Debian 12 and 13) 156.0.8078.149", 1923, 2019, 127, 1999, 1},
    {"Firefox ESR (12 and 13) 153.9.0", 1898, 1898, 123, 123, 1},
    {"openssl s_client, 12 3.0.22", 321, 321, 153, 153, 1},
    {"openssl s_client, 13 3.5.10", 1557, 1557, 156, 156, 1},
    {"curl, 12 7.88.1", 517, 517, 153, 153, 1},
    {"curl, 13 8.14.1", 1575, 1575, 156, 156, 1},
    {"gnutls-cli, 12 3.7.9", 397, 397, 369, 369, 1},
    {"gnutls-cli, 13 3.8.9", 397, 397, 149, 382, 1},
    {"wget, 12 (GnuTLS) 1.21.3", 517, 517, 365, 365, 1},
    {"wget, 13 (GnuTLS) 1.25.0", 517, 517, 149, 378, 1},
    {"wget2, 12 (GnuTLS) 1.99.1", 517, 517, 379, 379, 1},
    {"wget2, 13 (GnuTLS) 2.2.0", 517, 517, 192, 380, 1},
    {"git, 12 (libcurl, GnuTLS) 2.39.5", 404, 404, 383, 383, 1},
    {"git, 13 (libcurl, GnuTLS) 2.47.3", 415, 415, 329, 400, 1},
    {"apt, 12 (GnuTLS) 2.6.2", 397, 397, 369, 369, 1},
    {"apt, 13 (OpenSSL) 3.0.4", 1557, 1557, 156, 156, 1},
    {"aria2, 12 (GnuTLS) 1.36.0", 391, 391, 363, 363, 3},
    {"aria2, 13 (GnuTLS) 1.37.0", 391, 391, 284, 376, 3},
    {"Python urllib, 12 3.11.2", 517, 517, 153, 153, 1},
    {"Python urllib, 13 3.13.5", 1576, 1576, 156, 156, 1},
    {"Node https, 12 18.20.4", 373, 373, 209, 209, 1},
    {"Node https, 13 20.19.2", 1601, 1601, 200, 200, 1},
    {"Node fetch, 13 20.19.2", 1616, 1616, 200, 200, 1},
    {"Node fetch, npm 24.24.0", 1607, 1607, 200, 200, 1},
    {"Node fetch, npm 26.15.0", 1610, 1610, 200, 200, 1},
    {"Go net/http, 12 1.19.8", 281, 281, 129, 129, 1},
    {"Go net/http, 13, go.mod says 1.24 1.24.4", 1495, 1495, 117, 117, 1},
    {"Go net/http, 13, GO111MODULE=off 1.24.4", 285, 285, 129, 129, 1},
    {"Java HttpClient, 12 17.0.21", 446, 464, 153, 153, 3},
    {"Java HttpClient, 13 21.0.13", 446, 464, 153, 153, 3},
    {"Java HttpClient, 13 25.0.5", 1599, 1617, 153, 153, 3},
    {"cargo, 12, index by git (libgit2, mbed TLS) 0.66", 196, 196, 109, 109, 0},
    {"cargo, 13, index by git (libgit2, mbed TLS) 1.85.1", 296, 296, 149, 149, 3},
    {"cargo, 13, sparse index (libcurl, OpenSSL) 1.85.1", 1575, 1575, 156, 156, 1},
    {"PHP file_get_contents, 12 8.2", 517, 517, 241, 241, 1},
    {"PHP file_get_contents, 13 8.4", 1624, 1624, 232, 232, 1},
    {"Ruby open-uri, 12 3.1", 517, 517, 121, 121, 1},
    {"Ruby open-uri, 13 3.3", 1529, 1529, 124, 124, 1},
    {"Perl IO::Socket::SSL, 12 2.081", 517, 517, 153, 153, 1},
    {"Perl IO::Socket::SSL, 13 2.089", 1566, 1566, 156, 156, 1},
    {"Deno fetch, npm (rustls), first 2.9.6", 264, 264, 141, 141, 1},
    {"Deno fetch, npm (rustls), later 2.9.6", 1484, 1484, 111, 1469, 1},
    {"Bun fetch, npm (BoringSSL) 1.4.5", 1506, 1506, 125, 125, 1},
};

constexpr std::string_view kName = "www.example.org";

void put(Bytes& out, std::size_t value, int size) {
    while (size-- > 0)
        out.push_back(static_cast<std::uint8_t>(value >> (8 * size)));
}

void put_filler(Bytes& out, std::size_t size) {  // an extension of this size in all
    if (size == 0) return;
    put(out, 21, 2);
    put(out, size - 4, 2);
    out.resize(out.size() + size - 4);
}

void put_name(Bytes& out, std::string_view name) {
    put(out, 0, 2);
    put(out, name.size() + 5, 2);
    put(out, name.size() + 3, 2);
    put(out, 0, 1);
    put(out, name.size(), 2);
    out.insert(out.end(), name.begin(), name.end());
}

// The body of a hello with these extensions.
Bytes message(const Bytes& extensions) {
    Bytes body{3, 3};
    body.resize(34);
    put(body, 32, 1);
    body.resize(body.size() + 32);
    put(body, 2, 2);
    put(body, 0x1301, 2);
    put(body, 1, 1);
    put(body, 0, 1);
    put(body, extensions.size(), 2);
    append(body, extensions);
    Bytes out{1};
    put(out, body.size(), 3);
    append(out, body);
    return out;
}

Bytes in_records(const Bytes& message, std::size_t size, std::uint8_t version = 1) {
    Bytes out;
    for (std::size_t at = 0; at < message.size(); at += size) {
        const auto part = std::min(size, message.size() - at);
        append(out, {22, 3, version});
        put(out, part, 2);
        out.insert(out.end(), message.begin() + static_cast<std::ptrdiff_t>(at),
                   message.begin() + static_cast<std::ptrdiff_t>(at + part));
    }
    return out;
}

// The name stands at `at`, and the whole has `size` bytes.
Bytes message_of(std::size_t size, std::size_t at) {
    const auto start = 5 + message({}).size() + 9;  // the name begins here, if its extension is the first
    Bytes extensions;
    put_filler(extensions, at - start);
    put_name(extensions, kName);
    put_filler(extensions, size - at - kName.size());
    return message(extensions);
}

TEST(Hello, finds_the_name_wherever_a_client_puts_it) {
    EXPECT_EQ(std::size(kClients), 43U);
    for (const auto& client : kClients)
        for (const auto& [size, at] :
             {std::pair(client.max_size, client.min_at), std::pair(client.max_size, client.max_at)}) {
            SCOPED_TRACE(client.name);
            const auto text = message_of(size, at);
            const auto bytes = in_records(text, text.size(), client.version);
            ASSERT_EQ(bytes.size(), size);
            ASSERT_TRUE(std::equal(kName.begin(), kName.end(), bytes.begin() + static_cast<std::ptrdiff_t>(at)));
            for (std::size_t got = 0; got < size; got += got + 100 < size ? 97 : 1)
                ASSERT_EQ(read_hello(std::span(bytes).first(got)).state, State::more) << got;
            EXPECT_EQ(read_hello(bytes).name, kName);
            for (const std::size_t record : {1U, 3U, 100U, 1000U})
                EXPECT_EQ(read_hello(in_records(text, record, client.version)).name, kName) << record;
        }
}

Hello with_extensions(const Bytes& extensions) {
    return read_hello(in_records(message(extensions), 16384));
}

TEST(Hello, reads_names_by_the_rule_for_hosts) {
    const auto named = [](std::string_view name) {
        Bytes extensions;
        put_name(extensions, name);
        return with_extensions(extensions);
    };
    EXPECT_EQ(named("WWW.Example.ORG.").name, "www.example.org");
    for (const auto* bad : {"", "a b", "a:443", "a..b", "www.example.org\n", "a/b"})
        EXPECT_EQ(named(bad).state, State::unnamed) << bad;
}

TEST(Hello, refuses_what_is_no_hello) {
    const auto state = [](const Bytes& bytes) { return read_hello(bytes).state; };
    EXPECT_EQ(state({'G', 'E', 'T'}), State::refused);
    EXPECT_EQ(state({22, 2}), State::refused);
    EXPECT_EQ(state({22, 3, 1, 0, 0}), State::refused);
    EXPECT_EQ(state({22, 3, 1, 0x40, 1}), State::refused) << "a record above 16 KiB";
    EXPECT_EQ(state({22, 3, 1, 0, 1, 2}), State::refused) << "another message of the handshake";
    EXPECT_EQ(state({22, 3, 1, 0, 4, 1, 1, 0, 0}), State::refused) << "longer than any client sends";
    Bytes twice;
    put_name(twice, "a");
    put_name(twice, "b");
    EXPECT_EQ(with_extensions(twice).state, State::refused);
    EXPECT_EQ(with_extensions({}).state, State::unnamed);
    auto cut = message({});
    cut[3] = static_cast<std::uint8_t>(cut[3] - 4);
    EXPECT_EQ(read_hello(in_records(cut, 16384)).state, State::refused);
}

}  // namespace
}  // namespace lvs::proxy
