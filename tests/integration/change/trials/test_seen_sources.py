# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``NAMESPACE/*`` and ``seen_as`` in the review, the trials and the audit, with real connections."""

from __future__ import annotations

import socket
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import trials
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    ExpectationRequest,
    RequestedEntry,
    as_json,
    from_json,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials import rounds
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import TrialSet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import (
    summarise_trials,
    why_not_confirmed,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.exported_pods import named_clients
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from support.networks.driven_site import DrivenSite
from support.networks.path_network import FAR, INTERNAL, POD
from support.networks.tried_site import NODE_PORT, pods, routed_pod, target
from support.samples.builders import running_pod

#: Further addresses of node1.
OWN, OTHER = ({version: INTERNAL[version].format(number) for version in (4, 6)} for number in (8, 9))
SECOND = "10.244.1.60"


class SiteWithPods(DrivenSite):
    pods = (*(running_pod(f"shop/pod{number}", f"node{number}", *pods(number)) for number in (1, 2)),
            running_pod("other/pod3", "node3", *pods(3)))

    def objects(self):
        return [*super().objects(), *self.pods]


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(rounds, "_LASTING", 0)
    monkeypatch.setattr(rounds, "_ROUND_INTERVAL", 0)
    monkeypatch.setattr(rounds, "_TIMEOUT", 0.3)
    with ExitStack() as stack:
        created = SiteWithPods(stack, tmp_path)
        for address in (*OWN.values(), *OTHER.values()):
            created.hosts["node1"].ip("addr", "add", address, "dev", "eth0",
                                      *(["nodad", "preferred_lft", "0"] if ":" in address else []))
        yield created


def translate(site, address, version=4):
    """Let another program give the connections to the server a source; none for None."""
    family = "ip" if version == 4 else "ip6"
    rule = f"{family} daddr {FAR[version]} snat to {address}" if address else ""
    site.hosts["node1"].exec("nft", "-f", "-", text=f"""add table {family} other; delete table {family} other
        table {family} other {{ chain out {{ type nat hook postrouting priority 50; {rule}
        }}
        }}""")


def run_phase(site, order, phase, **arguments):
    result = site.hosts["node1"].run_module(trials, {"order": as_json(order), "phase": phase, **arguments})
    assert not result.get("failed"), result
    return from_json(result["order"])


def before(site, entry, **order):
    """``order``: the fields that list the entry."""
    expectation, export = read_expectation("entry", entry), Export(site.objects())
    fields = export.placed_pods.needed_by([expectation], ["node1"], named_clients([expectation], export.pods))
    request = ExpectationRequest([RequestedEntry(expectation)], ["node1"], **fields)
    path = site.fleet.write("next.json", {"kind": "List", "items": site.objects()})
    options = {"cluster": str(path), "remote_src": True, "state_dir": str(site.fleet.state_dir("node1"))}
    return run_phase(site, TrialSet(60, **{name: [expectation.text] for name in order}), "before",
                     expectations=request.as_argument("kube_nat_chains", options))


def after(site, order):
    senders = [SenderTrials(SenderKind.WRITER, "node1", run_phase(site, order, "after"), ["before", "after"])]
    return why_not_confirmed(senders), " ".join(summarise_trials(senders))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("version", "port"), [(4, "5432"), (6, "54/udp")])
def test_a_write_after_which_the_source_is_wrong_is_not_confirmed(site, version, port):
    site.servers.start(site.hosts["router"], FAR[version], 54, socket.SOCK_DGRAM)
    own, other = OWN[version], OTHER[version]
    entry = {"from": "shop/*", "to": target(FAR[version], port), "seen_as": own}
    translate(site, own, version)
    was_right = before(site, entry)
    assert [trial.source for trial in was_right.trials] == [POD[version].format(1)]
    problem, summary = after(site, was_right)
    assert not problem and "1 works" in summary and "only traced" not in summary
    translate(site, None, version)
    assert f"was seen with its own address instead of {own} after the write" in after(site, was_right)[0]
    assert after(site, before(site, entry, with_new_source=True))[0]
    was_wrong, kept = before(site, entry), before(site, {**entry, "seen_as": "keep"})
    problem, summary = after(site, was_wrong)
    assert not problem and "warning" in summary and "1 failing before and after" in summary
    translate(site, other, version)
    assert f"{other} instead of {own}" in after(site, was_wrong)[0]
    assert f"{other} instead of its own address" in after(site, kept)[0]


