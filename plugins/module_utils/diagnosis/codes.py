# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The codes that are not yet defined beside their checks."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.metal.nodenet.plugins.module_utils.finding import (
    BROKEN,
    DRIFT,
    NOTE,
    WARNING,
    Code,
    Finding,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import REVERSE_PATH
from ansible_collections.metal.nodenet.plugins.module_utils.trace.show.causes import FIXES, ROUTING_RULE_FIX

_DELETE_FLOWS = "Delete the flows: conntrack -D -p udp --orig-dst ADDRESS"
#: Severity and fix by code. Codes are public: never rename or remove one. docs/findings.md explains each.
CODES = {
    "old-rules": (DRIFT, "Delete the old rules, or reboot the node"),
    **{code: (BROKEN, fix) for code, fix in FIXES.items()},
    "diverted": (BROKEN, "Delete or restrict the rule. A host port can be left over from a deleted pod"),
    "unmasqueraded": (BROKEN, "Let packets with kube-proxy's mark reach its rule that masquerades them"),
    "dead-flows": (BROKEN, _DELETE_FLOWS),
    "old-flows": (WARNING, _DELETE_FLOWS),
    "conntrack-full": (WARNING, "Raise conntrack.maxPerCore of kube-proxy, or find what opens so many connections"),
    "old-mode": (WARNING, "Delete the rules of the other mode, or reboot the node"),
    "old-backend": (WARNING, "Delete these chains with the tools of that backend, or reboot the node"),
    "old-ipvs": (WARNING, "Run metal.nodenet.ipvs_cleanup"),
    "competing-nat": (WARNING, "Delete the nat rules that are out of date"),
    "pod-route": (WARNING, "Check the CNI on both nodes"),
    "routing-rule": (WARNING, ROUTING_RULE_FIX),
    "address-conflict": (WARNING, "Give the interface a network outside of that of the pods"),
    "asymmetric-route": (WARNING, FIXES[REVERSE_PATH]),
    "wrong-cluster-cidr": (WARNING, "Set clusterCIDR of kube-proxy to the network of the pods"),
    "no-node-port-address": (WARNING, "Set nodePortAddresses of kube-proxy to the network of the nodes"),
    "restricted": (NOTE, "Allow this traffic, unless that is intended"),
    "redirected": (NOTE, "Delete the rule, unless it belongs to a proxy or a load balancer"),
    "network-policy": (NOTE, "Use metal.nodenet.explain to check a certain pod"),
    "no-endpoints": (NOTE, "Check the selector of the Service, and whether its pods are ready"),
    "default-route": (NOTE, "Check that the gateway has routes to the pods"),
    "uncertain": (NOTE, "Use metal.nodenet.explain with a real connection"),
    "suspicious-input": (NOTE, "Check the source of the cluster before you plan or apply"),
    "not-diagnosed": (NOTE, "Provide what the message names, or test the services with connections"),
}
#: Several modules report these in the same words.
_ALL_MODULES = ("old-backend",)


def finding(code: str, module: str, evidence: str, subject: Sequence[str] = (), total: int = 0) -> Finding:
    """Return a finding with the severity and the fix of its code."""
    severity, fix = CODES[code]
    return Code(code, severity, "", fix, code in _ALL_MODULES).finding(str(evidence), subject, total, module)
