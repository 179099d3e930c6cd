// SPDX-License-Identifier: GPL-2.0-or-later
//
// Any bytes as the response of each source, and as a message of lvsd-provider. No source may cause an answer that lvsd
// refuses, because lvsd would then end the worker of all lists.
#include "lvsd/providers/consul.hpp"
#include "lvsd/providers/dns.hpp"
#include "lvsd/providers/kubernetes/reflector.hpp"
#include "lvsd/providers/requests.hpp"
#include "lvsd/providers/target_groups.hpp"

namespace {

using namespace lvs;
using namespace lvs::providers;

void assert_accepted(const model::ListId& id, const Listing& listing) {
    Requests requests;
    for (const auto& piece : wire::pieces_of({id}, listing)) {
        LVS_ASSERT(wire::Rules::validate(piece.answer));
        LVS_ASSERT(requests.on_piece(piece));
    }
}

// Each question gets the same message.
void read_dns(std::span<const std::uint8_t> message, const dns::Hosts& hosts, const model::ListId& id) {
    dns::Name name(id);
    dns::Responses responses;
    auto step = name.advance(hosts, responses);
    while (!step.questions.empty()) {
        for (const auto& question : step.questions)
            responses[question] = dns::parse_response(message, question.type);
        step = name.advance(hosts, responses);
    }
    assert_accepted(id, step.listing);
}

// Each line is an event of one resource after the other, or a page after that resource has failed.
void read_kubernetes(std::string_view text, Family family) {
    using kubernetes::Resource;
    kubernetes::Cache cache;
    std::array<kubernetes::Reflector, 3> reflectors{
        {{Resource::services, cache}, {Resource::slices, cache}, {Resource::nodes, cache}}};
    for (auto& reflector : reflectors)
        static_cast<void>(
            reflector.on_result({.status = 200, .body = R"({"metadata":{"resourceVersion":"1"},"items":[]})"}));
    for (const auto* name : {"n/web", "n/web:80@nodes"})
        cache.watch({.name = name, .family = family, .provider = "p"});

    std::size_t count = 0;
    for (const auto line : lines_of(text)) {
        auto& reflector = reflectors.at(count++ % reflectors.size());
        auto body = std::string(line) + '\n';
        static_cast<void>(reflector.on_body(body));
        static_cast<void>(reflector.on_result({.status = 200, .body = body}));

        for (const auto& [id, listing] : cache.take_changes(Time(std::chrono::seconds(count))))
            assert_accepted(id, listing);
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string text(reinterpret_cast<const char*>(data), size);
    const auto family = size % 2 == 0 ? Family::ipv4 : Family::ipv6;
    const model::ListId id{.name = "web", .family = family, .provider = "p"};

    assert_accepted(id, TargetGroups::parse(text).select({}, family));
    assert_accepted(id, consul::parse_instances({.body = text}, family));
    read_kubernetes(text, family);
    for (const bool is_srv : {false, true})
        read_dns({data, size}, dns::parse_hosts(text), {.name = "web", .family = family, .is_srv = is_srv});

    if (const auto report = wire::Protocol::decode_report({data, size}))
        static_cast<void>(Requests().on_piece(std::get<wire::Piece>(*report)));
    return 0;
}
