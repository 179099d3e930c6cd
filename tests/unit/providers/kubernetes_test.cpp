// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/kubernetes/reflector.hpp"
#include "tests/unit/providers/servers.hpp"

namespace lvs::providers::kubernetes {
namespace {

constexpr const char* kOnePort = R"("selector": {"a": "b"}, "ports": [{"port": 80, "nodePort": 30080}])";

std::string service_json(std::string_view spec) {
    return fmt::format(R"({{"metadata": {{"namespace": "n", "name": "web", "resourceVersion": "5"}}, "spec": {{{}}}}})",
                       spec);
}

struct SliceText {
    std::string name = "one";
    std::vector<std::string> endpoints{};
    std::string port = R"("port": 8080)";
    std::string service = "web";
    std::string label = R"("endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io")";
};

std::string slice_json(const SliceText& slice) {
    return fmt::format(R"({{"metadata": {{"namespace": "n", "name": "{}", "resourceVersion": "6", "labels": )"
                       R"({{"kubernetes.io/service-name": "{}", {}}}}}, )"
                       R"("addressType": "IPv4", "ports": [{{{}}}], "endpoints": [{}]}})",
                       slice.name, slice.service, slice.label, slice.port, fmt::join(slice.endpoints, ","));
}

// The pod has the address 10.0.0.NUMBER, and runs on the node nNUMBER.
std::string pod(int number, std::string_view conditions = "") {
    return fmt::format(R"({{"addresses": ["10.0.0.{0}"], "nodeName": "n{0}", "conditions": {{{1}}}}})", number,
                       conditions);
}

std::string node_json(int number, std::string_view ready = "True", std::string_view labels = "") {
    return fmt::format(
        R"({{"metadata": {{"name": "n{0}", "resourceVersion": "7", "labels": {{{2}}}}}, "status": {{"addresses": [)"
        R"({{"type": "ExternalIP", "address": "192.0.2.{0}"}}, {{"type": "InternalIP", "address": "10.1.0.{0}"}}], )"
        R"("conditions": [{{"type": "Ready", "status": "{1}"}}]}}}})",
        number, ready, labels);
}

HttpResult page(std::string_view items, std::string_view next = "") {
    return {.status = 200,
            .body = fmt::format(R"({{"metadata": {{"resourceVersion": "1", "continue": "{}"}}, "items": [{}]}})", next,
                                items)};
}

class KubernetesTest : public testing::Test {
protected:
    KubernetesTest() {
        static_cast<void>(services.on_result(page(service_json(kOnePort))));
        static_cast<void>(slices.on_result(page(slice_json({.endpoints = {pod(1)}}))));
    }

    static bool send(Reflector& reflector, std::string_view object, std::string_view type = "MODIFIED") {
        auto body = fmt::format("{{\"type\": \"{}\", \"object\": {}}}\n", type, object);
        return reflector.on_body(body);
    }

    // Returns the listings that have changed.
    std::string changes() {
        std::vector<std::string> texts;
        for (const auto& [id, listing] : cache.take_changes(now))
            texts.push_back(text_of(listing));
        return fmt::format("{}", fmt::join(texts, " | "));
    }

    std::string watch(std::string name) {
        cache.watch({.name = std::move(name)});
        return changes();
    }

