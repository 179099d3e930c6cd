// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/basic_auth.hpp"

#include <boost/beast/core/detail/base64.hpp>

namespace lvs::proxy {
namespace {

// "name:password"; empty: the value is of another scheme, or invalid.
std::string credentials_in(std::string_view value) {
    constexpr std::string_view kScheme = "Basic ";
    constexpr std::size_t kLongest = 1024;
    if (value.size() > kLongest || !http::is_same(value.substr(0, kScheme.size()), kScheme)) return {};
    const auto text = trimmed(value.substr(kScheme.size()));
    std::string out(text.size(), ' ');
    const auto [written, read] = boost::beast::detail::base64::decode(out.data(), text.data(), text.size());
    if (text.find_first_not_of('=', read) != text.npos) return {};
    out.resize(written);
    return http::is_text(out) ? out : std::string();
}

}  // namespace

std::shared_ptr<const Realm> realm_of(const model::BasicAuth& auth) {
    if (!auth.is_given()) return nullptr;
    std::string lines;
    for (const auto& user : auth.users)
        http::append(lines, {user, "\n"});
    if (auth.file.text) lines += *auth.file.text;
    return std::make_shared<const Realm>(Realm{"Basic realm=\"" + auth.realm + '"', model::parse_users(lines)});
}

// With two fields, the server could take the one that was not checked.
std::optional<PasswordCheck> password_check(const Realm& realm, const http::Fields& fields) {
    std::string credentials;
    int count = 0;
    fields.each_known([&](const http::Field& field) {
        if (http::is_same(field.name, "authorization") && ++count == 1) credentials = credentials_in(field.value);
    });

    const auto colon = credentials.find(':');
    const auto& hashes = realm.users.hashes;
    if (count != 1 || colon == credentials.npos || hashes.empty()) return std::nullopt;

    const auto user = hashes.find(credentials.substr(0, colon));
    const bool is_unknown = user == hashes.end();
    return PasswordCheck{credentials.substr(colon + 1), (is_unknown ? hashes.begin() : user)->second, is_unknown};
}

bool is_same_secret(std::string_view given, std::string_view secret) {
    std::string padded(secret);
    padded.resize(given.size());
    auto difference = given.size() ^ secret.size();
    for (std::size_t i = 0; i < given.size(); ++i)
        difference |= static_cast<unsigned char>(given[i] ^ padded[i]);
    return difference == 0;
}

bool KnownPasswords::contains(const PasswordCheck& check) const {
    const auto found = by_hash_.find(check.hash);
    return !check.is_decoy && found != by_hash_.end() && is_same_secret(check.password, found->second);
}

void KnownPasswords::add(const PasswordCheck& check) {
    if (by_hash_.size() >= kMaxSize) by_hash_.clear();
    by_hash_[check.hash] = check.password;
}

}  // namespace lvs::proxy
