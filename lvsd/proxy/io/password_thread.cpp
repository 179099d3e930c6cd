// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/password_thread.hpp"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace lvs::proxy {
namespace {

constexpr std::string_view kApr1 = "$apr1$";
constexpr std::size_t kMd5Size = 16;

// Empty: OpenSSL refuses MD5, as in FIPS mode.
std::string md5_of(const std::string& text) {
    if (OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) != 1) return {};  // the sandbox cannot open that file
    std::array<unsigned char, kMd5Size> out{};
    if (EVP_Digest(text.data(), text.size(), out.data(), nullptr, EVP_md5(), nullptr) != 1) return {};
    return {out.begin(), out.end()};
}

// md5crypt shuffles the bytes, and writes their lowest bits first.
std::string md5crypt_text(const std::string& digest) {
    constexpr std::string_view kDigits = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    constexpr std::array<std::size_t, kMd5Size> kOrder{12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11};

    std::string text;
    unsigned bits = 0, count = 0;
    for (const auto at : kOrder) {
        bits |= unsigned{static_cast<unsigned char>(digest[at])} << count;
        for (count += 8; count >= 6; count -= 6) {
            text += kDigits[bits % 64];
            bits /= 64;
        }
    }
    return text + kDigits[bits];
}

// The default of htpasswd is the md5crypt of crypt(5) with another prefix. That is hashed too, so libcrypt cannot help.
std::string apr1_hash(const std::string& password, std::string_view setting) {
    setting.remove_prefix(kApr1.size());
    const std::string salt(setting.substr(0, setting.find('$')).substr(0, 8));
    const auto head = std::string(kApr1) + salt;
    auto digest = md5_of(password + salt + password);
    if (digest.empty()) return {};

    auto text = password + head;
    for (std::size_t i = 0; i < password.size(); ++i)
        text += digest[i % kMd5Size];
    for (auto size = password.size(); size != 0; size /= 2)
        text += size % 2 != 0 ? '\0' : password.front();
    digest = md5_of(text);

    for (int step = 0; step < 1000 && !digest.empty(); ++step) {
        text = step % 2 != 0 ? password : digest;
        if (step % 3 != 0) text += salt;
        if (step % 7 != 0) text += password;
        text += step % 2 != 0 ? digest : password;
        digest = md5_of(text);
    }
    return digest.empty() ? "" : head + '$' + md5crypt_text(digest);
}

bool has_hash(const PasswordCheck& check, crypt_data& scratch) {
    if (check.hash.starts_with(kApr1)) return is_same_secret(apr1_hash(check.password, check.hash), check.hash);
    const char* hash = crypt_rn(check.password.c_str(), check.hash.c_str(), &scratch, sizeof scratch);
    return hash != nullptr && is_same_secret(hash, check.hash);
}

}  // namespace

// The first system calls of a thread are not allowed in the sandbox, so this waits for them.
PasswordThread::PasswordThread() : thread_([this] { run(); }) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return has_started_; });
}

PasswordThread::~PasswordThread() {
    {
        const std::lock_guard lock(mutex_);
        must_end_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void PasswordThread::start(const PasswordCheck& check) {
    const std::lock_guard lock(mutex_);
    check_ = check;
    changed_.notify_all();
}

std::optional<bool> PasswordThread::take_result() {
    const std::lock_guard lock(mutex_);
    return std::exchange(result_, std::nullopt);
}

void PasswordThread::run() {
    const auto scratch = std::make_unique<crypt_data>();
    std::unique_lock lock(mutex_);
    has_started_ = true;
    changed_.notify_all();

    for (;;) {
        changed_.wait(lock, [this] { return check_ || must_end_; });
        if (must_end_) return;
        const auto check = *check_;
        check_.reset();

        lock.unlock();
        const bool is_right = has_hash(check, *scratch);
        lock.lock();
        result_ = is_right;
    }
}

}  // namespace lvs::proxy
