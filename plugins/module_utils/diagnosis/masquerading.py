# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The codes for the source with which a pod's request leaves the cluster, and the rules that decide on it."""

from __future__ import annotations

from collections.abc import Sequence

from ..finding import BROKEN, NOTE, Code
from ..netfilter.model import IPV4, IPV6
from ..trace.model import rules
from ..trace.model.packets import Branch, Step

MASQUERADE_MISSING = Code(
    "masquerade-missing", BROKEN, "pods leave the cluster with their own address, although their IPPool has "
    "`natOutgoing`, or the other nodes masquerade them",
    "Restart the program that masquerades pods on this node, such as calico-node, flannel or ip-masq-agent")
POD_OUTSIDE_POOLS = Code(
    "pod-outside-pools", BROKEN, "the address of a pod is in no IPPool, so Calico does not masquerade it, and gives "
    "other nodes no route to it",
    "Delete the pod, so that it gets an address of a pool, or add its network as an IPPool")
POD_ADDRESS_KEPT = Code(
    "pod-address-kept", NOTE, "pods leave the cluster with their own address, which is right in a routed network",
    "Give the network routes to the pods, or let the CNI masquerade them")
POD_MASQUERADED = Code("pod-masqueraded", NOTE, "only from `explain`: the rule that masquerades a pod", "Nothing")

#: Networks whose hosts are not reached from the internet.
PRIVATE = {IPV4: ("10.0.0.0/8", "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16"),
           IPV6: ("fc00::/7", "fe80::/10")}
KEPT_TEXT = "pods are not masqueraded when they leave the cluster"


def masquerading_step(branch: Branch) -> Step | None:
    """Return the rule that changes the source of packets."""
    return next((step for step in branch.all_steps() if step.effect == rules.SNAT), None)


def exempting_step(branch: Branch, tables: Sequence[str] = ()) -> Step | None:
    """Return the rule that keeps packets from the rest of a nat chain in POSTROUTING, unless it is kube-proxy's.

    ``tables``: the tables of nftables that should masquerade. A rule in iptables cannot keep packets from them.
    """
    return next((step for step in reversed(branch.all_steps()) if step.position and not step.mismatch
                 and step.effect in (rules.ACCEPT, rules.RETURN)
                 and (step.hook == "nat-POSTROUTING" and step.table in tables if tables else
                      step.hook == "POSTROUTING" and step.table.startswith("nat"))
                 and not step.chain.startswith("KUBE-")), None)
