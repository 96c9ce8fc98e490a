# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads policies, tiers and endpoints from the names and comments of Calico's chains."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...messages import one_line
from ...trace.model.packets import Packets, Step
from ..cause import Cause
from ..drops import UNTRACKED
from ..networks.engine import EGRESS, INGRESS, Denial
from ..view import NodeView
from .calico_pods import calico_name, interface_hash
from .titles import address_in, pod_title

#: Calico's chains for packets from and to a workload or a host endpoint, and those of a policy.
endpoint_chain = re.compile(r"cali-(?P<side>[ft])(?P<kind>[wh])(?P<forwarded>fw)?-(?P<interface>.+)").fullmatch
policy_chain = re.compile(r"cali-p[io]-(.+)").fullmatch
#: In the first rule of a policy's chain. Older versions of Calico write only ``Policy`` as the kind.
_calico_comment = re.compile(r'[" ](\w*Policy) (\S+) (?:in|e)gress').search
_KINDS = {"KubernetesNetworkPolicy": "NetworkPolicy", "NetworkPolicy": "Calico NetworkPolicy",
          "KubernetesClusterNetworkPolicy": "ClusterNetworkPolicy",
          "KubernetesAdminNetworkPolicy": "AdminNetworkPolicy",
          "KubernetesBaselineAdminNetworkPolicy": "BaselineAdminNetworkPolicy"}
#: The beginnings of the names in those versions.
_PREFIXES = {"knp.default.": "NetworkPolicy", "kanp.adminnetworkpolicy.": "AdminNetworkPolicy",
             "kbanp.baselineadminnetworkpolicy.": "BaselineAdminNetworkPolicy"}
_tier_start = re.compile(r"Start of (?:tier ([\w.-]+)|policies)").search
#: Each NetworkPolicy of Kubernetes is in the default tier. It comes after the admin tiers and before the baseline.
_DEFAULT_TIER = "default"
_ADMIN_TIERS = ("kube-admin", "adminnetworkpolicy")
_BASELINE_TIERS = ("kube-baseline", "baselineadminnetworkpolicy")
#: In the chains of a host endpoint with the interfaceName ``*``. Where that is too long, Felix uses its hash.
_ALL_INTERFACES = ("any-interface-at-all", "_Nqh4HyA73udmyanQI")


def read_denial(view: NodeView, steps: Sequence[Step], packets: Packets) -> Denial:
    """Return the details of packets that end in the chain of a policy or an endpoint."""
    last = steps[-1]
    tier, chains = _last_tier(steps)
    is_explicit = bool(policy_chain(calico_name(last.chain)))
    if is_explicit:
        chains = [last.chain]
    titles = tuple(dict.fromkeys(filter(None, (_title(view, last.table, chain) for chain in chains))))
    denial = Denial(titles, is_explicit, where_to_allow=_place_in_tier(tier, titles, is_explicit))
    if tier != _DEFAULT_TIER:
        denial = denial._replace(traits=(f"tier {tier}",))
    endpoint = next(filter(None, (endpoint_chain(calico_name(step.chain)) for step in reversed(steps))), None)
    if endpoint is None:
        return denial
    if endpoint["kind"] == "h":
        return _of_host(view, denial, endpoint, last)
    return _of_pod(view, denial, endpoint, packets)


def read_untracking(view: NodeView, steps: Sequence[Step]) -> Cause | None:
    """Return the cause for packets that a policy with doNotTrack has allowed; None for another NOTRACK rule."""
    if not endpoint_chain(calico_name(steps[-1].chain)):
        return None
    details = read_denial(view, steps, Packets())
    if not details.policies:
        return None
    # The first policy that allows the packets ends the tier.
    policy = details.policies[-1]
    return Cause(UNTRACKED, f"{policy} ({', '.join(details.labels)}) turns connection tracking off", steps[-1],
                 fix=f"Remove doNotTrack from {policy}. Or limit its rules to programs on the node itself, with the "
                     "node's addresses, and allow both directions in it")


