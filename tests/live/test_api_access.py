# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The collection reaches the real API server wherever kubectl does, on the same way and as the same user."""

from __future__ import annotations

import base64
import json
import os
import select
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.store import Store
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess, ApiClient
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_error import ApiError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.watch import Watcher
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.transport import connected
from live.api_server import etcd, kube_apiserver
from live.binaries import binary
from support.fakes.balancer import balancer
from support.fakes.cluster_api import HOST, PORT, TOKEN
from support.fakes.short_certificate import kubeconfig_user
from support.harness.node import enter_namespace, node
from support.harness.waiting import wait_until
from support.samples.builders import service

LOCAL, REMOTE, DEAD = f"https://{HOST}:{PORT}", f"https://192.0.2.11:{PORT}", f"https://{HOST}:9"
PROXY = f"{HOST}:3128"
WHO = "/apis/authentication.k8s.io/v1/selfsubjectreviews"


class Site:
    """The API server, and a thread in its namespace."""

    def __init__(self, machine, folder, admin, thread):
        self.node, self.folder, self.admin, self.thread = machine, folder, admin, thread
        self.config = folder / "case"

    def configure(self, user=None, **cluster):
        config = json.loads((self.folder / "kubeconfig").read_text())
        config["clusters"][0]["cluster"].update(cluster)
        config["users"][0]["user"] = user or {"token": TOKEN}
        self.config.write_text(json.dumps(config))

    def user_of_kubectl(self, *flags):
        command = [binary("kubectl"), f"--kubeconfig={self.config}", *flags, "auth", "whoami", "-ojson"]
        return json.loads(self.thread.submit(subprocess.check_output, command).result())["status"]["userInfo"]

    @contextmanager
    def transport(self, **options):
        with connected({"kubeconfig": str(self.config), "timeout": 30, **options}) as new_transport:
            yield new_transport()

    def user_of(self, transport):
        """Make a request and open a WebSocket. Only a user with rights learns that a pod does not exist."""
        review = self.thread.submit(transport.send, "post", WHO, {}).result()
        with pytest.raises(ApiError, match='404 pods "none" not found'):
            self.thread.submit(transport.websocket, "/api/v1/namespaces/default/pods/none/exec",
                               [("stdout", "true")], "v4.channel.k8s.io").result()
        return review["status"]["userInfo"]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    with node("nft") as machine, ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(machine.name,)) as thread:
        machine.add_interface("eth0", ["192.0.2.11/24"])
        with etcd(machine, folder), kube_apiserver(machine, folder, "--bind-address=::") as admin:
            binary("kubectl")
            yield Site(machine, folder, admin, thread)


@pytest.fixture(autouse=True)
def _no_proxies(monkeypatch):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


def accept_client(client, folder):
    """Answer the request of HTTP, HTTPS or SOCKS. Return the connection, and the target with the login."""
    first = client.recv(1, socket.MSG_PEEK)
    if first == b"\x05":
        client.recv(100)
        client.sendall(b"\x05\0")
        target = client.recv(300)
        client.sendall(b"\x05\0\0\x01" + bytes(6))
        return client, target
    if first == b"\x16":
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "server.crt", folder / "server.key")
        client = tls.wrap_socket(client, server_side=True)
    request = client.recv(10000)
    client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    return client, (request.split()[1], base64.b64encode(b"name:p@ss") in request)


@pytest.fixture(scope="module")
def proxied(site):
    """The targets that a proxy was asked for. It connects everybody to the API server."""
    targets = []

    def forward(connection):
        client, target = accept_client(connection, site.folder)
        targets.append(target)
        with suppress(OSError), client, site.node.connect(HOST, PORT) as server:
            others = {server: client, client: server}
            while data := (source := select.select(list(others), [], [])[0][0]).recv(1 << 16):
                others[source].sendall(data)

    def serve():
        with suppress(OSError):
            while True:
                threading.Thread(target=forward, args=(listener.accept()[0],), daemon=True).start()

    with site.node.listen(HOST, 3128) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield targets
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("as_variable", [False, True])
@pytest.mark.parametrize(("user", "cluster", "option", "flag", "value"), [
    (None, {"server": DEAD}, "host", "--server", LOCAL),
    ({"token": "old"}, {}, "api_key", "--token", TOKEN),
    (None, {"certificate-authority": "client.crt"}, "ca_cert", "--certificate-authority", "{}/ca.crt"),
    (None, {"proxy-url": DEAD}, "no_proxy", "", HOST),
    (None, {"certificate-authority": "client.crt"}, "validate_certs", "--insecure-skip-tls-verify=true", "false")])
def test_an_option_wins_over_the_kubeconfig(site, monkeypatch, user, cluster, option, flag, value, as_variable):
    value = value.format(site.folder)
    site.configure(user, **cluster)
    if as_variable:
        monkeypatch.setenv(f"K8S_AUTH_{option.upper()}", value)
    with site.transport(**{option: None if as_variable else value}) as transport:
        assert (site.user_of(transport)["username"], transport.server) == ("admin", LOCAL)
    if flag:
        assert site.user_of_kubectl(flag if "=" in flag else f"{flag}={value}")["username"] == "admin"