    Time now{};
    Cache cache;
    Reflector services{Resource::services, cache};
    Reflector slices{Resource::slices, cache};
    Reflector nodes{Resource::nodes, cache};
};

TEST_F(KubernetesTest, TheConditionsDecideWhoServes) {
    send(slices, slice_json({.endpoints = {pod(1, R"("ready": true)"), pod(2, R"("ready": false)"),
                                           pod(3, R"("ready": false, "serving": true, "terminating": true)"),
                                           pod(4, R"("ready": false, "serving": false, "terminating": true)")}}));
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080, 10.0.0.3:8080 terminating");
}

TEST_F(KubernetesTest, AChangeConcernsOnlyTheListsOfItsService) {
    EXPECT_EQ(watch("n/web:80"), "10.0.0.1:8080");
    EXPECT_EQ(watch("n/mail"), "empty; the Service does not exist");

    send(slices, slice_json({.name = "two", .endpoints = {pod(2)}}));
    EXPECT_EQ(changes(), "10.0.0.1:8080, 10.0.0.2:8080");
    send(slices, slice_json({.name = "two", .endpoints = {pod(2)}}));
    EXPECT_EQ(changes(), "");

    send(slices, slice_json({.name = "two", .endpoints = {pod(2)}, .service = "other"}));
    EXPECT_EQ(changes(), "10.0.0.1:8080");
    send(slices, slice_json({}), "DELETED");
    EXPECT_EQ(changes(), "empty");
}

TEST_F(KubernetesTest, AMalformedSliceFreezesOnlyItsService) {
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080");
    send(slices, slice_json({.name = "two", .endpoints = {pod(999)}, .service = "other"}));
    EXPECT_EQ(changes(), "");
    send(slices, slice_json({.endpoints = {pod(999)}}));
    EXPECT_EQ(changes(), R"(no answer; the EndpointSlice "n/one" is malformed)");
}

TEST_F(KubernetesTest, APodThatIsInNoSliceDuringAPortChangeStays) {
    send(slices, slice_json({.name = "two", .endpoints = {pod(2)}}));
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080, 10.0.0.2:8080");

    send(slices, slice_json({.name = "one", .endpoints = {pod(2)}, .port = R"("port": 81)"}));
    EXPECT_EQ(changes(), "10.0.0.1:8080, 10.0.0.2:81, 10.0.0.2:8080");
    send(slices, slice_json({.name = "two", .endpoints = {pod(1)}, .port = R"("port": 81)"}));
    EXPECT_EQ(changes(), "10.0.0.1:81, 10.0.0.2:81");

    send(slices, slice_json({.name = "two"}), "DELETED");
    EXPECT_EQ(changes(), "10.0.0.2:81");
}

TEST_F(KubernetesTest, PodsStayWhileAPortGetsANameButNotForEver) {
    EXPECT_EQ(watch("n/web:80"), "10.0.0.1:8080");
    send(services, service_json(R"("selector": {"a": "b"}, "ports": [{"name": "http", "port": 80}])"));
    EXPECT_EQ(changes(), "10.0.0.1:8080");

    EXPECT_EQ(cache.deadline(), now + kLongestPortChange);
    now += kLongestPortChange;
    EXPECT_EQ(changes(), "empty");
}

TEST_F(KubernetesTest, AServiceWithoutASelectorHasOnlyTheSlicesOfOthers) {
    send(slices, slice_json({.name = "two", .endpoints = {pod(2)}, .label = R"("made-by": "a user")"}));
    const auto* mirror = R"("endpoints.kubernetes.io/managed-by": "endpoint-controller")";
    send(slices, slice_json({.name = "mirror", .endpoints = {pod(1)}, .label = mirror}));
    send(services, service_json(R"("ports": [{"port": 80}])"));
    EXPECT_EQ(watch("n/web"), "10.0.0.2:8080");
}

TEST_F(KubernetesTest, NodesServeIfTheyAreReadyAndWithLocalTrafficHaveAPod) {
    EXPECT_EQ(watch("n/web@nodes"), "");
    static_cast<void>(nodes.on_result(page(node_json(1) + "," + node_json(2) + "," + node_json(3, "Unknown"))));
    send(nodes, node_json(4, "True", R"("node.kubernetes.io/exclude-from-external-load-balancers": "")"));
    EXPECT_EQ(changes(), "10.1.0.1:30080 host=n1, 10.1.0.2:30080 host=n2");

    send(services, service_json(std::string(kOnePort) + R"(, "externalTrafficPolicy": "Local")"));
    EXPECT_EQ(changes(), "10.1.0.1:30080 host=n1");
    send(slices, slice_json({.endpoints = {pod(2, R"("terminating": true)"), pod(3)}}));
    EXPECT_EQ(changes(), "10.1.0.2:30080 host=n2 terminating");
}

TEST_F(KubernetesTest, AWatchResumesFromItsLastWholeEvent) {
    EXPECT_TRUE(send(slices, R"({"metadata": {"resourceVersion": "77"}})", "BOOKMARK"));
    std::string half = R"({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "78")";
    EXPECT_TRUE(slices.on_body(half));

    EXPECT_LT(slices.on_result({.status = 200}), kRetryPause);
    EXPECT_TRUE(slices.next_request().query.ends_with("&resourceVersion=77"));
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080");
}

TEST_F(KubernetesTest, ABrokenWatchIsListedAgainWithoutAProblem) {
    static_cast<void>(slices.on_result({.status = 200, .problem = "the server gave no response in time"}));
    EXPECT_EQ(slices.next_request().query, "limit=100");
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080");
}

TEST_F(KubernetesTest, AnExpiredWatchIsListedAgainWithoutAProblem) {
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080");
    EXPECT_FALSE(send(slices, R"({"kind": "Status", "code": 410})", "ERROR"));
    static_cast<void>(slices.on_result({.status = 200, .problem = "the reader has ended the request"}));
    EXPECT_EQ(slices.next_request().query, "limit=100");

    static_cast<void>(slices.on_result(page(slice_json({.name = "two", .endpoints = {pod(2)}}), "a&b")));
    EXPECT_EQ(slices.next_request().query, "limit=100&continue=a%26b");
    EXPECT_EQ(changes(), "");
    static_cast<void>(slices.on_result(page(slice_json({.name = "three", .endpoints = {pod(3)}}))));
    EXPECT_EQ(changes(), "10.0.0.2:8080, 10.0.0.3:8080");
}

TEST_F(KubernetesTest, AFailureIsNoAnswerUntilTheNextList) {
    EXPECT_EQ(watch("n/web"), "10.0.0.1:8080");
    EXPECT_EQ(slices.on_result({.problem = "cannot connect"}), kRetryPause);
    EXPECT_EQ(changes(), "no answer; cannot watch endpointslices: cannot connect");

    static_cast<void>(slices.on_result({.status = 200, .body = "{}"}));
    EXPECT_EQ(changes(), "no answer; cannot list endpointslices: the response is not a list of Kubernetes");
    static_cast<void>(slices.on_result(page("")));
    EXPECT_EQ(changes(), "empty");
}

}  // namespace
}  // namespace lvs::providers::kubernetes