@pytest.mark.slow
def test_a_server_that_drops_each_other_source_excuses_no_wrong_one(site):
    site.hosts["router"].iptables("-I", "INPUT", "-p", "tcp", "!", "-s", OWN[4], "-j", "DROP")
    order = before(site, {"from": "shop/*", "to": target(FAR[4], 5432), "seen_as": OWN[4]}, with_new_source=True)
    translate(site, OTHER[4])
    assert f"{OTHER[4]} instead of {OWN[4]}" in after(site, order)[0]
    translate(site, OWN[4])
    assert not after(site, order)[0]


@pytest.mark.slow
def test_no_source_is_judged_that_the_node_does_not_decide(site):
    problem, summary = after(site, before(site, {"from": "shop/*", "to": f"node2:{NODE_PORT}",
                                                 "seen_as": INTERNAL[4].format(2)}, with_new_source=True))
    assert not problem and "1 works" in summary and "only traced" in summary
    # One endpoint is the client itself.
    problem, summary = after(site, before(site, {"from": "shop/*", "to": "shop/web", "frontend": "cluster_ip",
                                                 "seen_as": "keep"}, with_new_source=True))
    assert not problem and "1 works" in summary


def set_egress(site, *entries, seen_as=OWN[4]):
    """Give node1 entries, each as its source and its address."""
    site.set([{"from": "shop/*", "to": target(FAR[4], 5432), "seen_as": seen_as, "via": "node1", "name": "own"}],
             node_egress=[{"from": source, "to": [FAR[4]], "address": address} for source, address in entries])


@pytest.mark.slow
def test_the_trial_of_an_egress_entry_starts_in_its_pod_and_overrules_the_trace(site):
    with routed_pod(site.hosts["node1"], SECOND):
        site.pods = [*site.pods, running_pod("shop/second", "node1", SECOND)]
        # The second pod would be the first choice, and keeps its source. No trace can evaluate the rule for the other.
        site.hosts["node1"].exec("nft", "-f", "-", text=f"""table ip other {{ chain out {{
            type nat hook postrouting priority 50; ip saddr {SECOND} ip daddr {FAR[4]} snat to {OWN[4]}
            ip daddr {FAR[4]} meta length < 1000 snat to {OTHER[4]}
            }}
            }}""")
        set_egress(site, ("shop/*", OWN[4]))
        site.run("role", "--limit=node1").failed("rolled back node1", "shop/pod1 on node1",
                                                 f"was seen with {OTHER[4]} instead of {OWN[4]} after the write")
    assert "nodenet" not in site.hosts["node1"].exec("nft", "list", "tables")


@pytest.mark.slow
def test_the_review_and_the_audit_compare_the_source(site):
    with routed_pod(site.hosts["node1"], SECOND):
        site.pods = [*site.pods, running_pod("shop/second", "node1", SECOND)]
        set_egress(site, ("shop/*", OWN[4]))
        assert "1 expectation: 1 works" in site.run("role", "--limit=node1").ok().flat
        set_egress(site, ("shop/second", "keep"), ("shop/*", OWN[4]))
        site.run("role", "--check", "--limit=node1").failed(
            "BREAK", f"from {SECOND}: the server sees the client's address: not masqueraded: the egress entry for "
            "shop/second keeps")
        set_egress(site, ("shop/*", OTHER[4]), seen_as="keep")
        site.run("role", "--check", "--limit=node1").failed(
            "BREAK", f"the server sees {OTHER[4]}: masqueraded by the egress entry for shop/")
    # The export still has the pod that has ended. Its end is no change, so the write needs an edit.
    set_egress(site, ("shop/pod1", OWN[4]), ("shop/*", OWN[4]))
    assert "1 expectation: 1 works" in site.run("role", "--limit=node1").ok().flat
    site.run("verify", "--limit=node1", nodenet_connect=True).ok()
    translate(site, OTHER[4])
    site.run("verify", "--limit=node1", nodenet_connect=True).failed("Broken: node1")
    texts = str(site.fleet.read("reports/verify.json")["findings"])
    assert f"the server sees {OTHER[4]}" in texts and f"was seen with {OTHER[4]} instead of {OWN[4]}" in texts


@pytest.mark.slow
def test_a_pod_that_leaves_with_its_floating_ip_gets_its_replies(site):
    """The node never has that address."""
    address = INTERNAL[4].format(25)
    site.set([{"from": "shop/pod1", "to": target(FAR[4], 5432), "seen_as": address}], node_calico_nat=True,
             calico_nat_masq=False, calico_nat_service_loop_block=False,
             calico_nat_floating_ip_mappings=[{"external": address, "endpoint": "shop/pod1", "announce": True,
                                               "outgoing": True}])
    assert "1 expectation: 1 met" in site.run("role", "--check", "--limit=node1").ok().flat
    assert "1 expectation: 1 works" in site.run("role", "--limit=node1").ok().flat
