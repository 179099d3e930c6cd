# SPDX-License-Identifier: GPL-2.0-or-later
"""A real Kubernetes and a real Consul on a node, as sources of lists. Both have the methods of Source:

    source = Kubernetes(cluster["s1"]).start()        # or Consul; first skip the test unless Kubernetes.is_available()
    source.add_service("web", 8080)
    source.add_server("web", "10.1.0.1")
    text = source.provider_table("fleet", networks=["10.1.0.0/16"])
    text += f'[virtual_service.web] ... servers = [{{ from = "fleet", name = "{source.list_name("web")}" }}]'

The servers are only entries; the test runs the programs behind them. Each call returns when the source has stored it.
"""

import http.client
import json
import os
import signal
import socket
import ssl
import threading
from abc import ABC, abstractmethod

from .conda import from_conda
from .etcd import Authority, Etcd
from .waiting import wait_for

ADMIN_TOKEN = "token-of-the-admin"
LVSD_TOKEN = "11111111-2222-3333-4444-555555555555"  # Consul wants a UUID


class Refused(Exception):
    """The API has answered with an error."""


class Source(ABC):
    PACKAGE: str
    PROGRAM: str

    def __init__(self, node, scheme: str, port: int):
        self.node = node
        self.port = port
        self.url = f"{scheme}://{node.address()}:{port}"
        self.token_file = node.directory / f"{self.PROGRAM}.token"
        self.token_file.write_text(LVSD_TOKEN + "\n")
        self.process = None
        self._tls = None
        self._connections = threading.local()

    @classmethod
    def is_available(cls) -> bool:
        """The first call fetches the programs."""
        return from_conda(cls.PACKAGE, cls.PROGRAM) is not None

    @abstractmethod
    def start(self) -> "Source":
        """Starts the source, and waits until it answers. After kill() it has its former content."""

    def kill(self) -> None:
        """Ends the program that lvsd speaks to."""
        self.process.stop(signal.SIGKILL)

    @abstractmethod
    def provider(self) -> dict:
        """The keys of a provider that reads this source with the least rights."""

    def provider_table(self, name: str, **more) -> str:
        """The same keys and `more`, as a table of lvsd.toml."""
        keys = self.provider() | more
        return f"[provider.{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())

    @abstractmethod
    def list_name(self, service: str) -> str:
        """The name of the service's list in lvsd."""

    @abstractmethod
    def add_service(self, service: str, port: int) -> None:
        """Adds a service without servers. They will listen on `port`."""

    @abstractmethod
    def add_server(self, service: str, address: str) -> None:
        """Adds a server that is ready."""

    @abstractmethod
    def retire_server(self, service: str, address: str) -> None:
        """Announces the end of a server that still works: a pod terminates, and an instance is in maintenance."""

    @abstractmethod
    def remove_server(self, service: str, address: str) -> None:
        """Removes the server, so that any service can use its address again."""

    @abstractmethod
    def addresses(self, service: str) -> set[str]:
        """The servers that the API shows now as ready or terminating. They can lag behind the calls above."""

    def roll(self, service: str, old: str, new: str, between=lambda: None) -> None:
        """Replaces a server as a rolling update does. `between` runs while the old one retires, and should stop it."""
        self.add_server(service, new)
        self.retire_server(service, old)
        between()
        self.remove_server(service, old)

    def call(self, method: str, path: str, body=None):
        """Calls the API as its admin, and returns the JSON of the response. Any thread may do so."""
        headers = {
            "Authorization": f"Bearer {ADMIN_TOKEN}",
            "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
        }
        text = None if body is None else json.dumps(body)
        try:
            response = self._send(method, path, text, headers)
        except (OSError, http.client.HTTPException):
            self._connections.open = None  # the source has closed it, or has started again
            response = self._send(method, path, text, headers)

        content = response.read()
        if response.status >= 300:
            raise Refused(f"{method} {path}: {response.status} {content.decode()}")
        return json.loads(content) if content.startswith((b"{", b"[", b'"')) else content

    def _send(self, *request) -> http.client.HTTPResponse:
        if getattr(self._connections, "open", None) is None:
            host = self.node.address()
            link = self.node.in_namespace(lambda: socket.create_connection((host, self.port), timeout=60))
            link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection = http.client.HTTPConnection(host, self.port)
            connection.auto_open = False
            connection.sock = self._tls.wrap_socket(link, server_hostname=host) if self._tls else link
            self._connections.open = connection

        self._connections.open.request(*request)
        return self._connections.open.getresponse()

    def _wait_for_answers(self, *paths: str) -> None:
        def has_answered_or_ended():
            return not self.process.alive() or all(self.call("GET", path) for path in paths)

        wait_for(has_answered_or_ended, 180, f"{self.PROGRAM} answers", 0.3)
        assert self.process.alive(), self.process.output()[-1000:]

    def _run(self, name: str, *arguments):
        command = [from_conda(self.PACKAGE, name), *arguments]
        return self.node.start(name, command, env={"PATH": os.environ["PATH"]})


