# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules of ``egress_nat``, whose sources are pods that come and go.

The module renders the rules. This file decides which addresses each name of pods has for that:

===================================================  =========================================================
an address                                           its rule
===================================================  =========================================================
of a selected pod that the node shows                must exist
that another pod has                                 must not exist
that no pod has                                      may exist, because it translates nothing
===================================================  =========================================================

Saved files do not show which pod has an address. A difference then counts only if the objects give it to another pod.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from ipaddress import ip_network
from typing import Any

from ..cluster.inside import ClusterAddresses
from ..cluster.workloads import WORKLOADS
from ..egress.entries import read_entries
from ..egress.module import MissingAddressError, exported_pods
from ..egress.options import EgressOptions
from ..finding import BROKEN, DRIFT, Code
from ..messages import first_names
from ..netfilter.nftables.egress_rules import KEEP, EgressRule, rule_in, rules_in
from ..netfilter.nftables.own_table import EGRESS, EGRESS_MODULE
from ..netfilter.nftables.spelling import networks_in
from ..netfilter.rules.addresses import family_of
from ..pods.directory import Binding
from ..pods.local import LOCAL_PODS
from ..pods.lookup import directory_of
from ..pods.selection import SelectedPod, pod_selectors
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection
from ..reconcile.result import RunResult
from .moved_pods import POD_MOVED

EGRESS_ADDRESS_LOST = Code(
    "egress-address-lost", BROKEN, "the node has pods of an egress entry, and lacks the entry's address",
    "Give the node that address again if no other node has it, or correct the entry in node_egress")

EGRESS_RULE_MISSING = Code(
    "egress-rule-missing", DRIFT, "the node has pods of an egress entry, and no rule with the entry's address",
    "Review and write again")
#: A rule has the addresses of single pods. A larger network is an edit.
_MOST_ADDRESSES = 4096


def compare_egress(detection: Detection[EgressOptions], context: RunContext,
                   compare: Callable[[Detection[Any]], RunResult]) -> RunResult:
    """Return the result of ``compare`` for the pods that the node has. Raises what that raises."""
    options, node = detection.params, context.node
    if not options.has_desired_state:
        return compare(detection)
    rules = [rule for family in context.families() for rule in rules_in(node.own_table(family))]
    sources = _Sources(options, detection.objects or (), context, rules)
    context.checked_pods = sources.addresses
    try:
        result = compare(detection)
    except MissingAddressError as error:
        if node.has(LOCAL_PODS) or any(rule.is_named(error.source) for rule in rules):
            context.warnings.append(EGRESS_ADDRESS_LOST.finding(
                f"the node lacks the address {error.address} of an egress entry", [error.source], module=EGRESS_MODULE))
            return RunResult()
        return RunResult(not_compared=f"the node lacks the address {error.address}, and the saved files do not show "
                                      f"whether it has pods of {error.source}. metal.nodenet.collect saves that")
    if missing := _without_rule(result):
        context.warnings.append(EGRESS_RULE_MISSING.finding(
            "the node lacks the rules that give its pods these addresses", missing, module=EGRESS_MODULE))
    if not sources.uncompared:
        return result
    if node.has(LOCAL_PODS):
        context.warnings.append(POD_MOVED.finding(
            "pods of egress entries have ended. Not compared", sorted(sources.uncompared)))
        return result
    return result._replace(not_compared=(
        f"the rules and the cluster's objects disagree about the pods at {first_names(sorted(sources.uncompared))}, "
        "and the saved files do not show which pods the node had. metal.nodenet.collect saves that"))


def _without_rule(result: RunResult) -> list[str]:
    """Return the addresses that the node should give to pods, and that none of its rules has."""
    missing = set()
    for before, after in (sides for plan in result.plans for sides in plan.rules_in(EGRESS)):
        present, desired = ({rule.address for rule in map(rule_in, texts) if rule} for texts in (before, after))
        missing |= desired - present
    return sorted(missing - {"", KEEP})


def _sources_with_families(options: EgressOptions, context: RunContext) -> set[tuple[str, str]]:
    """Return the key ``from`` of each entry with each family in which it can have rules."""
    return {(entry.source, family) for entry in read_entries(options.entries or (), [])
            for family in context.families() if family in entry.families}


class _Sources:
    """The addresses of the pods that the entries name. Raises ``NetfilterError`` and ``ValueError``."""

    def __init__(self, options: EgressOptions, objects: Sequence[Any], context: RunContext,
                 rules: Sequence[EgressRule]) -> None:
        node = self._node = context.node
        self._rules, self._inside = rules, ClusterAddresses.of(objects, options.pod_networks, options.inside)
        #: The addresses whose rule, or its absence, is accepted without evidence.
        self.uncompared: set[str] = set()
        #: Those that the rules of each selector must have.
        self.addresses: dict[str, Sequence[str]] = {}
        selectors, exported = pod_selectors(options.entries), exported_pods(options, objects)
        if not selectors:
            return
        local = node.read(LOCAL_PODS)
        self._taken = {address for pod in local or node.read(WORKLOADS).pods for address in pod.addresses}
        self._taken.update(node.addresses())
        self._directory = directory_of(node, Binding.UNSEEN)
        with_rules = _sources_with_families(options, context)
        for selector in selectors:
            addresses, uncompared = self._addresses_of(selector, exported.get(selector, ()))
            self.addresses[selector] = sorted(addresses)
            self.uncompared.update(address for address in uncompared if (selector, family_of(address)) in with_rules)

    def _addresses_of(self, selector: str, exported: Sequence[SelectedPod]) -> tuple[set[str], set[str]]:
        """Return the addresses that the rules of a selector must have, and its part of ``uncompared``."""
        written = self._written(selector)
        if not self._node.has(LOCAL_PODS):
            expected = {address for pod in exported for address in pod.addresses}
            accepted = written - (self._taken - expected)
            return accepted, accepted ^ expected
        present = set(self._directory.addresses_of(selector, exported))
        unused = {address for address in written - present - self._taken if self._inside.has_pod(address)}
        return present | unused, unused

    def _written(self, selector: str) -> set[str]:
        """Return the sources in the rules of a selector."""
        networks = (ip_network(text) for rule in self._rules if rule.is_named(selector)
                    for text in networks_in(rule.sources))
        return {str(address) for network in networks if network.num_addresses <= _MOST_ADDRESSES for address in network}