def _last_tier(steps: Sequence[Step]) -> tuple[str, list[str]]:
    """Return the name of the tier that has decided, and the chains of the policies that the packets met in it."""
    chains: list[str] = []
    for step in reversed(steps):
        if start := _tier_start(step.rule):
            return start[1] or _DEFAULT_TIER, chains
        if endpoint_chain(calico_name(step.target)):
            break
        if policy_chain(calico_name(step.target)):
            chains.insert(0, step.target)
    return _DEFAULT_TIER, chains


def _place_in_tier(tier: str, policies: Sequence[str], is_explicit: bool) -> str:
    """Return ``Denial.where_to_allow`` for a pod."""
    if tier in _BASELINE_TIERS:
        return ""
    if is_explicit:
        too_late = f"A NetworkPolicy cannot override the tier {tier}" if tier in _ADMIN_TIERS else (
            "A later policy cannot override that rule")
        return f"in {' and '.join(policies)}, before the rule that denies it. {too_late}"
    if tier != _DEFAULT_TIER:
        return f"in a policy of the tier {tier}, or add a Pass rule there. Later tiers do not see these packets"
    return ""


def _of_pod(view: NodeView, denial: Denial, endpoint: re.Match[str], packets: Packets) -> Denial:
    if endpoint["side"] == "t":
        direction, address = INGRESS, address_in(view, packets.destination)
    else:
        direction, address = EGRESS, address_in(view, packets.source)
    interface = endpoint["interface"]
    is_shown = view.rules.routing is not None or any(
        interface.endswith(interface_hash(pod)) for pod in view.workloads.pods if address in pod.addresses)
    return denial._replace(direction=direction, endpoint=pod_title(view, address, interface), is_guess=not is_shown)


def _of_host(view: NodeView, denial: Denial, endpoint: re.Match[str], last: Step) -> Denial:
    interface = "*" if endpoint["interface"] in _ALL_INTERFACES else endpoint["interface"]
    title = f"the host endpoint {interface}"
    names = [item.name for item in view.workloads.host_endpoints if item.spec.get("interfaceName") == interface]
    if names:
        title += f" (HostEndpoint {min(names)})"
    place = "in a GlobalNetworkPolicy that selects the host endpoint"
    if field := _host_field(endpoint, last):
        denial = denial._replace(traits=(*denial.traits, field))
        place += f" and has {field}: true"
    return denial._replace(
        # A host receives the packets that come from its interface.
        direction=INGRESS if endpoint["side"] == "f" else EGRESS, endpoint=title, host_interface=interface,
        where_to_allow=f"{denial.where_to_allow or place}. A NetworkPolicy does not apply to a host endpoint",
        is_guess=view.rules.routing is None and interface != "*")


def _host_field(endpoint: re.Match[str], last: Step) -> str:
    """Return the field of a GlobalNetworkPolicy that has put its rules at this place; empty for an ordinary one."""
    # In nftables, the name of the chain begins with that of the iptables table.
    table = last.table if last.chain.startswith("cali-") else last.chain
    if table.startswith("raw"):
        return "doNotTrack"
    if table.startswith("mangle") and endpoint["side"] == "f":
        return "preDNAT"
    return "applyOnForward" if endpoint["forwarded"] else ""


def _title(view: NodeView, table: str, chain: str) -> str:
    """Return kind and name of the policy of a chain; empty for a staged one, which decides nothing."""
    match = next(filter(None, map(_calico_comment, view.rules.models[table].chains[chain])), None)
    if match is None:
        return f"the policy of chain {chain}"
    kind, name = _KINDS.get(match[1], match[1]), one_line(match[2])
    if kind.startswith("Staged") or "staged:" in name:
        return ""
    if kind != "Policy":
        return f"{kind} {name}"
    namespace, slash, name = name.rpartition("/")
    prefix = next((prefix for prefix in _PREFIXES if name.startswith(prefix)), "default.")
    kind = _PREFIXES.get(prefix) or ("Calico NetworkPolicy" if namespace else "GlobalNetworkPolicy")
    return f"{kind} {namespace}{slash}{name.removeprefix(prefix)}"
