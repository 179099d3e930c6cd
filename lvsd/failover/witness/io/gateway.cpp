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

std::string name_of(const KeyId& id) {
    return fmt::format("{:016x}-{:016x}", id.director, id.run);
}

json::object key_of(const std::string& prefix, const KeyId& id) {
    return with_one("key", json::string(to_base64(folder_of(prefix) + name_of(id))));
}

json::array texts_of(const auto& list, auto to_text) {
    json::array texts;
    for (const auto& each : list)
        texts.emplace_back(to_text(each));
    return texts;
}

json::object put_of(const std::string& prefix, const Record& record) {
    json::object value{{"name", wire::printable(record.name)}};
    value["addresses"] = texts_of(record.addresses, [](const IpAddress& each) { return lvs::to_string(each); });
    value["ttl"] = record.ttl / std::chrono::seconds(1);
    value["cluster"] = texts_of(record.cluster, [](std::uint64_t each) { return fmt::format("{:016x}", each); });
    if (record.is_clone) value["clone"] = true;
    if (!record.challenges.empty()) value["challenges"] = texts_of(record.challenges, name_of);
    if (!record.election_states.empty()) value["election_states"] = texts_of(record.election_states, to_base64);

    auto put = key_of(prefix, record.id);
    put["value"] = to_base64(json::serialize(value));
    return put;
}

// The condition must hold for every one of the keys. A missing key has the revision 0.
json::object compare_revision(json::object keys, std::string_view result, std::uint64_t revision) {
    keys["target"] = "MOD";
    keys["result"] = result;
    keys["mod_revision"] = std::to_string(revision);
    return keys;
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

std::optional<KeyId> parse_name(std::string_view name) {
    if (name.size() != 2 * kIdDigits + 1 || name[kIdDigits] != '-') return std::nullopt;

    const auto director = whole_number<DirectorId>(name.substr(0, kIdDigits), 16);
    const auto run = whole_number<std::uint64_t>(name.substr(kIdDigits + 1), 16);
    if (!director || !run) return std::nullopt;
    return KeyId{*director, *run};
}

std::optional<Record> read_record(const KeyId& id, const json::value& pair) try {
    const auto value = json::parse(bytes_in(pair, "value"));
    const auto ttl = value.at("ttl").as_int64();
    if (ttl < 0 || ttl > wire::kLongestTtl.count()) return std::nullopt;

    Record out{.id = id,
               .name = wire::printable(value.at("name").as_string()),
               .ttl = std::chrono::seconds(ttl),
               .is_clone = value.as_object().contains("clone"),
               .revision = number_in<Revision>(pair, "mod_revision")};
    for (const auto& each : value.at("addresses").as_array())
        out.addresses.insert(IpAddress::parse(each.as_string()).value());
    for (const auto& each : list_in(value, "challenges"))
        out.challenges.push_back(parse_name(each.as_string()).value());
    for (const auto& each : list_in(value, "cluster"))
        out.cluster.push_back(whole_number<std::uint64_t>(each.as_string(), 16).value());
    for (const auto& each : list_in(value, "election_states"))
        out.election_states.push_back(from_base64(each.as_string()).substr(0, wire::kMaxStates));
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
        const auto id = key.starts_with(folder) ? parse_name(key.substr(folder.size())) : std::nullopt;
        if (!id) continue;

        auto record = read_record(*id, pair);
        if (!record) return std::unexpected(fmt::format("a value is damaged; remove it with `etcdctl del {}`", key));
        records.push_back(*std::move(record));
    }
    return records;
}

}  // namespace

Call login_call(const std::string& user, const std::string& password) {
    return {"/v3/auth/authenticate", json::serialize(json::object{{"name", user}, {"password", password}})};
}

Call status_call() {
    return {"/v3/maintenance/status", "{}"};
}

Call delete_call(const std::string& prefix, const KeyId& id) {
    return {"/v3/kv/deleterange", json::serialize(key_of(prefix, id))};
}

Call transaction_call(const std::string& prefix, const Request& request) {
    auto end = folder_of(prefix);
    ++end.back();
    const json::object range{{"key", to_base64(folder_of(prefix))}, {"range_end", to_base64(end)}};

    json::array conditions, success, failure;
    if (const auto& put = request.put) {
        const auto own_key = key_of(prefix, put->id);
        conditions.push_back(compare_revision(own_key, "EQUAL", static_cast<std::uint64_t>(put->revision)));
        conditions.push_back(compare_revision(range, "LESS", static_cast<std::uint64_t>(request.revision) + 1));

        success.push_back(with_one("request_put", put_of(prefix, *put)));
        for (const auto& id : request.removed)
            success.push_back(with_one("request_delete_range", key_of(prefix, id)));
        failure.push_back(with_one("request_range", range));
    }
    success.push_back(with_one("request_range", range));

    const json::object whole{{"compare", conditions}, {"success", success}, {"failure", failure}};
    return {"/v3/kv/txn", json::serialize(whole)};
}

OrReason<Reply> parse_reply(std::string_view body, const std::string& prefix) try {
    const auto result = json::parse(body);
    const auto& header = result.at("header");

    Reply reply;
    reply.cluster = number_in<std::uint64_t>(header, "cluster_id");
    reply.view.revision = number_in<Revision>(header, "revision");
    if (const auto* token = result.as_object().if_contains("token")) reply.token = std::string_view(token->as_string());

    for (const auto& error : list_in(result, "errors"))
        reply.is_full |= std::string_view(error.as_string()).contains("NOSPACE");

    for (const auto& response : list_in(result, "responses")) {
        reply.view.has_put |= response.as_object().contains("response_put");
        const auto* range = response.as_object().if_contains("response_range");
        if (range == nullptr) continue;

        auto records = read_records(*range, folder_of(prefix));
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
