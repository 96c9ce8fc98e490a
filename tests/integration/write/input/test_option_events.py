# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No event and no missing source opens node ports outside the configured networks."""

from __future__ import annotations

import json
import os
import random
import shutil
import socket
from collections import Counter
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.earlier_runs import write_option_records
from fuzz.budget import sample_size
from support.harness.agent import Agent
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

NETWORKS = ["198.51.100.0/24", "2001:db8:9::/64"]
PUBLIC = ["192.0.2.11", "2001:db8::11"]
PREFIXES = ["198.51.100.", "2001:db8:9::"]
ENDPOINTS = ["10.244.1.5", "fd00:244::5"]
OTHER_MODE = {"iptables": "nftables", "nftables": "iptables"}
#: What a file of the node tells about the networks.
NOTHING, ADDRESSES, CONFIGURATION = range(3)


def on_link(address):
    return [f"{address}/64", "nodad"] if ":" in address else [f"{address}/24"]


class Site:
    """A node with a public and a private network, a client in both, and a model of what the node knows."""

    def __init__(self, stack, folder, mode):
        self.node, self.client = stack.enter_context(node()), stack.enter_context(node())
        self.agent, self.cluster = Agent(self.node, folder), folder / "cluster.json"
        self.mode, self.has_config_map, self.configured = mode, True, {"nodePortAddresses": NETWORKS}
        self.private = [prefix + "11" for prefix in PREFIXES]
        self.recorded, self.stored, self.has_rules = NOTHING, NOTHING, False
        self.listeners = stack.enter_context(ExitStack())
        stack.callback(self.agent.kill_timer)
        self.connect()

    def connect(self):
        self.node.ip("link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", self.client.name)
        clients = ["192.0.2.2", "2001:db8::2", *(prefix + "2" for prefix in PREFIXES)]
        for host, addresses in ((self.node, [*PUBLIC, *filter(None, self.private)]), (self.client, clients)):
            host.exec("sysctl", "-qw", "net.ipv4.conf.eth0.promote_secondaries=1")
            host.exec("ip", "-batch", "-", text="".join(
                f"addr add {' '.join(on_link(address))} dev eth0\n" for address in addresses) + "link set eth0 up\n")
        for address, family in zip(ENDPOINTS, (socket.AF_INET, socket.AF_INET6)):
            self.node.ip("addr", "add", address, "dev", "lo", *(["nodad"] if ":" in address else []))
            listener = self.listeners.enter_context(self.node.new_socket(family, socket.SOCK_STREAM))
            listener.bind((address, 8080))
            listener.listen(4096)

    def run(self, **options):
        items = [service(type="NodePort", clusterIPs=["10.96.0.10", "fd00:96::10"], ipFamilies=["IPv4", "IPv6"],
                         ports=[{"name": "http", "port": 80, "nodePort": 30080}]),
                 endpoint_slice(ENDPOINTS[0]), endpoint_slice(ENDPOINTS[1], name="web-b", address_type="IPv6"),
                 kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": ip} for ip in PUBLIC],
                                 version="v1.34.3")]
        if self.has_config_map:
            items.append({"kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
                          "data": {"config.conf": json.dumps({"mode": self.mode, **self.configured})}})
        self.cluster.write_text(json.dumps({"kind": "List", "items": items}))
        return self.node.module(**{"cluster": str(self.cluster), "remote_src": True, "node_name": "node1",
                                   "mode": self.mode, "state_dir": str(self.agent.folder), **options})

    def rules(self):
        return self.node.exec("nft", "--stateless", "list", "ruleset")

    def reachable(self):
        """Return the addresses of the node on which the client reaches the node port."""
        addresses = []
        for address in filter(None, [*PUBLIC, *self.private]):
            with suppress(ConnectionRefusedError), self.client.connect(address, 30080):
                addresses.append(address)
        return addresses

    def move(self, index, address):
        """Replace the private address of a family. None: the node has none."""
        if self.private[index]:
            self.node.ip("addr", "del", on_link(self.private[index])[0], "dev", "eth0")
        if address:
            self.node.ip("addr", "add", *on_link(address), "dev", "eth0")
        self.private[index] = address

    # --- events ---

    def renumber(self, chance):
        index = chance.randrange(2)
        self.move(index, None if chance.random() < 0.25 else f"{PREFIXES[index]}{chance.randint(11, 99)}")

    def flush(self, chance):
        self.node.exec("nft", "flush", "ruleset")
        self.has_rules = False
        if self.stored and chance.random() < 0.5:
            self.agent.ok("heal")

    def reboot(self, chance):
        self.lose_record(chance)
        self.listeners.close()
        self.node.ip("link", "del", "eth0")
        self.node.close()
        self.node.open()
        self.connect()
        self.flush(chance)

    def roll_back(self, chance):
        run_id, before = f"run-{chance.getrandbits(32)}", self.reachable()
        self.agent.armed(run_id)
        tried = self.run(guard=run_id, remember=chance.random() < 0.5, mode=chance.choice(list(OTHER_MODE)),
                         nodeport_addresses=chance.choice([[], NETWORKS, ["192.0.2.0/24"], ["198.51.100.0/25"]]))
        for result in (tried, self.agent.guard("rolled_back", run_id)):
            assert not result.get("failed"), result["msg"]
        assert self.reachable() == before

    def switch_mode(self, _chance=None):
        self.mode = OTHER_MODE[self.mode]

    def lose_state_directory(self, _chance=None):
        shutil.rmtree(self.agent.folder, ignore_errors=True)
        self.stored = NOTHING

    def lose_record(self, _chance=None):
        """Without a state directory, the rules are then like those of a kube-proxy that was stopped."""
        self.node.run_inside(lambda: write_option_records("kube_nat_chains", {}))
        self.recorded = NOTHING

    def toggle_config_map(self, _chance=None):
        self.has_config_map = not self.has_config_map


