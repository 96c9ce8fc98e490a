# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit of egress entries, and of floating IPs with ``announce``, ``outgoing`` and ``ports``."""

from __future__ import annotations

from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_audit as command
from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import pod_selectors, selected_pods
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, nftables_readiness, node_audit
from support.drivers.audits import alarms
from support.drivers.calico_audits import findings_in, request_for
from support.drivers.controller import Controller
from support.drivers.saved_networks import save_network
from support.fakes.cluster_api import PATHS, TOKEN, api_server, cluster_api
from support.fakes.programs import running
from support.harness.follower import follower, write_options
from support.networks.addressed_node import BILLING, ENTRY, addressed_node
from support.networks.tried_site import routed_pod
from support.networks.tunnel_cluster import HOST_GW

OWN, FLOATING = "192.0.2.50", "192.0.2.25"
SERVER, CLIENT, NEW = "10.244.1.10", "10.244.1.20", "10.244.1.30"
#: The node has neither pods of the last entry nor its address.
ENTRIES = [{"from": "billing/*", "address": OWN},
           {"from": "10.244.0.0/16", "to": ["198.51.100.0/24"], "address": "keep"},
           {"from": "10.244.2.0/24", "address": "192.0.2.51"}]
BOTH = ("floating_ip", "egress_nat")
ALL = ("kube_nat_chains", *BOTH)
MAPPINGS = [{"external": FLOATING, "internal": SERVER, "announce": True, "outgoing": True, "ports": [8080]}]


def pod(name, address):
    namespace, _slash, name = name.partition("/")
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "name": name},
            "spec": {"nodeName": "node1", "containers": []}, "status": {"phase": "Running", "podIP": address}}


