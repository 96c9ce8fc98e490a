# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Floating IPs beside a running Felix: wholly in the table ``nodenet``, on each way to the kernel."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.entry_records import write_records
from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_audit as command
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, node_audit, service_loop_block
from support.drivers.calico_audits import findings_in, request_for
from support.drivers.role import DrivenFleet
from support.fakes.programs import running
from support.networks.addressed_node import BILLING, FLOATING, MAIL, MAPPING, OWN, addressed_node
from support.samples.builders import running_pod

OPEN = {key: value for key, value in MAPPING.items() if key != "ports"}
FIXED = {**OPEN, "internal": MAIL}
OF_FELIX = "203.0.113.7"
CONFIGURATION = {"apiVersion": "crd.projectcalico.org/v1", "kind": "FelixConfiguration",
                 "metadata": {"name": "default"}, "spec": {"floatingIPs": "Enabled"}}


class Site:
    """A node with the chains that Felix writes for one annotated pod. A process stands in for Felix."""

    def __init__(self, addressed, folder, stack):
        self.addressed, self.agent, self.node, self._folder = addressed, addressed.agent, addressed.node, folder
        self._felix = stack.enter_context(ExitStack())
        pod = running_pod("billing/api", "node1", BILLING)
        pod["metadata"]["annotations"] = {"cni.projectcalico.org/floatingIPs": f'["{OF_FELIX}"]'}
        addressed.objects.update({"billing/api": pod, "felix": CONFIGURATION})

    def start_felix(self, dataplane="iptables"):
        """Write Felix's chains, and let it run."""
        result = self.node.module(module=floating_ip, objects=[self.addressed.objects["billing/api"]],
                                  node_name="node1", dataplane=dataplane, state_dir=str(self._folder / "of-felix"))
        assert result["changed"]
        # The real Felix leaves no record of its entries.
        self.node.run_inside(lambda: write_records({"floating_ip": {}}))
        self.restart_felix()

    def restart_felix(self):
        self._felix.enter_context(running("calico-node", self.node, self._folder))

    def stop_felix(self):
        self._felix.close()

    def of_felix(self):
        """Return all rules of Calico in both dataplanes."""
        tables = [self.node.exec("nft", "--stateless", "list", "table", *line.split()[1:])
                  for line in self.node.exec("nft", "list", "tables").splitlines() if line.endswith("calico")]
        return [*(line for family in ("ipv4", "ipv6") for line in self.node.save(family).splitlines()
                  if "cali-" in line), *tables]

    def run(self, *mappings, **options):
        return self.addressed.run(floating_ip, mappings=list(mappings), **options)

    def works(self):
        return self.addressed.is_open(25) and self.addressed.seen_as("mail/smtp-0") == FLOATING

    def findings(self, without="", stored=False, **options):
        items = [item for item in self.addressed.objects.values() if item["kind"] != without]
        request = request_for(items, ["floating_ip"], node_name="node1", **options)._replace(by_default=())
        if stored:
            request = request._replace(stored=["floating_ip"], state_dir=str(self.agent.folder))
        response = command.unpack(self.node.run_module(node_audit, {"request": command.pack(request)})["response"])
        return {finding["code"]: finding["fix"] for finding in findings_in(response)
                if finding["module"] == "floating_ip" or "not-compared" in finding["code"]}

    def roll_back(self):
        result = self.agent.guard("rolled_back", "run-1")
        assert not result.get("failed"), result["msg"]
        assert not result["not_restored"]


@pytest.fixture
def site(nft_agent, tmp_path):
    with addressed_node(nft_agent, shows_names=True) as addressed, ExitStack() as stack:
        yield Site(addressed, tmp_path, stack)


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_a_mapping_works_and_leaves_the_rules_of_felix(site, dataplane):
    site.start_felix(dataplane)
    before = site.of_felix()
    planned = site.run(OPEN, check=True)
    assert planned["changed"] and "takeover" not in str(planned["warnings"])
    assert site.run(OPEN)["entry_effects"]
    assert site.works() and site.addressed.is_open(8080)
    assert not site.run(OPEN)["changed"] and site.agent.ok("heal") == ""
    site.run(MAPPING, refuse=[])
    assert site.works() and not site.addressed.is_open(8080)
    assert [site.run(state="absent")["changed"] for _ in range(2)] == [True, False]
    assert (site.addressed.tables(), site.addressed.announcements(), site.agent.status()["applied"]) == ("", [], [])
    assert site.of_felix() == before


@pytest.mark.slow
def test_healing_and_the_restore_write_no_chain_before_felix_has_started(site):
    site.start_felix()
    site.run(OPEN)
    site.stop_felix()
    assert not site.run(OPEN)["changed"]
    for action in ("heal", "restore"):
        site.node.exec("nft", "flush ruleset")
        site.agent.ok(action)
        assert site.works() and site.of_felix() == []
    site.addressed.end_pod("mail/smtp-0")
    site.addressed.start_pod("mail/smtp-0", "10.244.1.26")
    site.agent.ok("heal")
    assert site.works() and site.of_felix() == []


