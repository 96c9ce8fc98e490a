# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A floating IP follows its pod on a real API server, and no connection reaches the pod that gets its old address."""

from __future__ import annotations

import select
import socket
import threading
from contextlib import ExitStack, suppress

import pytest
from live.api_server import etcd, kube_apiserver
from support.fakes.cluster_api import HOST, PORT
from support.harness.agent import Agent
from support.harness.fleet import Fleet
from support.harness.follower import follower, write_options
from support.harness.playbooks import run_playbook
from support.harness.waiting import wait_until
from support.networks.window_network import CLIENT, NODES, PODS, Attempt, WindowNetwork
from support.samples.builders import running_pod

FLOATING = {4: "198.51.100.10", 6: "2001:db8:5::10"}
#: Where the pod is in each step. A stranger gets its last addresses.
PLACES = ("pod1-244", "pod1-245", "pod2-244", None)
_PODS = "/api/v1/namespaces/default/pods"


class NamedSite:
    """Two nodes with one list of mappings. The API server runs on the first."""

    def __init__(self, stack, folder, dataplane):
        self.network, self.folder = WindowNetwork(stack), folder
        self.nodes = {name: self.network.hosts[name] for name in NODES}
        stack.enter_context(etcd(self.nodes["node1"], folder))
        self.api = stack.enter_context(kube_apiserver(self.nodes["node1"], folder,
                                                      "--disable-admission-plugins=ServiceAccount"))
        self.api.put(*({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}} for name in NODES))
        self.fleet = Fleet(
            folder, self.nodes, node_name="{{ inventory_hostname }}", node_prerequisites=False, node_kube_nat=False,
            persistence_units="never", node_calico_nat=True, calico_nat_masq=False, calico_nat_host_ips=False,
            calico_nat_service_loop_block=False, calico_nat_dataplane=dataplane, node_refuse=["losses"], pod="smtp-0",
            calico_nat_floating_ip_mappings=[{"external": address, "endpoint": "default/{{ pod }}"}
                                             for address in FLOATING.values()],
            node_expect=[{"from": "outside", "to": f"{FLOATING[4]}:80"}])
        self.place = None

    def move(self, place):
        if self.place:
            self.api.request("DELETE", f"{_PODS}/smtp-0?gracePeriodSeconds=0")
            self._create(f"stranger-{self.place}", self.place)
        if place:
            self._create("smtp-0", place)
        self.place = place

    def _create(self, name, place):
        pod = running_pod(f"default/{name}", PODS[place][0], *PODS[place][1].values())
        created = self.api.request("POST", _PODS, pod)
        self.api.request("PUT", f"{_PODS}/{name}/status", {**created, "status": {**created["status"], **pod["status"]}})

    def export(self):
        pods = [{"apiVersion": "v1", "kind": "Pod", **pod} for pod in self.api.request("GET", _PODS)["items"]]
        self.fleet.write("cluster.json", {"kind": "List", "items": [*self.api.objects.values(), *pods]})

    def role(self, *options, **variables):
        return self.fleet.role("node", *options, node_cluster=str(self.folder / "cluster.json"), **variables)

    def from_api(self, playbook):
        return run_playbook(self.folder, f"metal.nodenet.{playbook}", namespace=self.nodes["node1"].name,
                            nodenet_cluster_api={"kubeconfig": str(self.folder / "kubeconfig")},
                            nodenet_allow_empty=True)

    def reaches_only_the_pod(self):
        """Send connections to each node, as a router with an old route would."""
        reached = set()
        for name in NODES:
            self.network.route(dict.fromkeys(FLOATING.values(), name))
            attempts = [Attempt("outside", CLIENT[version], address, 80) for version, address in FLOATING.items()]
            reached |= {(name, arrival.address) for arrival in self.network.working(attempts, 0.3).values()}
        node, addresses = PODS.get(self.place, ("", {}))
        return reached == {(node, address) for address in addresses.values()}


def _relay(listener, node):
    """Pass the connections of a listener to the API server on a node."""
    def copy(client):
        with suppress(OSError), client, node.connect(HOST, PORT) as server:
            while data := (sender := select.select([client, server], [], [])[0][0]).recv(65536):
                (server if sender is client else client).sendall(data)

    with suppress(OSError):
        while True:
            threading.Thread(target=copy, args=(listener.accept()[0],), daemon=True).start()


@pytest.fixture
def stack():
    with ExitStack() as cleanup:
        yield cleanup


@pytest.mark.parametrize(("dataplane", "way"), [("iptables", "role"), ("nftables", "apply")])
def test_each_run_follows_the_pod(stack, tmp_path, dataplane, way):
    site = NamedSite(stack, tmp_path, dataplane)
    for place in PLACES:
        site.move(place)
        site.export()
        run = (site.role() if way == "role" else site.from_api("apply")).ok()
        assert "LOSS" not in run.text and ("no running pod default/smtp-0" in run.flat) == (place is None)
        wait_until(site.reaches_only_the_pod, f"only {place} is reached")
        if way == "role" and place:
            assert f"default/smtp-0 ({PODS[place][1][4]})" in run.text
        if way == "apply" and place == PLACES[1]:
            assert "2 nodes: 2 ok" in site.from_api("verify").ok().text


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_the_follower_needs_no_run(stack, tmp_path, dataplane):
    site = NamedSite(stack, tmp_path, dataplane)
    site.move(PLACES[0])
    site.export()
    site.role().ok()
    listener = stack.enter_context(site.nodes["node2"].new_socket(socket.AF_INET, socket.SOCK_STREAM))
    listener.bind((HOST, PORT))
    listener.listen()
    threading.Thread(target=_relay, args=(listener, site.nodes["node1"]), daemon=True).start()
    for name, host in site.nodes.items():
        (tmp_path / name).mkdir()
        agent = Agent(host, tmp_path / name)
        agent.folder = site.fleet.state_dir(name)
        write_options(agent, tmp_path)
        program = stack.enter_context(follower(agent))
    for place in PLACES[1:]:
        site.move(place)
        program.wait(site.reaches_only_the_pod)
        if place == PLACES[1]:
            # The export still has the address that is now the stranger's.
            assert not any(site.role().ok().count("changed").values())
            assert site.reaches_only_the_pod()
        if place == PLACES[2]:
            site.role(pod="smtp-o").failed("LOSS", "no running pod default/smtp-o")