class Kubernetes(Source):
    """kube-apiserver with Debian's etcd, and the controllers that make EndpointSlices. This class plays the kubelet.

    All services are in the namespace "default". `options` go to kube-apiserver.
    """

    PACKAGE = "kubernetes-server=1.34.3"
    PROGRAM = "kube-apiserver"
    SERVICES = "/api/v1/namespaces/default/services"
    PODS = "/api/v1/namespaces/default/pods"
    RULES = [  # all that lvsd needs
        {"apiGroups": [""], "resources": ["services", "nodes"], "verbs": ["list", "watch"]},
        {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]},
    ]

    def __init__(self, node, *options: str):
        super().__init__(node, "https", 6443)
        self.options = options
        self.etcd = Etcd(node)
        self.authority = Authority(node.directory / "kubernetes-ca")
        self.certificate, self.key = self.authority.issue("api", "/CN=api", f"subjectAltName=IP:{node.address()}")
        self.controllers = None
        self._tls = ssl.create_default_context(cafile=self.authority.ca)

    def start(self) -> "Kubernetes":
        is_first_start = self.process is None
        if is_first_start:
            self.etcd.start().wait()

        tokens = self.node.directory / "tokens.csv"
        tokens.write_text(f"{ADMIN_TOKEN},admin,1,system:masters\n{LVSD_TOKEN},lvsd,2\n")
        self.process = self._run(
            self.PROGRAM,
            f"--etcd-servers={self.etcd.url}",
            f"--advertise-address={self.node.address()}",
            f"--tls-cert-file={self.certificate}",
            f"--tls-private-key-file={self.key}",
            f"--token-auth-file={tokens}",
            "--authorization-mode=RBAC",
            "--disable-admission-plugins=ServiceAccount",
            "--service-cluster-ip-range=10.96.0.0/16",
            "--service-account-issuer=https://example.org",
            f"--service-account-key-file={self.certificate}",
            f"--service-account-signing-key-file={self.key}",
            *self.options,
        )
        self._wait_for_answers("/readyz", "/api/v1/namespaces/default")

        if is_first_start:
            self._grant_rights()
            self.add_node("node", self.node.address())
            self._start_controllers()
        return self

    def _grant_rights(self) -> None:
        rbac = "/apis/rbac.authorization.k8s.io/v1"
        self.call("POST", f"{rbac}/clusterroles", {"metadata": {"name": "lvsd"}, "rules": self.RULES})
        binding = {"roleRef": {"kind": "ClusterRole", "name": "lvsd"}, "subjects": [{"kind": "User", "name": "lvsd"}]}
        self.call("POST", f"{rbac}/clusterrolebindings", {"metadata": {"name": "lvsd"}, **binding})

    def _start_controllers(self) -> None:
        config = {
            "clusters": [
                {"name": "lab", "cluster": {"server": self.url, "certificate-authority": str(self.authority.ca)}}
            ],
            "users": [{"name": "admin", "user": {"token": ADMIN_TOKEN}}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}],
            "current-context": "lab",
        }
        (self.node.directory / "kubeconfig").write_text(json.dumps(config))
        self.controllers = self._run(
            "kube-controller-manager",
            "--kubeconfig=kubeconfig",
            "--controllers=endpoint,endpointslice,endpointslicemirroring,garbagecollector",
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=500",  # the default of 20 would be the slowest part of a roll
            "--kube-api-burst=500",
        )

    def provider(self) -> dict:
        return {
            "kind": "kubernetes",
            "url": self.url,
            "token_file": str(self.token_file),
            "ca_file": str(self.authority.ca),
        }

    def list_name(self, service: str) -> str:
        return f"default/{service}"

    def add_service(self, service: str, port: int, **spec) -> None:
        """The Service has the port 80 without a name. `spec` replaces members of its spec."""
        usual = {"selector": {"app": service}, "ports": [{"port": 80, "targetPort": port}]}
        self.call("POST", self.SERVICES, {"metadata": {"name": service}, "spec": usual | spec})

    def change_service(self, service: str, **spec) -> dict:
        """Replaces members of the spec; None removes one. Returns the Service."""
        return self.call("PATCH", f"{self.SERVICES}/{service}", {"spec": spec})

    def add_server(self, service: str, address: str, node: str = "node") -> None:
        metadata = {"name": self.pod_name(service, address), "labels": {"app": service}}
        spec = {"nodeName": node, "containers": [{"name": "server", "image": "none"}]}
        self.call("POST", self.PODS, {"metadata": metadata, "spec": spec})
        self.set_ready(service, address, True)

    def set_ready(self, service: str, address: str, is_ready: bool) -> None:
        ready = {"type": "Ready", "status": str(is_ready)}
        status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "conditions": [ready]}
        self.call("PATCH", f"{self.PODS}/{self.pod_name(service, address)}/status", {"status": status})

    def retire_server(self, service: str, address: str) -> None:
        self.call("DELETE", f"{self.PODS}/{self.pod_name(service, address)}")

    def remove_server(self, service: str, address: str) -> None:
        self.call("DELETE", f"{self.PODS}/{self.pod_name(service, address)}?gracePeriodSeconds=0")

    def addresses(self, service: str) -> set[str]:
        endpoints = [endpoint for each in self.slices(service) for endpoint in each["endpoints"] or ()]
        return {endpoint["addresses"][0] for endpoint in endpoints if endpoint["conditions"].get("serving")}

    def add_node(self, name: str, address: str) -> None:
        status = {"addresses": [{"type": "InternalIP", "address": address}]}
        self.call("POST", "/api/v1/nodes", {"metadata": {"name": name}, "status": status})
        self.set_node_ready(name, True)

    def set_node_ready(self, name: str, is_ready: bool) -> None:
        status = {"conditions": [{"type": "Ready", "status": str(is_ready)}]}
        self.call("PATCH", f"/api/v1/nodes/{name}/status", {"status": status})

    def slices(self, service: str) -> list[dict]:
        selector = f"labelSelector=kubernetes.io/service-name%3D{service}"
        return self.call("GET", f"/apis/discovery.k8s.io/v1/endpointslices?{selector}")["items"]

    @staticmethod
    def pod_name(service: str, address: str) -> str:
        return f"{service}-" + address.replace(".", "-").replace(":", "-")


