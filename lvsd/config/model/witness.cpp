// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/witness.hpp"

#include <algorithm>
#include <cctype>

namespace lvs::model {

std::string etcd_password(const Witness& witness) {
    const auto& text = witness.password_file.text;
    return text ? text->substr(0, text->find_last_not_of("\r\n") + 1) : std::string();
}

std::optional<EtcdUrl> parse_etcd_url(std::string_view text) {
    constexpr std::size_t kMaxHost = 253;
    const bool has_tls = text.starts_with("https://");
    if (!has_tls && !text.starts_with("http://")) return std::nullopt;

    text.remove_prefix(text.find("//") + 2);
    if (text.ends_with('/')) text.remove_suffix(1);
    if (const auto endpoint = parse_endpoint(text); endpoint && endpoint->port != 0)
        return EtcdUrl{has_tls, lvs::to_string(endpoint->address), endpoint->port};

    const auto colon = text.find(':');
    if (colon > kMaxHost) return std::nullopt;
    const auto host = text.substr(0, colon);
    const auto port = parse_number(text.substr(colon + 1)).value_or(0);
    const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_'; };
    const bool is_name = std::ranges::all_of(host, is_allowed) && host.find_first_not_of("0123456789.") != host.npos;
    if (!is_name || port == 0 || port > UINT16_MAX) return std::nullopt;
    return EtcdUrl{has_tls, std::string(host), static_cast<std::uint16_t>(port)};
}

}  // namespace lvs::model
