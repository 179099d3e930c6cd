// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/gateway.hpp"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <charconv>
#include <stdexcept>

#include "lvsd/base/text.hpp"
#include "lvsd/failover/witness/io/wire.hpp"

namespace lvs::witness {
namespace {

namespace json = boost::json;

constexpr std::size_t kIdDigits = 16;

std::string to_base64(std::string_view bytes) {
    std::string out((bytes.size() + 2) / 3 * 4, '\0');
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()), reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
    return out;
}

// A folder of its own, so that the keys of a cluster with a longer prefix are not in the range.
std::string folder_of(const std::string& prefix) {
    return prefix + "directors/";
}

json::object with_one(std::string_view key, json::value value) {
    json::object out;
    out[key] = std::move(value);
    return out;
}

json::object put_of(const std::string& prefix, const Record& record, LeaseId lease) {
    json::array addresses;
    for (const auto& each : record.addresses)
        addresses.emplace_back(lvs::to_string(each));
    json::array stances;
    for (const auto& each : record.stances)
        stances.emplace_back(to_base64(each));

    json::object value{{"name", wire::printable(record.name)}, {"addresses", addresses}};
    if (!stances.empty()) value["stances"] = stances;
    return {{"key", to_base64(fmt::format("{}{:016x}", folder_of(prefix), record.director))},
            {"value", to_base64(json::serialize(value))},
            {"lease", std::to_string(lease)}};
}

// The readers throw for an unexpected value, as Boost.JSON does.

std::string from_base64(std::string_view text) {
    std::string out(text.size(), '\0');
    const int size =
        EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    const int padding = int{text.ends_with('=')} + int{text.ends_with("==")};
    if (size < padding) throw std::invalid_argument("no base64");
    out.resize(static_cast<std::size_t>(size - padding));
    return out;
}

std::string bytes_in(const json::value& object, std::string_view key) {
    return from_base64(object.at(key).as_string());
}

template <class T>
std::optional<T> whole_number(std::string_view text, int base) {
    T out{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out, base);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return out;
}

template <class T>
T number_in(const json::value& object, std::string_view key) {
    const auto* found = object.as_object().if_contains(key);
    return found != nullptr ? whole_number<T>(found->as_string(), 10).value() : T{0};
}

const json::array& list_in(const json::value& object, std::string_view key) {
    static const json::array kNone;
    const auto* found = object.as_object().if_contains(key);
    return found != nullptr ? found->as_array() : kNone;
}

std::optional<Record> read_record(DirectorId director, const json::value& pair) try {
    const auto value = json::parse(bytes_in(pair, "value"));
    Record out{director, wire::printable(value.at("name").as_string()), {}, number_in<LeaseId>(pair, "lease")};
    for (const auto& each : value.at("addresses").as_array())
        out.addresses.insert(IpAddress::parse(each.as_string()).value());
    for (const auto& each : list_in(value, "stances"))
        out.stances.push_back(from_base64(each.as_string()).substr(0, wire::kMaxStances));
    return out;
} catch (const std::exception&) {
    return std::nullopt;
}

OrReason<std::vector<Record>> read_records(const json::value& range, const std::string& folder) {
    const auto& pairs = list_in(range, "kvs");
    if (pairs.size() != number_in<std::size_t>(range, "count")) return std::unexpected("the response lacks some keys");

    std::vector<Record> records;
    for (const auto& pair : pairs) {
        const auto key = bytes_in(pair, "key");
        if (!key.starts_with(folder) || key.size() != folder.size() + kIdDigits) continue;
        const auto director = whole_number<DirectorId>(std::string_view(key).substr(folder.size()), 16);
        if (!director) continue;
        auto record = read_record(*director, pair);
        if (!record) return std::unexpected(fmt::format("a value is damaged; remove it with `etcdctl del {}`", key));
        records.push_back(*std::move(record));
    }
    return records;
}

}  // namespace