class Consul(Source):
    """One server with ACLs, which is also the agent of all instances. Its DNS is on port 8600."""

    PACKAGE = "consul=1.7.3"
    PROGRAM = "consul"
    RULES = 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }'  # all that lvsd needs

    def __init__(self, node):
        super().__init__(node, "http", 8500)
        self._ports = {}

    def start(self) -> "Consul":
        is_first_start = self.process is None
        config = {
            "server": True,
            "bootstrap": True,
            "node_name": "agent",
            "data_dir": "consul",
            "bind_addr": self.node.address(),
            "client_addr": "0.0.0.0",
            "disable_update_check": True,
            "log_level": "warn",
            "performance": {"raft_multiplier": 1},
            "acl": {
                "enabled": True,
                "default_policy": "deny",
                "tokens": {"master": ADMIN_TOKEN, "default": ADMIN_TOKEN},
            },
        }
        (self.node.directory / "consul.json").write_text(json.dumps(config))
        self.process = self._run(self.PROGRAM, "agent", "-config-file=consul.json")
        self._wait_for_answers("/v1/acl/policies", "/v1/catalog/nodes")

        if is_first_start:
            self.call("PUT", "/v1/acl/policy", {"Name": "lvsd", "Rules": self.RULES})
            self.call("PUT", "/v1/acl/token", {"SecretID": LVSD_TOKEN, "Policies": [{"Name": "lvsd"}]})
        return self

    def provider(self) -> dict:
        return {"kind": "consul", "url": self.url, "token_file": str(self.token_file)}

    def list_name(self, service: str) -> str:
        return service

    def add_service(self, service: str, port: int) -> None:
        self._ports[service] = port

    def add_server(self, service: str, address: str, **more) -> None:
        """The instance has one check, which passes until set_status(). `more` replaces members of its definition."""
        instance = {"ID": f"{service}-{address}", "Name": service, "Address": address, "Port": self._ports[service]}
        self.call("PUT", "/v1/agent/service/register", instance | {"Check": {"TTL": "24h", "Status": "passing"}} | more)
        if "Check" not in more:
            self.set_status(service, address, "passing")  # findings/consul-restart-forgets-status.sh

    def set_status(self, service: str, address: str, status: str) -> None:
        """`status` is "passing", "warning" or "critical"."""
        self.call("PUT", f"/v1/agent/check/update/service:{service}-{address}", {"Status": status})

    def retire_server(self, service: str, address: str) -> None:
        self.call("PUT", f"/v1/agent/service/maintenance/{service}-{address}?enable=true")

    def remove_server(self, service: str, address: str) -> None:
        self.call("PUT", f"/v1/agent/service/deregister/{service}-{address}")

    def addresses(self, service: str) -> set[str]:
        instances = self.call("GET", f"/v1/health/service/{service}")
        working = [each for each in instances if all(check["Status"] != "critical" for check in each["Checks"])]
        return {each["Service"]["Address"] for each in working}