class Site:
    """One node with kube-proxy's rules, a CNI that masquerades, and the entries."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes["node1"]
        self.items = [*cluster.items, pod("default/web", SERVER), pod("billing/job", CLIENT)]
        self._options = {"node_name": "node1", "families": ["ipv4"], "state_dir": str(cluster.folder / "state")}
        cluster.run("node1", f"""ip addr add {OWN}/24 dev eth0
            iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE""")
        self.write(self.items)
        self._run(floating_ip, mappings=MAPPINGS)

    def write(self, items):
        self.cluster.items = items
        self._run(egress_nat, entries=ENTRIES)

    def _run(self, module, **options):
        result = self.node.module(module=module, cluster=str(self.cluster.write_items()), remember=True,
                                  **self._options, **options)
        assert not result.get("failed"), result["msg"]

    def request(self, modules, entries=ENTRIES, **options):
        own = {"egress_nat": {"entries": entries, "named_pods": selected_pods(
            ClusterPods.of(self.items, has_all=True), pod_selectors(entries))}, "floating_ip": {"mappings": MAPPINGS},
            "kube_nat_chains": {"detect_local": {"cidrs": ["10.244.0.0/16"]}}}
        requests = [request_for(self.items, [name], **self._options, **own[name], **options) for name in modules]
        return requests[0]._replace(
            modules={name: params for request in requests for name, params in request.modules.items()}, by_default=())

    def ask(self, request):
        return command.unpack(self.node.run_module(node_audit, {"request": command.pack(request)})["response"])

    def findings(self, *modules, **options):
        """Return those about the node. A copy of its state, as an archive has it, must give the same alarms."""
        request = self.request(modules or BOTH, **options)
        response = self.ask(request._replace(keep_state=True))
        of_copy = findings_in(command.audit_node(request._replace(states=[response["state"]])))
        assert alarms({"findings": of_copy}) == alarms({"findings": findings_in(response)})
        return findings_in(response)

    def alarms(self, *modules, **options):
        return alarms({"findings": self.findings(*modules, **options)})

    def nft(self, script):
        self.node.exec("nft", "-f", "-", text=script)

    def give_address_to(self, address):
        chain = self.node.exec("nft", "list", "chain", "ip", "nodenet", "egress")
        self.nft("flush chain ip nodenet egress\n" + chain.replace(f" {CLIENT} ", f" {{ {address}, {CLIENT} }} "))


@pytest.fixture
def site(start_cluster):
    return Site(start_cluster(HOST_GW, count=1))


def test_a_healthy_node_is_quiet_and_one_without_the_table_differs(site):
    assert [finding for finding in site.findings(*ALL)
            if finding["severity"] != "note" or "nodenet" in finding["evidence"] or FLOATING in str(finding)] == []
    site.nft("delete table ip nodenet")
    assert {(finding["module"], finding["severity"]) for finding in site.findings(*ALL)} >= {
        ("floating_ip", "drift"), ("egress_nat", "drift")}
    assert site.alarms()["egress-rule-missing"] == [OWN]


@pytest.mark.slow
def test_a_rule_must_not_give_its_address_to_another_pod(site):
    site.give_address_to(SERVER)
    assert "changed" in site.alarms()
    site.write(site.items)
    assert not site.alarms()
    # The export is old, and another pod has the address now.
    site.node.ip("link", "del", site.cluster.link_of("client1"))
    assert site.alarms() == {"pod-moved": [CLIENT]}
    with routed_pod(site.node, CLIENT):
        assert "changed" in site.alarms()


@pytest.mark.slow
def test_a_restricted_floating_ip_must_not_be_open(site):
    site.nft(f"insert rule ip nodenet fip-dnat ip daddr {FLOATING} dnat to {SERVER}")
    assert site.alarms().keys() & {"changed", "left-over"}


def test_the_replies_to_an_address_are_doubted_only_if_nobody_announces_it(site):
    def doubts():
        return [finding["evidence"] for finding in site.findings(*ALL, entries=entries)
                if "may not come back" in finding["evidence"]]

    entries = [{"from": "billing/*", "address": "192.0.2.52", "announce": True}]
    site._run(egress_nat, entries=entries)
    assert doubts() == []
    site.node.ip("neigh", "del", "proxy", "192.0.2.52", "dev", "eth0")
    assert doubts()


@pytest.mark.slow
def test_a_node_that_has_lost_the_address_is_broken(site):
    site.node.ip("addr", "del", f"{OWN}/24", "dev", "eth0")
    assert site.alarms()["egress-address-lost"] == ["billing/*"]


@contextmanager
def followed(agent):
    """Yield a node with an egress entry and the follower, and an audit with the Pods of this moment."""
    certificates = agent.folder.parent / "pki"
    with addressed_node(agent, shows_names=True) as own, cluster_api(agent.node, certificates) as api:
        items = list(own.objects.values())
        named = {"named_pods": selected_pods(ClusterPods.of(items, has_all=True), ["billing/*"])}
        own.run(egress_nat, entries=[ENTRY], **named)
        request = request_for(items, ["egress_nat"], node_name="node1", state_dir=str(agent.folder), entries=[ENTRY],
                              **named)

        def audit():
            response = agent.node.run_module(node_audit, {"request": command.pack(request)})["response"]
            return alarms(command.unpack(response)["modules"]["egress_nat"])

        api.replace(items)
        write_options(agent, certificates, sync_period=600)
        with follower(agent) as program:
            program.wait_for_update()
            yield own, audit, program


@pytest.mark.slow
def test_pods_come_and_go_on_a_followed_node(nft_agent):
    with followed(nft_agent) as (own, audit, program):
        for number in range(30, 32):
            own.start_pod(f"billing/job-{number}", f"10.244.1.{number}")
            assert not audit()
            own.end_pod(f"billing/job-{number}")
            assert not audit()
        own.start_pod("billing/new", NEW)
        own.end_pod("billing/api")
        assert not audit() and NEW in own.tables() and BILLING not in own.tables()
        with program.paused():
            own.node.exec("nft", "delete table ip nodenet")
            assert "missing" in audit()


@pytest.mark.slow
def test_collect_reads_the_pods_from_the_api_and_its_archive_shows_them(site):
    variables = {"nodenet_recheck_delay": 0, "node_families": ["ipv4"],
                 "node_egress": ENTRIES[:1], "node_egress__others": ENTRIES[1:],
                 "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}}
    folder, archive = site.cluster.folder, str(site.cluster.folder / ".nodenet/collected.tar.gz")

    def findings(controller):
        return {(finding["module"], finding["code"]) for finding in controller.report()["findings"]
                if finding["severity"] not in ("note", "info")}

    site.give_address_to(SERVER)
    expected = {("egress_nat", "changed"), ("", "own-rules-not-compared")}
    with api_server({}) as api:
        api.paths = {**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")}
        api.put(*site.items)
        controller = Controller(folder, site.cluster.nodes, **variables)
        controller.run("collect", nodenet_cluster_api={"host": api.host, "api_key": TOKEN}).ok()
    assert findings(controller) == expected
    controller.run("verify", nodenet_saves=archive, nodenet_cluster_file=archive).failed("node1")
    assert findings(controller) == expected


@pytest.mark.slow
def test_rules_without_a_comparison_are_named(site):
    assert "node_egress" in site.alarms("kube_nat_chains", "floating_ip")["own-rules-not-compared"]


@pytest.mark.slow
def test_felix_is_not_the_owner_of_egress_entries(site, tmp_path):
    with running("calico-node", site.node, tmp_path):
        site.give_address_to(SERVER)
        [fix] = [finding["fix"] for finding in site.findings() if finding["code"] == "changed"]
    assert "run the role node" in fix


@pytest.mark.slow
def test_the_table_does_not_hinder_the_switch_to_nftables(site):
    def findings():
        return site.node.module(module=nftables_readiness, cluster=str(site.cluster.write_items()),
                                node_name="node1")["findings"]

    with_table = findings()
    site.nft("delete table ip nodenet")
    assert findings() == with_table


@pytest.mark.slow
def test_saved_files_do_not_identify_pods(site, tmp_path):
    def audit(name, without=""):
        path = tmp_path / name / "node1"
        path.parent.mkdir()
        save_network(site.node, path)
        path.with_suffix(".iptables-save").write_text(site.node.exec("iptables-nft-save"))
        path.with_suffix(".nft").write_text(site.node.exec("nft", "list", "ruleset"))
        if without:
            path.with_suffix(without).unlink()
        modules = command.audit_node(site.request(BOTH, entries=ENTRIES[:2], saves=str(path)))["modules"]
        return {name: (result["changed"], bool(result.get("not_compared") or result.get("failed")))
                for name, result in modules.items()}

    site.node.module(module=egress_nat, cluster=str(site.cluster.write_items()), node_name="node1", entries=ENTRIES[:2])
    assert audit("healthy") == {"floating_ip": (False, False), "egress_nat": (False, False)}
    assert audit("partial", ".nft") == {"floating_ip": (False, True), "egress_nat": (False, True)}
    site.give_address_to(NEW)
    assert audit("unknown")["egress_nat"] == (False, True)
    site.items.append(pod("default/new", NEW))
    assert audit("known")["egress_nat"] == (True, False)
