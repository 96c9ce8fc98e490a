# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How the program that follows a cluster reaches its API: servers, credentials, lists and watches."""

from __future__ import annotations

import subprocess
import threading
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.store import Store
from ansible_collections.metal.nodenet.plugins.module_utils.cluster import api_client
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess, ApiClient
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.watch import Watcher
from support.fakes.cluster_api import TOKEN, cluster_api
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower
from support.harness.node import enter_namespace
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow

SERVICES = "/api/v1/services"
CLUSTER = [kubernetes_node("node-1"), *(item for number in range(8) for item in (
    service(name=f"s{number}", clusterIP=f"10.96.1.{number + 1}"),
    endpoint_slice("10.244.1.5", name=f"s{number}-a", service_name=f"s{number}")))]


def test_another_server_and_another_token_are_used(nft_agent: Agent, tmp_path: Path) -> None:
    agent = nft_agent
    with followed_cluster(agent, CLUSTER, servers=["https://127.0.0.1:6444", "https://127.0.0.1:6443"]) as one:
        (tmp_path / "pki/token").write_text("expired")
        with follower(agent) as program:
            program.wait_for_log("401 error 401")
            (tmp_path / "pki/token").write_text(TOKEN)
            one.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
            program.wait_until_current(one)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("options", "works"), [
    ({"token_file": "", "certificate_file": "client.crt", "key_file": "client.key"}, True),
    ({"server_name": "kubernetes"}, True),
    ({"server_name": "other"}, False),
    ({"ca_file": "client.crt"}, False),
])
def test_credentials_and_tls(nft_agent: Agent, tmp_path: Path, options: dict[str, str], works: bool) -> None:
    agent = nft_agent
    files = {name: str(tmp_path / "pki" / value) if value and name.endswith("file") else value
             for name, value in options.items()}
    with followed_cluster(agent, CLUSTER, **files) as one, follower(agent) as program:
        if works:
            one.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
            program.wait_until_current(one)
        else:
            program.wait_for_log("certificate verify failed")


def test_a_watch_without_events_is_no_failure(nft_agent: Agent, tmp_path: Path) -> None:
    received: list[str] = []
    access = ApiAccess(("https://127.0.0.1:6443",), str(tmp_path / "pki/ca.crt"), str(tmp_path / "pki/token"))
    collection = Store(50, received.append).add("Service", [])
    pauses = iter([False, True])

    def watch() -> None:
        enter_namespace(nft_agent.node.name)
        Watcher(ApiClient(access), RESOURCES["Service"], collection).run(lambda _seconds: next(pauses))

    def watches() -> int:
        return sum("resourceVersion" in query for _path, query in one.requests)

    with pytest.MonkeyPatch.context() as patch, cluster_api(nft_agent.node, tmp_path / "pki") as one:
        patch.setattr(api_client, "_TIMEOUT", 1.0)
        one.put(service())
        thread = threading.Thread(target=watch, daemon=True)
        thread.start()
        wait_until(watches, "the watch begins")
        # The server is silent for longer than a connection may take.
        time.sleep(2)
        assert received == []
        one.disconnect()
        wait_until(lambda: watches() == 2, "the watch begins again")
        one.disconnect()
        thread.join(20)
        assert not thread.is_alive()
    assert collection.complete


def test_an_expired_client_certificate_can_be_replaced(nft_agent: Agent, tmp_path: Path) -> None:
    pki = tmp_path / "pki"
    files = {"token_file": "", "certificate_file": str(pki / "used.crt"), "key_file": str(pki / "client.key")}
    with followed_cluster(nft_agent, CLUSTER, **files) as one:
        subprocess.run(["openssl", "x509", "-req", "-in", "client.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-days",
                        "-1", "-out", "used.crt"], cwd=pki, check=True, capture_output=True)
        before = nft_agent.node.save("ipv4")
        with follower(nft_agent) as program:
            one.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
            program.wait_for_log("certificate expired")
            assert nft_agent.node.save("ipv4") == before
            (pki / "used.crt").write_bytes((pki / "client.crt").read_bytes())
            program.wait_until_current(one)


def test_a_list_that_expires_between_two_pages_is_not_applied(nft_agent: Agent) -> None:
    with followed_cluster(nft_agent, CLUSTER) as one:
        one.streams_lists, one.page_size, one.expired_pages = False, 3, 2
        one.put(endpoint_slice("10.244.9.9", name="s7-a", service_name="s7"))
        with follower(nft_agent) as program:
            program.wait_until_current(one)
            assert "error 410. The rules stay as they are" in program.log
            assert one.expired_pages == 0
            assert "KUBE-SVC" not in program.log
            assert len([query for path, query in one.requests if path == SERVICES and "continue" in query]) >= 2


def test_a_list_is_read_in_pages_if_the_server_cannot_send_it_as_events(nft_agent: Agent) -> None:
    with followed_cluster(nft_agent, CLUSTER) as one:
        one.old_etcd = True
        one.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        with follower(nft_agent) as program:
            program.wait_until_current(one)
            assert "storage feature" not in program.log
