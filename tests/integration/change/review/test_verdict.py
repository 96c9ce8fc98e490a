# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The gate fails closed: less input, more harmless changes, a failed step or smaller batches never let a refusal pass.

``NODENET_VERDICT_ROUNDS=500`` runs that many rounds of plans and of previews. Check mode changes nothing, so each input
is planned only once.
"""

from __future__ import annotations

import json
import os
import random
import shlex
from collections import Counter
from contextlib import ExitStack
from functools import cache
from itertools import count
from typing import NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.commands import plan_commands
from ansible_collections.metal.nodenet.plugins.module_utils.harms.accepted_names import (
    AcceptedNames,
    accept_option,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Risk
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import ShownLosses
from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, kube_nat_chains
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.floating_ips import places_by_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.outcome import plan_failure_message
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.saved_pods import (
    note_cluster_file,
    save_cluster_pods,
)
from fuzz.budget import sample_size
from support.drivers.planning import changes_of
from support.drivers.previews import previewed
from support.drivers.proposals import BASE, manifest, running_pod
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

ROUNDS = int(os.environ.get("NODENET_VERDICT_ROUNDS", sample_size(0, 30)))
SAMPLES = [(1, 4), *([(2, ROUNDS)] if ROUNDS else ())]
FLOATING = "198.51.100.10"
HOSTS = ("node1", "node2")
#: A result lists 100 changes, and compares 200 destinations unless it is for a gate.
ABOVE_LISTED, ABOVE_COMPARED = 105, 205
MODULES = {"kube_nat_chains": kube_nat_chains, "floating_ip": floating_ip}


class Edits(NamedTuple):
    """A window. With the defaults, nothing changes."""

    #: The pod of the floating IP on each host.
    pods: tuple[str, str] = ("10.244.1.10", "")
    #: How many Services lose their endpoint, and how many get another one.
    emptied: int = 0
    moved: int = 0


def services(emptied, moved, total):
    """Return Services and slices. The last ones lose their endpoint."""
    for number in range(total):
        addresses = [] if number >= total - emptied else ["10.244.2.21" if number < moved else "10.244.2.20"]
        yield service(f"web{number}", clusterIP=f"10.96.0.{number + 1}")
        yield endpoint_slice(*addresses, name=f"web{number}", service_name=f"web{number}")


class Nodes:
    """Two nodes with the routes of Calico. Each has one pod."""

    def __init__(self, stack):
        self._hosts = {}
        self._planned = cache(self._plan)
        for own, other in ((1, 2), (2, 1)):
            host = self._hosts[f"node{own}"] = stack.enter_context(node())
            host.add_interface("eth0", [f"192.0.2.1{own}/24"])
            host.add_interface("cali1", [])
            host.ip("route", "add", f"10.244.{own}.10", "dev", "cali1")
            host.ip("route", "add", "blackhole", f"10.244.{own}.0/24")
            host.ip("route", "add", f"10.244.{other}.0/24", "via", f"192.0.2.1{other}")
            for name, options in self._options(f"node{own}", Edits().pods[own - 1], 0, 0).items():
                assert not host.run_module(MODULES[name], options, False).get("failed")

    def plans(self, edits, compares_all=True, hosts=HOSTS):
        return {host: self._planned(host, pod, edits.emptied, edits.moved, compares_all)
                for host, pod in zip(HOSTS, edits.pods, strict=True) if host in hosts}

    def fleet(self, plans, accepted=(), errors=None, shown=None):
        return judge_fleet(HostChanges(host, error=errors[host]) if host in (errors or {})
                           else changes_of(plan, host, Gate(["losses"], accepted), (shown or {}).get(host))
                           for host, plan in plans.items())

    def _options(self, host, pod, emptied, moved):
        usual = {"families": ["ipv4"], "backend": "nft", "state_dir": "/nonexistent/plan"}
        objects = list(services(emptied, moved, ABOVE_COMPARED + 1))
        return {"kube_nat_chains": {**usual, "node_name": host, "services": objects[::2],
                                    "endpoint_slices": objects[1::2]},
                "floating_ip": {**usual, "mappings": [{"external": FLOATING, "internal": pod}] if pod else []}}

    def _plan(self, host, pod, emptied, moved, compares_all):
        options = self._options(host, pod, emptied, moved)
        changes = {"kube_nat_chains": emptied or moved, "floating_ip": pod != Edits().pods[HOSTS.index(host)]}
        runs = [{"module": name, "options": options[name]} for name in options if changes[name]]
        outlook = self._hosts[host].run_module(plan_commands, {"runs": runs, "compares_all": compares_all}, True)
        assert not outlook.get("failed"), outlook["msg"]
        # With a joint effect, a verdict does not read those of the modules.
        results = {name: self._hosts[host].run_module(MODULES[name], options[name], True)
                   if changes[name] and not outlook["traffic"] else
                   {"changed": bool(changes[name]), "plan_sha256": "1" if changes[name] else ""} for name in options}
        return NodePlan(results, outlook)


@pytest.fixture(scope="module")
def nodes():
    with ExitStack() as stack:
        yield Nodes(stack)


def impaired(plan, chance):
    """Return a plan of which a step has failed, or that has less to say."""
    traffic = {key: value for key, value in (plan.outlook["traffic"] or {}).items() if key != "unlisted"}
    return plan._replace(outlook=chance.choice([
        {"failed": True, "msg": "timed out"}, None,
        {**plan.outlook, "routes": [], "has_all_routes": False, "pods": {}},
        {**plan.outlook, "traffic": {**traffic, "changes": traffic["changes"][:1], "complete": False}}]))


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("seed", "rounds"), SAMPLES)
@pytest.mark.seeded
def test_the_gate_of_a_plan_fails_closed(nodes, seed, rounds):
    chance, seen = random.Random(seed), Counter()
    for _round in range(rounds):
        edits = Edits((chance.choice(["", "", "", "10.244.1.10", "10.244.1.111"]),
                       chance.choice(["", "10.244.2.10", "10.244.2.10", "10.244.1.10", "10.244.2.111"])),
                      chance.choice([0, 0, 0, 1]))
        accepted = chance.choice([[], [], [FLOATING], ["default/*"]])
        plans = nodes.plans(edits)
        verdict = nodes.fleet(plans, accepted).verdict
        works = edits.pods[0] == "10.244.1.10" or edits.pods == ("", "10.244.2.10")
        is_refused = (not works and FLOATING not in accepted) or (edits.emptied and "default/*" not in accepted)
        assert bool(verdict.refused) == bool(is_refused), (edits, accepted)
        seen[bool(is_refused)] += 1
        moved = chance.choice([7, ABOVE_LISTED, *([ABOVE_COMPARED] if rounds > 10 else [])])
        busy = nodes.fleet(nodes.plans(edits._replace(moved=moved)), accepted).verdict
        assert {harm.subject for harm in busy.refused} == {harm.subject for harm in verdict.refused}, (edits, moved)
        if not is_refused:
            # The check before each batch knows the moves.
            assert not any(judge({host: changes_of(plan, host, Gate(["losses"], accepted)).evidence()},
                                 taken_over=verdict.taken_over).refused for host, plan in plans.items()), edits
            continue
        host = chance.choice(HOSTS)
        assert any(nodes.fleet({name: plan}, accepted).verdict.refused for name, plan in plans.items()), edits
        assert nodes.fleet({**plans, host: impaired(plans[host], chance)}, accepted).verdict.refused, (edits, host)
        with_failure = nodes.fleet(plans, accepted, {host: "unreachable"})
        assert plan_failure_message(with_failure, ()) and with_failure.verdict.risk != Risk.NO_LOSS
        assert not with_failure.verdict.taken_over
    assert seen[True] and seen[False], seen


@pytest.mark.slow
def test_a_comparison_that_is_cut_short_cannot_be_accepted(nodes):
    fleet = nodes.fleet(nodes.plans(Edits(moved=ABOVE_COMPARED), compares_all=False, hosts=["node1"]), ["*"])
    assert fleet.verdict.risk == Risk.UNKNOWN
    assert plan_failure_message(fleet, ()) == (
        "Unknown effects are refused, because they can hide a loss: not all connections were compared (more than 200 "
        "destinations are affected) on node1")


@pytest.mark.slow
def test_more_harmless_changes_than_a_result_compares_hide_no_loss(nodes, preview):
    verdict = nodes.fleet(nodes.plans(Edits(emptied=1, moved=ABOVE_COMPARED), hosts=["node1"])).verdict
    assert {harm.subject for harm in verdict.refused} == {f"default/web{ABOVE_COMPARED}"}
    assert preview(EMPTIED_SLICE, ("losses",), moved=ABOVE_COMPARED)


@pytest.mark.slow
def test_each_of_many_losses_has_its_name(nodes):
    plans = nodes.plans(Edits(emptied=ABOVE_LISTED), hosts=["node1"])
    names = nodes.fleet(plans).verdict.accept_option().removeprefix("-e nodenet_accept=").split(",")
    assert len(names) == ABOVE_LISTED
    assert not nodes.fleet(plans, names).verdict.refused
    fleet = nodes.fleet(plans, [*names[:-1], "shop/typo"])
    assert [harm.subject for harm in fleet.verdict.refused] == [names[-1].partition("@")[0]]
    assert sorted(entry.label for entry in fleet.entries) == ["Loss", "Loss (accepted)"]
    assert [text.partition(",")[0] for text in fleet.warnings] == ["'shop/typo' is accepted"]


@pytest.mark.slow
def test_a_pinned_plan_limits_what_a_name_accepts(nodes):
    def judged(planned, applied):
        keys = nodes.fleet(nodes.plans(planned)).losses
        return nodes.fleet(nodes.plans(applied), [FLOATING],
                           shown={host: ShownLosses(keys.get(host, ())) for host in HOSTS})

    remote, typo = Edits(("10.244.2.10", "")), Edits(("10.244.1.111", ""))
    assert not judged(remote, remote).verdict.refused and not judged(typo, typo).verdict.refused
    # With a remote pod, only clients outside fail.
    assert plan_failure_message(judged(remote, typo), ()).endswith("so only a new plan can accept them")


@pytest.mark.parametrize(("kept", "place"), [("all", "absent"), ("snapshot", "unknown"), ("namespace", "unknown")])
def test_the_pods_tell_what_the_routes_do_not(tmp_path, kept, place):
    save_cluster_pods(str(tmp_path / kept), ClusterPods.of(exported(kept)))
    note_cluster_file(kept, str(tmp_path / kept))
    places = places_by_objects({"10.244.1.111": "unknown", "10.244.1.5": "here"}, "node1", [{"cluster_sha256": kept}])
    assert places == {"10.244.1.111": place, "10.244.1.5": "here"}


def test_names_and_patterns():
    names = AcceptedNames(["HelmRelease/*", "2001:DB8:0::10", "shop/[ab]", "shop/web?*"])
    assert [name for name in ("HelmRelease/shop/web", "2001:db8::10", "shop/a", "shop/[ab]", "shop/web1")
            if names.covering([name])] == ["HelmRelease/shop/web", "2001:db8::10", "shop/[ab]"]
    assert json.loads(shlex.split(accept_option(["it's {{ x }}"]))[1]) == {"nodenet_accept": ["it's * x *"]}


def pool(name, cidr, **spec):
    return manifest("IPPool", name, "projectcalico.org/v3", spec={"cidr": cidr, "vxlanMode": "Always", **spec})


def deployment(app):
    template = {"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "shop", "image": "shop"}]}}
    return manifest("Deployment", "shop", "apps/v1", spec={"selector": {"matchLabels": {"app": app}},
                                                           "template": template})


def exported(kept, total=1):
    """Return the objects of a cluster with all its Pods, or with less."""
    slices = endpoint_slice("10.244.1.10", "10.244.2.10", name="shop", service_name="shop")
    slices["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"] = "endpointslice-controller.k8s.io"
    items = [*BASE, running_pod("job", "job", "10.250.0.5", namespace="batch"),
             service("job", namespace="batch", clusterIP="10.96.1.2"),
             service("shop", clusterIP="10.96.1.1", selector={"app": "shop"}), slices, *services(0, 0, total),
             pool("pods", "10.244.0.0/16"), pool("jobs", "10.250.0.0/16"), pool("empty", "10.251.0.0/16")]
    if kept == "no pools":
        return [item for item in items if item["kind"] != "IPPool"]
    if kept == "snapshot":
        return with_markers(reduce_objects(items), kinds_read(items))
    namespaces = {"all": ("default", "batch"), "namespace": ("default",), "no pods": ()}[kept]
    return [item for item in items if item["kind"] != "Pod" or item["metadata"]["namespace"] in namespaces]


#: The argument of ``previewed``, the manifest, and the values of ``refuse`` that fail on it with all objects.
MANIFESTS = [
    ("deleted", pool("pods", "10.244.0.0/16"), {"losses"}), ("deleted", pool("jobs", "10.250.0.0/16"), {"losses"}),
    ("deleted", pool("empty", "10.251.0.0/16"), set()), ("deleted", deployment("shop"), {"losses"}),
    ("head", pool("jobs", "10.250.0.0/16", vxlanMode="Never"), {"losses"}),
    ("head", endpoint_slice(name="web0", service_name="web0"), {"losses"}),
    ("head", manifest("HelmRelease", "mail", "helm.toolkit.fluxcd.io/v2", spec={"chart": {}}), {"unknown"}),
    ("head", manifest("Secret", "login"), set())]
EMPTIED_SLICE = 5


@pytest.fixture
def preview(tmp_path):
    folders = (tmp_path / str(number) for number in count())

    @cache
    def failure(edit, refuse, kept="all", moved=0, modules=("kube_nat_chains", "calico_masq"), accept=(),
                failing=()):
        side, document, _refused_by = MANIFESTS[edit]
        manifests = {"head": list(services(0, moved + 1, moved + 1))[3::2], "deleted": []}
        manifests[side].append(document)
        (folder := next(folders)).mkdir()
        try:
            return previewed(folder, exported(kept, moved + 1), **manifests, refuse=refuse, modules=modules,
                             accept=accept, failing=failing)["failure"]
        except ClusterFileError as error:
            return str(error)

    return failure


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("seed", "rounds"), SAMPLES)
@pytest.mark.seeded
def test_the_gate_of_a_preview_fails_closed(preview, seed, rounds):
    chance, refusals = random.Random(seed), 0
    for _round in range(rounds):
        edit, refuse = chance.randrange(len(MANIFESTS)), chance.choice([("losses",), ("losses", "unknown")])
        failure = preview(edit, refuse)
        assert bool(failure) != MANIFESTS[edit][2].isdisjoint(refuse), (edit, refuse, failure)
        if not failure:
            continue
        refusals += 1
        kept = chance.choice(["snapshot", "namespace", "no pods", "no pools"])
        assert preview(edit, refuse, kept), (edit, refuse, kept)
        failing = (chance.choice(["kube_nat_chains", "calico_masq", "outlook"]),)
        assert preview(edit, refuse, failing=failing), (edit, refuse, failing)
        moved = chance.choice([12, 12, *([ABOVE_LISTED, ABOVE_COMPARED] if rounds > 10 else [])])
        assert preview(edit, refuse, moved=moved), (edit, refuse, moved)
        names = failure.partition("-e nodenet_accept=")[2].split(",")
        assert not preview(edit, refuse, accept=tuple(names)), (edit, refuse, failure)
        assert preview(edit, refuse, accept=tuple(names[1:])), (edit, refuse, failure)
    assert refusals
