// SPDX-License-Identifier: GPL-2.0-or-later
//
// providers::Client without a director, for tests/netns/providers. Each line of the input is a whole desired state in
// JSON, and each answer is a line of JSON. It ends with its input.
//
//   provider_client LVSD_PROVIDER
//   {"providers": [{"name": "p", "kind": "file", "path": "/x"}], "requests": [{"name": "web", "provider": "p"}]}
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <iostream>
#include <thread>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/providers/io/client.hpp"

namespace {

using namespace lvs;
namespace json = boost::json;

json::value member(const json::value& object, std::string_view key, json::value otherwise) {
    const auto* found = object.as_object().if_contains(key);
    return found != nullptr ? *found : std::move(otherwise);
}

std::string text(const json::value& object, std::string_view key) {
    return std::string(member(object, key, "").as_string());
}

FileText file_text(const std::string& path) {
    if (path.empty()) return {};
    return {path, std::make_shared<const std::string>(read_file(path).value())};
}

model::Provider parse_provider(const json::value& object) {
    using enum model::ProviderKind;
    const std::map<std::string, model::ProviderKind> kinds{
        {"file", file}, {"http", http}, {"consul", consul}, {"kubernetes", kubernetes}};
    return {.name = text(object, "name"),
            .kind = kinds.at(text(object, "kind")),
            .path = text(object, "path"),
            .url = text(object, "url"),
            .token_file = file_text(text(object, "token_file")),
            .ca_file = file_text(text(object, "ca_file")),
            .interval = parse_duration(text(object, "interval")).value_or(model::Provider().interval),
            .networks = {}};
}

model::ListRequest parse_request(const json::value& object) {
    return {.id = {.name = text(object, "name"),
                   .family = static_cast<Family>(member(object, "family", 4).as_int64()),
                   .is_srv = member(object, "srv", false).as_bool(),
                   .name_servers = text(object, "name_servers"),
                   .provider = text(object, "provider")},
            .follows = member(object, "follows", true).as_bool(),
            .round = member(object, "round", 0).to_number<std::uint32_t>()};
}

void configure(providers::Client& client, const json::value& state) {
    std::vector<model::Provider> providers;
    for (const auto& each : state.at("providers").as_array())
        providers.push_back(parse_provider(each));

    std::vector<model::ListRequest> requests;
    for (const auto& each : state.at("requests").as_array())
        requests.push_back(parse_request(each));

    client.configure("nobody", providers, requests);
}

json::object to_json(const model::ListedServer& server) {
    json::object object;
    if (server.priority != 0) object["priority"] = server.priority;
    if (server.weight) object["weight"] = *server.weight;
    if (!server.host.empty()) object["host"] = server.host;
    if (server.is_terminating) object["terminating"] = true;
    return object;
}

void print(const model::ListAnswer& answer) {
    json::object line{{"name", answer.id.name},
                      {"family", static_cast<int>(answer.id.family)},
                      {"round", answer.round},
                      {"problem", answer.problem},
                      {"unresolved", json::array(answer.unresolved_hosts.begin(), answer.unresolved_hosts.end())},
                      {"time", std::chrono::duration<double>(monotonic_now().time_since_epoch()).count()},
                      {"servers", nullptr}};
    if (answer.servers) {
        auto& servers = line["servers"].emplace_object();
        for (const auto& server : *answer.servers)
            servers[to_string(server.address)] = to_json(server);
    }
    std::cout << json::serialize(line) << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    asio::io_context loop;
    providers::Client client(loop, argv[1], print);

    const auto work = asio::prefer(loop.get_executor(), asio::execution::outstanding_work.tracked);
    const std::jthread reader([&] {
        for (std::string line; std::getline(std::cin, line);)
            asio::post(loop, [&client, line] { configure(client, json::parse(line)); });
        loop.stop();
    });
    loop.run();
    client.stop();
}
