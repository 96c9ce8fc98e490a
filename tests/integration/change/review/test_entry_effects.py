# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews and real runs say what Calico's entries do to packets beside the rules of other programs."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import (
    EFFECTS,
    EffectState,
    NodeEffects,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.drivers.role import DrivenFleet
from support.harness.node import node

POOL, ADDRESS = "10.244.0.0/16", "203.0.113.70"
POOLS = [{"cidr": POOL, "masquerade": True}]
MAPPINGS = [{"external": ADDRESS, "internal": "10.244.1.5"}]
FIREWALL = "-t raw -A PREROUTING -d 203.0.113.70 -j DROP"


@pytest.fixture
def host():
    with node() as one, node() as pod:
        one.add_interface("eth0", ["192.0.2.11/24", "192.0.2.21/24"])
        one.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        one.exec("ip", "-batch", "-", text="\n".join([
            "route replace default via 192.0.2.1", f"link add cali5 up type veth peer name eth0 netns {pod.name}",
            "route add 10.244.1.5 dev cali5"]))
        pod.exec("ip", "-batch", "-", text="link set eth0 up\naddr add 10.244.1.5/32 dev eth0")
        yield one


def masquerade(host, chain, *exempt, source=POOL):
    for rule in (f"-N {chain}", f"-A POSTROUTING -s {source} -j {chain}",
                 *(f"-A {chain} -d {network} -j RETURN" for network in exempt), f"-A {chain} -j MASQUERADE"):
        host.iptables("-t", "nat", *rule.split())


def pool_module(host, folder, **options):
    return ForkedModules(host, {"calico_masq": {"families": ["ipv4"], "state_dir": str(folder / "state"),
                                                "remember": True, "pools": POOLS, **options}})


def summary(modules, folder):
    record_plan(modules.plan(), folder, "node1", Gate(["losses"]))
    return read_fleet(folder, ["node1"], {}).entries


@pytest.mark.parametrize("commands", [
    [], ["route del 10.244.1.5", "link add cni0 up type bridge", "link set cali5 master cni0",
         "addr add 10.244.1.1/24 dev cni0"],
    ["route add 172.16.0.0/12 via 192.0.2.2"]], ids=["routed pods", "bridge", "own route to the servers"])
def test_a_new_pool_names_the_destinations_that_an_agent_has_exempted(host, tmp_path, commands):
    for command in commands:
        host.ip(*command.split())
    masquerade(host, "IP-MASQ-AGENT", POOL, "172.16.0.0/12")
    [entry] = summary(pool_module(host, tmp_path), tmp_path)
    assert entry.warning.startswith("172.16.0.0/12 will see the addresses of nodes as the source")


@pytest.mark.parametrize("source", [POOL, "10.244.1.5"])
def test_a_pool_that_does_what_the_cni_does_promises_no_new_source(host, tmp_path, source):
    chain = "FLANNEL-POSTRTG" if source == POOL else "CNI-0123456789abcdef01234567"
    masquerade(host, chain, POOL, source=source)
    pool, note = summary(pool_module(host, tmp_path), tmp_path)
    assert not pool.warnings
    assert note.title.startswith(f"the pool {POOL} changes nothing on node1, because ")


def test_a_nat_address_that_starts_to_work_is_no_drift(host, tmp_path):
    modules = pool_module(host, tmp_path, nat_outgoing_address="192.0.2.21")
    modules.results(check=False)
    [jump] = [line for line in host.iptables("-t", "nat", "-S", "POSTROUTING").splitlines() if "cali-" in line]
    host.iptables("-t", "nat", "-F", "POSTROUTING")
    masquerade(host, "FLANNEL-POSTRTG", POOL)
    host.load("ipv4", f"*nat\n{jump}\nCOMMIT\n")
    [entry] = summary(modules, tmp_path)
    assert (entry.kind, entry.title) == (EntryKind.EFFECTIVE, f"pool {POOL}")
    assert entry.warning.startswith("the outside will see 192.0.2.21 as the source")


def test_one_execution_returns_the_effects_of_a_write_and_of_a_check_without_changes(host, tmp_path):
    host.iptables(*FIREWALL.split())
    options = {"mappings": MAPPINGS, "families": ["ipv4"], "state_dir": str(tmp_path)}
    arguments = {"steps": [{"name": "floating_ip", "module": "floating_ip", "options": options}]}
    real = {**arguments, "effects": {"sysctls": []}}
    assert not host.run_module(steps, real, check=False)["effect_warnings"]
    for writes in (1, 0):
        [warning] = host.run_module(steps, {**real, "writes": writes}, check=False)["effect_warnings"]
        assert ADDRESS in warning
    request = {"compares_all": True, "expectations": None, "is_pinned": False, "is_reviewed": True,
               "effects": {"sysctls": []}}
    outlook = host.run_module(steps, {**arguments, "outlook": request}, check=True)["outlook"]
    assert [(effect.entry, effect.state) for effect in NodeEffects.from_text(outlook[EFFECTS]).entries] == [
        (ADDRESS, EffectState.WITHOUT_EFFECT)]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_each_run_warns_once_and_is_not_refused(host, tmp_path, way):
    host.iptables(*FIREWALL.split())
    fleet = DrivenFleet(tmp_path, {"node1": host}, node_name="node1", persistence_units="never",
                        node_prerequisites=False,
                        node_kube_nat=False, node_calico_nat=True, node_families=["ipv4"], calico_nat_masq_pools=POOLS,
                        calico_nat_floating_ip_mappings=MAPPINGS, calico_nat_service_loop_block_cidrs=[])

    def write(**variables):
        return fleet.role("node", **variables) if way == "role" else fleet.run("metal.nodenet.apply", **variables)

    in_summary = f"! floating IP {ADDRESS}: without effect node1"
    warning = f"node1: floating IP {ADDRESS} is without effect"
    # Only a run with changes has a summary.
    for run, counts in ((write(), (1, 0)), (write(node_refuse=["losses"]), (0, 1))):
        run.ok()
        assert (run.flat.count(in_summary), run.flat.count(warning)) == counts, run.text
    review = fleet.role("node", "--check") if way == "role" else fleet.run("metal.nodenet.plan")
    review.ok()
    assert review.flat.count(in_summary) == 1, review.text