EVENTS = [Site.renumber, Site.renumber, Site.flush, Site.reboot, Site.roll_back, Site.switch_mode,
          Site.lose_state_directory, Site.lose_state_directory, Site.lose_record, Site.lose_record,
          Site.toggle_config_map]


@pytest.fixture(params=list(OTHER_MODE))
def site(request, tmp_path):
    with ExitStack() as stack:
        yield Site(stack, tmp_path, request.param)


def run_twice(site, remember):
    """Run the task twice, check what holds after any event, and return the outcome."""
    if not (site.recorded or site.stored or site.has_rules):
        # Nothing distinguishes this node from a new one, which needs the ConfigMap.
        site.has_config_map = True
    is_configured = site.has_config_map or CONFIGURATION in (site.recorded, site.stored)
    before = site.rules()
    first = site.run(remember=remember)
    after = site.rules()
    second = site.run(remember=remember)
    assert not second.get("changed"), second
    assert (second.get("failed"), site.rules()) == (first.get("failed"), after)
    reachable = site.reachable()
    assert set(reachable).isdisjoint(PUBLIC)
    if first.get("failed"):
        assert first["msg"].startswith("nodeport_addresses: ") and not is_configured and after == before, first["msg"]
        return "refused"
    if is_configured:
        assert reachable == list(filter(None, site.private))
    site.recorded, site.has_rules = CONFIGURATION if is_configured else ADDRESSES, True
    site.stored = site.recorded if remember or site.stored else site.stored
    return "configured" if is_configured else "shown"


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sample_size(2, 5)))
def test_random_events(site, seed):
    chance, outcomes = random.Random(f"{seed} {site.mode}"), Counter[str]()
    run_twice(site, remember=False)
    site.toggle_config_map()
    for step in range(int(os.environ.get("NODENET_EVENT_STEPS", "20" if seed else "4"))):
        for event in chance.sample(EVENTS, chance.randint(1, 2)):
            print(step, event.__name__)
            event(site, chance)
        outcomes[run_twice(site, remember=chance.random() < 0.3)] += 1
    print(dict(outcomes))


def stopped_proxy(site):
    """Leave the rules of a kube-proxy that has stopped, and a cluster file without its ConfigMap."""
    run_twice(site, remember=False)
    site.lose_record()
    site.toggle_config_map()


@pytest.mark.slow
def test_a_default_does_not_overrule_the_config_map(site):
    site.toggle_config_map()
    site.run(remember=True)
    assert set(PUBLIC) <= set(site.reachable())
    site.toggle_config_map()
    site.lose_record()
    assert run_twice(site, remember=True) == "configured"


@pytest.mark.slow
def test_a_stored_default_does_not_lift_the_limit_of_a_later_proxy(site):
    site.toggle_config_map()
    site.run(remember=True)
    site.run(nodeport_addresses=NETWORKS, state_dir=str(site.cluster.with_name("other-state")))
    site.lose_record()
    assert not site.run()["plan_sha256"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("index", [0, 1])
def test_a_family_without_an_address_stays_closed(site, index):
    site.move(index, None)
    assert run_twice(site, remember=False) == "configured"
    site.lose_record()
    site.toggle_config_map()
    result = site.run()
    assert not result["changed"] and "node ports stay closed" in str(result["warnings"])
    site.switch_mode()
    assert run_twice(site, remember=False) == "shown"
    assert site.reachable() == [site.private[1 - index]]


@pytest.mark.slow
def test_a_switch_of_the_mode_keeps_what_the_rules_show(site):
    site.configured.update({"clusterCIDR": "10.244.0.0/16", site.mode: {"masqueradeBit": 13}})
    stopped_proxy(site)
    site.switch_mode()
    detected = site.run()["detected"]
    assert detected["masquerade_bit"] == {"value": 13, "source": "rules on the node"}
    assert detected["detect_local"]["value"]["cidrs"] == ["10.244.0.0/16"]
    assert site.reachable() == site.private


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("remember", [False, True])
def test_a_renumbered_node_needs_a_source(site, remember):
    stopped_proxy(site)
    assert run_twice(site, remember) == "shown"
    site.move(0, "198.51.100.12")
    assert run_twice(site, remember) == "refused"
    assert "198.51.100.11, which this node no longer has" in site.run(check=True)["msg"]
    site.toggle_config_map()
    assert run_twice(site, remember) == "configured"


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_a_rollback_restores_what_the_node_knows(site):
    stopped_proxy(site)
    site.agent.armed("run-1")
    # This value gives the same rules, so only the record tells whose they are.
    site.run(guard="run-1", nodeport_addresses=NETWORKS, masquerade_all=True)
    assert site.agent.guard("rolled_back", "run-1")["changed"]
    assert not site.run()["changed"]


@pytest.mark.slow
def test_a_removed_option_returns_to_what_was_configured(site):
    site.run()
    site.toggle_config_map()
    site.run(nodeport_addresses=["192.0.2.0/24", "2001:db8::/64"])
    assert site.reachable() == PUBLIC
    site.run()
    assert site.reachable() == site.private


@pytest.mark.slow
def test_a_flush_loses_neither_the_mode_nor_a_gate(site):
    site.configured["featureGates"] = {"AllowServiceExternalIPs": False}
    site.run(layout="1.36")
    rules = sorted(site.rules().splitlines())
    site.toggle_config_map()
    site.node.exec("nft", "flush", "ruleset")
    result = site.run(layout="1.36", mode="auto")
    assert result["detected"]["feature_gates"]["value"] == {"AllowServiceExternalIPs": False}
    assert sorted(site.rules().splitlines()) == rules
