# SPDX-License-Identifier: GPL-2.0-or-later
"""lvsd-provider against a real Kubernetes and a real Consul."""

import signal
import time

import pytest

from labkit import topology
from labkit.discovery import Consul, Kubernetes
from labkit.waiting import wait_for
from netns._provider_client import Client

LAB = {"size": "long"}
DELAY = 1  # seconds until 99 % of the changes that the source shows have reached lvsd


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(topology.one_armed(directors=1, servers=1, clients=0))


@pytest.fixture
def client(cluster):
    return Client(cluster["d1"])


def start(kind, cluster, *options):
    if not kind.is_available():
        pytest.skip(f"it needs micromamba, and {kind.PACKAGE} of conda-forge")
    return kind(cluster["s1"], *options).start()


def connections(client) -> int:
    return len(client.node.run(["ss", "-Htn", "state", "established"]).stdout.splitlines())


def at_port(port: int, addresses) -> list[str]:
    return [f"{address}:{port}" for address in addresses]


@pytest.mark.parametrize("kind, most_connections", [(Kubernetes, 2), (Consul, 67)], ids=["kubernetes", "consul"])
def test_hundreds_of_services_roll_and_outlive_their_source(cluster, client, kind, most_connections):
    source = start(kind, cluster)
    services = {f"s{n}": f"10.1.{n // 200}.{n % 200 + 1}" for n in range(250)}
    for service, address in services.items():
        source.add_service(service, 8080)
        source.add_server(service, address)

    def wait_for_all():
        for service, address in services.items():
            client.wait(source.list_name(service), [f"{address}:8080"], timeout=90)

    client.follow(source.provider(), *map(source.list_name, services))
    wait_for_all()
    assert connections(client) <= most_connections

    # Each service takes the address that the one before it has left.
    free = "10.1.9.1"
    ended = {}
    for service, old in services.items():
        source.roll(service, old, free)
        wait_for(lambda: source.addresses(service) == {free}, 30, "the source shows the change")
        ended[service] = time.monotonic()
        services[service], free = free, old
    wait_for_all()

    delays = sorted(client.answers[source.list_name(each)][-1]["time"] - ended[each] for each in services)
    print(f"delays: median {delays[125]:.3f} s, longest {delays[-1]:.3f} s; worker: {client.processor_seconds():.1f} s")
    assert delays[-3] < DELAY

    source.kill()
    for service in services:
        client.wait(source.list_name(service), None, "cannot connect")
    source.start()
    wait_for_all()


def test_kubernetes_pods_ports_and_nodes(cluster, client):
    api = start(Kubernetes, cluster)
    api.add_node("a", "10.2.0.1")
    api.add_node("b", "10.2.0.2")
    nodes = ["10.2.0.1", "10.2.0.2", api.node.address()]
    web, by_name, by_number, at_nodes = names = [f"default/web{end}" for end in ("", ":https", ":80", ":80@nodes")]
    client.follow(api.provider(), *names).wait(web, [], "the Service does not exist")

    http = {"name": "http", "port": 80, "targetPort": 8080, "nodePort": 30080}
    api.add_service("web", 8080, type="NodePort", ports=[http])
    api.add_server("web", "10.1.0.1", node="a")
    api.add_server("web", "10.1.0.2", node="b")
    client.wait(web, ["10.1.0.1:8080", "10.1.0.2:8080"])
    client.wait(by_name, [], "no such port")
    client.wait(at_nodes, at_port(30080, nodes))

    api.change_service("web", externalTrafficPolicy="Local", ports=[http, {"name": "https", "port": 443}])
    client.wait(web, None, "several such ports")
    client.wait(by_name, ["10.1.0.1:443", "10.1.0.2:443"])
    client.wait(at_nodes, at_port(30080, nodes[:2]))

    api.retire_server("web", "10.1.0.1")
    terminating = {
        "10.1.0.1:8080": {"host": "web-10-1-0-1", "terminating": True},
        "10.1.0.2:8080": {"host": "web-10-1-0-2"},
    }
    wait_for(lambda: client.answers[by_number][-1]["servers"] == terminating, 30, "the pod terminates")
    api.set_ready("web", "10.1.0.1", False)
    client.wait(by_number, ["10.1.0.2:8080"])
    api.set_node_ready("b", False)
    client.wait(at_nodes, [])

    # The right to read nodes matters only to the list of nodes.
    rules = [api.RULES[0] | {"resources": ["services"]}, api.RULES[1]]
    api.call("PATCH", "/apis/rbac.authorization.k8s.io/v1/clusterroles/lvsd", {"rules": rules})
    client.wait(at_nodes, None, "cannot list nodes: the response has the status 403")
    client.wait(by_number, ["10.1.0.2:8080"])