@pytest.mark.slow
def test_healing_moves_the_mappings_when_felix_starts_and_takeover_moves_them_back(site):
    site.run(OPEN)
    site.restart_felix()
    site.node.iptables("-t", "nat", "-F", "cali-fip-dnat")
    before = site.of_felix()
    site.agent.ok("heal")
    assert site.works() and site.of_felix() == before and site.agent.ok("heal") == ""
    site.stop_felix()
    site.node.exec("nft", "flush ruleset")
    site.agent.ok("restore")
    assert site.works() and site.of_felix() == [] and not site.run(OPEN)["changed"]
    site.run(OPEN, takeover=True)
    assert site.works() and FLOATING in str(site.of_felix()) and "fip-dnat" not in site.addressed.tables()
    site.run(OPEN)
    assert "fip-dnat" not in site.addressed.tables()


@pytest.mark.slow
def test_single_entries_keep_each_other_and_adopt_none_of_felix(site):
    site.start_felix()
    before, second = site.of_felix(), {"external": "203.0.113.8", "internal": BILLING}
    options = {"exclusive": False, "remember": False}
    site.run(FIXED, **options)
    site.stop_felix()
    site.run(second, **options)
    assert site.works() and second["external"] in site.addressed.tables() and OF_FELIX not in site.addressed.tables()
    site.run(second, state="absent", **options)
    assert site.works() and second["external"] not in site.addressed.tables()
    assert site.of_felix() == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("old", [OPEN, FIXED, None], ids=["named", "fixed", "none"])
def test_a_rollback_restores_the_mappings_completely(site, old):
    site.start_felix()
    before = site.of_felix()
    if old:
        site.run(old)
    site.agent.armed()
    site.agent.kill_timer()
    site.run({"external": FLOATING, "internal": BILLING}, guard="run-1", refuse=[])
    if old is OPEN:
        site.addressed.end_pod("mail/smtp-0")
        site.addressed.start_pod("mail/smtp-0", "10.244.1.26")
    site.roll_back()
    assert site.works() if old else site.addressed.tables() == ""
    assert site.of_felix() == before and site.agent.ok("heal") == ""


@pytest.mark.slow
def test_the_rollback_of_a_takeover_leaves_no_rule_in_the_chains(site):
    site.start_felix()
    before = site.of_felix()
    site.run(OPEN)
    site.stop_felix()
    site.agent.armed()
    site.agent.kill_timer()
    site.run(OPEN, guard="run-1", takeover=True, refuse=[])
    site.roll_back()
    assert site.works() and site.of_felix() == before


@pytest.mark.slow
def test_the_audit_tells_our_floating_ips_from_those_of_felix(site):
    site.start_felix()
    site.run(FIXED)
    assert site.findings(mappings=[FIXED]) == {}
    assert list(site.findings(mappings=[FIXED], without="FelixConfiguration")) == ["felix-floating-ips-not-compared"]
    assert list(site.findings()) == ["own-rules-not-compared"]
    assert site.findings(stored=True) == {}
    assert list(site.findings(stored=True, without="FelixConfiguration")) == ["felix-floating-ips-not-compared"]
    site.node.exec("nft", "flush chain ip nodenet fip-dnat")
    fixes = str(site.findings(mappings=[FIXED]))
    assert "the role node" in fixes and "Restart" not in fixes
    site.run(FIXED)
    site.node.iptables("-t", "nat", "-F", "cali-fip-dnat")
    assert "Restart calico-node" in str(site.findings(mappings=[FIXED]))


@pytest.mark.slow
@pytest.mark.parametrize(("module", "options", "setting"), [
    (calico_masq, {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}, "natOutgoing in an IPPool"),
    (service_loop_block, {"cidrs": ["10.96.0.0/12"]}, "serviceClusterIPs"),
    (floating_ip, {"objects": [running_pod("shop/web", "node1", MAIL)]}, "annotation"),
    (floating_ip, {"mappings": [{"external": OWN, "internal": MAIL}], "dataplane": "bpf"}, "except with eBPF")])
def test_a_refusal_names_the_setting_of_calico(nft_node, tmp_path, module, options, setting):
    with running("calico-node", nft_node, tmp_path):
        message = nft_node.module(module=module, node_name="node1", **options)["msg"]
    assert setting in message and "Stop" not in message


@pytest.mark.slow
def test_a_review_fails_if_felix_makes_the_write_refuse(nft_node, tmp_path):
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_kube_nat=False, node_prerequisites=False,
                        persistence_units="never",
                        calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}])
    with running("calico-node", nft_node, tmp_path):
        assert "natOutgoing in an IPPool" in fleet.playbook("plan").failed("node1").flat