@pytest.mark.parametrize("proxy", ["", "http", "https", "socks5"])
@pytest.mark.parametrize("name", [HOST, "192.0.2.99", "other.test"])
@pytest.mark.usefixtures("proxied")
def test_the_certificate_must_have_the_name_of_the_server(site, name, proxy):
    site.configure(**{"tls-server-name": name, "proxy-url": proxy and f"{proxy}://{PROXY}"})
    with site.transport() as transport:
        if name == HOST:
            assert site.user_of(transport) == site.user_of_kubectl()
            return
        for call in ((transport.send, "post", WHO, {}), (transport.websocket, "/version", [], "v4.channel.k8s.io")):
            with pytest.raises(ApiError, match="mismatch, certificate is not valid for"):
                site.thread.submit(*call).result()


def test_impersonation(site):
    site.configure({"token": TOKEN, "as": "auditor", "as-uid": "7", "as-groups": ["a", "system:masters"],
                    "as-user-extra": {"example.com/reason": ["audit", "window"]}})
    with site.transport() as transport:
        assert site.user_of(transport) == site.user_of_kubectl()


@pytest.mark.parametrize(("cluster", "environment", "has_proxy"), [
    ({"server": LOCAL}, {"HTTPS_PROXY": f"http://{PROXY}"}, False),
    ({"server": f"https://localhost:{PORT}"}, {"https_proxy": f"http://{PROXY}"}, False),
    ({"server": f"https://[::1]:{PORT}"}, {"HTTPS_PROXY": f"http://{PROXY}"}, False),
    ({}, {"HTTP_PROXY": PROXY, "ALL_PROXY": PROXY}, False),
    ({}, {"HTTPS_PROXY": PROXY, "https_proxy": DEAD}, True),
    *(({}, {"HTTPS_PROXY": f"http://{PROXY}", "NO_PROXY": text}, False)
      for text in (f"192.0.2.11:{PORT}", "a.test, 192.0.2.0/24", "192.0.2.11", "*")),
    ({}, {"HTTPS_PROXY": f"http://name:p%40ss@{PROXY}", "NO_PROXY": "192.0.2.11:443,192.0.2.1,"}, True),
    ({"server": "https://api.test"}, {"HTTPS_PROXY": PROXY, "NO_PROXY": ".api.test,pi.test"}, True),
    ({"server": f"https://[2001:db8::1]:{PORT}"}, {"HTTPS_PROXY": PROXY}, True),
    ({"server": LOCAL, "proxy-url": f"http://{PROXY}"}, {"NO_PROXY": "*"}, True),
    ({"proxy-url": f"https://{PROXY}"}, {}, True),
    ({"server": "https://api.test", "proxy-url": f"socks5://{PROXY}"}, {}, True)], ids=str)
def test_requests_and_websockets_use_the_proxy_of_kubectl(site, proxied, monkeypatch, cluster, environment, has_proxy):
    site.configure(**{"server": REMOTE, **cluster})
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    proxied.clear()
    user, targets = site.user_of_kubectl(), list(proxied)
    assert len(targets) == has_proxy
    with site.transport() as transport:
        assert site.user_of(transport) == user
    assert proxied == targets * 3


@pytest.mark.parametrize("tells_end", ["yes", "no"])
def test_a_certificate_that_expires_is_renewed(site, tells_end):
    site.configure(kubeconfig_user(site.folder, 5, tells_end))
    assert site.user_of_kubectl()["username"] == "auditor"
    with site.transport() as transport:
        assert site.user_of(transport)["username"] == "auditor"
        end = float((site.folder / "issued").read_text().split()[-1])
        wait_until(lambda: time.time() > end + 1, "the certificate has expired")
        assert site.user_of(transport)["username"] == "auditor"


def test_a_token_file_is_read_again_but_the_cluster_stays(site):
    (site.folder / "rotated").write_text("old")
    site.configure({"tokenFile": "rotated"})
    with site.transport() as transport:
        (site.folder / "rotated").write_text(TOKEN)
        user = site.user_of_kubectl()
        site.configure(server=DEAD)
        assert site.user_of(transport) == user


def test_a_quiet_watch_that_a_balancer_cuts_is_no_failure(site):
    log, stop = [], threading.Event()
    services = Store(50, log.append).add("Service", [])
    access = ApiAccess((f"https://{HOST}:6444",), str(site.folder / "ca.crt"), str(site.folder / "token"))
    with balancer(site.node.listen(HOST, 6444), lambda: site.node.connect(HOST, PORT)) as between:
        between.idle_limit = 5
        site.thread.submit(Watcher(ApiClient(access), RESOURCES["Service"], services).run, stop.wait)
        try:
            wait_until(lambda: between.cuts >= 2, "two watches were cut")
            site.admin.put(service(name="new"))
            wait_until(lambda: len(services.items()) == 2, "the new Service has arrived")
            assert log == []
            between.down = True
            wait_until(lambda: services.problem, "an outage is still reported")
        finally:
            stop.set()