def test_kubernetes_loses_no_pod_while_a_port_changes_and_all_with_the_selector(cluster, client):
    api = start(Kubernetes, cluster)
    pods = [f"10.1.{n // 200}.{n % 200 + 1}" for n in range(300)]
    api.add_service("web", 8080)
    for address in pods:
        api.add_server("web", address)
    web = "default/web:80"
    client.follow(api.provider(), web).wait(web, at_port(8080, pods))
    settled = len(client.answers[web])

    http = {"name": "http", "port": 80, "targetPort": 8081}
    api.change_service("web", ports=[http, {"name": "https", "port": 443}])
    client.wait(web, at_port(8081, pods))
    api.change_service("web", ports=[http | {"targetPort": 8082}])
    client.wait(web, at_port(8082, pods))
    for servers in client.history(web)[settled:]:
        assert {server.split(":")[0] for server in servers} == set(pods)

    api.change_service("web", selector=None)
    client.wait(web, [])

    # A slice of the user counts, and shows that lvsd has seen all that the controllers have done before.
    wait_for(lambda: any("mirroring" in str(each["metadata"]["labels"]) for each in api.slices("web")), 30, "a mirror")
    metadata = {"name": "own", "labels": {"kubernetes.io/service-name": "web"}}
    content = {
        "addressType": "IPv4",
        "ports": [{"name": "http", "port": 81}],
        "endpoints": [{"addresses": ["10.3.0.1"]}],
    }
    api.call("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {"metadata": metadata, **content})
    client.wait(web, ["10.3.0.1:81"])


def test_kubernetes_resumes_its_watches_and_notices_one_that_hangs(cluster, client, tmp_path):
    policy = tmp_path / "policy.json"
    policy.write_text(
        '{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata", "users": ["lvsd"]}]}'
    )
    audit = tmp_path / "audit.log"
    api = start(Kubernetes, cluster, f"--audit-policy-file={policy}", f"--audit-log-path={audit}")
    api.add_service("web", 8080)
    api.add_server("web", "10.1.0.1")
    client.follow(api.provider(), "default/web").wait("default/web", ["10.1.0.1:8080"])

    def requests(verb: str) -> int:
        return sum(f'"verb":"{verb}"' in line and "RequestReceived" in line for line in audit.read_text().splitlines())

    wait_for(lambda: requests("watch") >= 4, 60, "both watches are resumed", 0.5)
    api.add_server("web", "10.1.0.2")
    client.wait("default/web", ["10.1.0.1:8080", "10.1.0.2:8080"])
    assert requests("list") == 2
    assert None not in client.history("default/web")

    api.process.send(signal.SIGSTOP)
    client.wait("default/web", None, "no response in time", timeout=50)
    api.process.send(signal.SIGCONT)
    api.remove_server("web", "10.1.0.1")
    client.wait("default/web", ["10.1.0.2:8080"], timeout=60)


def test_consul_health_weights_and_tags(cluster, client):
    consul = start(Consul, cluster)
    consul.add_service("web", 80)
    client.follow(consul.provider(), "web", "v1.2.web").wait("web", [], "it has no instance")

    consul.add_server("web", "10.1.0.1", Weights={"Passing": 5, "Warning": 0}, Tags=["v1.2"])
    consul.add_server("web", "on-the-node", Address="")
    on_node = f"{consul.node.address()}:80"
    assert client.wait("web", ["10.1.0.1:80", on_node])["servers"]["10.1.0.1:80"] == {"weight": 5}
    client.wait("v1.2.web", ["10.1.0.1:80"])

    consul.set_status("web", "10.1.0.1", "warning")
    wait_for(
        lambda: client.answers["web"][-1]["servers"]["10.1.0.1:80"] == {"weight": 0}, 30, "the weight of a warning"
    )
    consul.set_status("web", "10.1.0.1", "critical")
    client.wait("v1.2.web", [])

    consul.add_server("web", "db.example.org")
    client.wait("web", [on_node], 'the instance "web-db.example.org" on "agent" has "db.example.org"')
    consul.remove_server("web", "db.example.org")
    consul.retire_server("web", "on-the-node")
    client.wait("web", [])

    consul.token_file.write_text("unknown")
    client.follow(consul.provider(), "web").wait("web", None, "status 403")


def test_consul_lists_beyond_the_blocking_queries_follow_every_kind_of_change(cluster, client):
    consul = start(Consul, cluster)
    consul.add_service("web", 80)
    consul.add_server("web", "10.1.0.1", Weights={"Passing": 5, "Warning": 2})
    names = [*(f"other{n}" for n in range(100)), "web"]
    client.follow(consul.provider(), *names).wait("web", ["10.1.0.1:80"])

    consul.set_status("web", "10.1.0.1", "warning")
    wait_for(
        lambda: client.answers["web"][-1]["servers"]["10.1.0.1:80"] == {"weight": 2}, 10, "the weight of a warning"
    )
    consul.add_server("web", "10.1.0.2", Check=None)
    client.wait("web", ["10.1.0.1:80", "10.1.0.2:80"], timeout=10)