Call login_call(const std::string& user, const std::string& password) {
    return {"/v3/auth/authenticate", json::serialize(json::object{{"name", user}, {"password", password}})};
}

Call grant_call(Duration ttl) {
    return {"/v3/lease/grant", fmt::format(R"({{"TTL":"{}"}})", ttl / std::chrono::seconds(1))};
}

Call renew_call(LeaseId lease) {
    return {"/v3/lease/keepalive", fmt::format(R"({{"ID":"{}"}})", lease)};
}

Call revoke_call(LeaseId lease) {
    return {"/v3/lease/revoke", fmt::format(R"({{"ID":"{}"}})", lease)};
}

Call status_call() {
    return {"/v3/maintenance/status", "{}"};
}

Call empty_write_call(const std::string& prefix) {
    return {"/v3/kv/deleterange",
            json::serialize(with_one("key", json::string(to_base64(folder_of(prefix) + "none"))))};
}

Call transaction_call(const std::string& prefix, const Request& request, LeaseId lease) {
    auto end = folder_of(prefix);
    ++end.back();
    const json::object range{{"key", to_base64(folder_of(prefix))}, {"range_end", to_base64(end)}};

    json::array conditions, success, failure;
    if (request.put) {
        auto is_unchanged = range;  // it must hold for every key of the range
        is_unchanged["target"] = "MOD";
        is_unchanged["result"] = "LESS";
        is_unchanged["mod_revision"] = std::to_string(static_cast<std::uint64_t>(request.revision) + 1);
        conditions.push_back(is_unchanged);
        success.push_back(with_one("request_put", put_of(prefix, *request.put, lease)));
        failure.push_back(with_one("request_range", range));
    }
    success.push_back(with_one("request_range", range));

    const json::object whole{{"compare", conditions}, {"success", success}, {"failure", failure}};
    return {"/v3/kv/txn", json::serialize(whole)};
}

OrReason<Reply> parse_reply(std::string_view body, const std::string& prefix) try {
    // The response to a renewal is a stream: each line has a "result" or an "error".
    const auto whole = json::parse(body.substr(0, body.find('\n')));
    if (whole.as_object().contains("error")) return std::unexpected(parse_refusal(body).message);
    const auto& result = whole.as_object().contains("result") ? whole.at("result") : whole;
    const auto& header = result.at("header");

    Reply reply;
    reply.cluster = number_in<std::uint64_t>(header, "cluster_id");
    reply.term = number_in<std::uint64_t>(header, "raft_term");
    reply.view.revision = number_in<std::int64_t>(header, "revision");
    reply.view.lease = number_in<LeaseId>(result, "ID");
    reply.view.ttl = std::chrono::seconds(number_in<std::int32_t>(result, "TTL"));
    if (const auto* token = result.as_object().if_contains("token")) reply.token = std::string_view(token->as_string());
    for (const auto& error : list_in(result, "errors"))
        reply.view.is_full |= std::string_view(error.as_string()).contains("NOSPACE");

    for (const auto& response : list_in(result, "responses")) {
        if (response.as_object().contains("response_put")) {
            reply.view.has_put = true;
            continue;
        }
        auto records = read_records(response.at("response_range"), folder_of(prefix));
        if (!records) return std::unexpected(records.error());
        reply.view.records = *std::move(records);
        reply.has_records = true;
    }
    return reply;
} catch (const std::exception&) {
    return std::unexpected("the response is not that of etcd");
}

Refusal parse_refusal(std::string_view body) {
    const auto line = trimmed(body.substr(0, body.find('\n')));
    try {
        const auto whole = json::parse(line);
        const auto& error = whole.as_object().contains("message") ? whole : whole.at("error");
        const auto* code = error.as_object().if_contains("code");
        return {code != nullptr ? code->as_int64() : 0, wire::printable(error.at("message").as_string())};
    } catch (const std::exception&) {
        return {0, wire::printable(line)};
    }
}

}  // namespace lvs::witness
