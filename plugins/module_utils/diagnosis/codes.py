# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The codes that are not yet defined beside their checks."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.metal.nodenet.plugins.module_utils.finding import (
    BROKEN,
    DRIFT,
    ERROR,
    INFO,
    NOTE,
    UNKNOWN,
    WARNING,
    Code,
    Finding,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import REVERSE_PATH
from ansible_collections.metal.nodenet.plugins.module_utils.trace.show.causes import FIXES, ROUTING_RULE_FIX

_REWRITE = "Restart the program that manages these rules, or run metal.nodenet.apply where the collection does"
_DELETE_FLOWS = "Delete the flows: conntrack -D -p udp --orig-dst ADDRESS"
#: Severity and fix by code. Codes are public: never rename or remove one. docs/findings.md explains each.
CODES = {
    "error": (ERROR, "Remove the cause that the message names, and run the audit again"),
    "unreachable": (ERROR, "Check the address of the node, SSH and the user"),
    "no-result": (ERROR, "Audit this node. If it belongs to a slice, check why that job has no result"),
    "unknown-node": (ERROR, "Set node_name to the name of this node in the cluster"),
    "flushed": (DRIFT, _REWRITE),
    "other-mode": (DRIFT, "Set kube_nat_mode to the mode of the node, or run metal.nodenet.apply to switch"),
    "other-version": (DRIFT, "Remove kube_nat_layout, so that the version is detected"),
    "other-option": (DRIFT, "Correct kube-proxy's option or the variable. Beside kube-proxy, none is needed"),
    "other-node-name": (DRIFT, "Start kube-proxy with the name of the Node object as --hostname-override"),
    "stale": (DRIFT, "Check that kube-proxy or the service nodenet-follow runs and reaches the API server"),
    "stale-flows": (DRIFT, "Run metal.nodenet.apply, which deletes the flows"),
    "missing": (DRIFT, _REWRITE),
    "changed": (DRIFT, _REWRITE),
    "left-over": (DRIFT, _REWRITE),
    "old-rules": (DRIFT, "Delete the old rules, or reboot the node"),
    "not-delivered": (DRIFT, _REWRITE),
    "not-masqueraded": (DRIFT, _REWRITE),
    "not-compared": (UNKNOWN, "Do what the message says, or leave the node out with nodenet_hosts"),
    "other-proxy": (UNKNOWN, "Check services with the tools of that proxy"),
    "no-traffic-effect": (INFO, "Repair the rules when it is convenient"),
    "traffic-unknown": (INFO, "Repair the rules as if connections failed, or check single ones with explain"),
    "not-judged": (INFO, "Allow the verb watch for the resources that the audit lists"),
    "calico-not-planned": (INFO, "Set node_calico_nat"),
    "calico-not-found": (WARNING, "Start Felix, or set node_calico_nat"),
    "changes-unknown": (WARNING, "Check the connection to the API server, and run the audit again"),
    "proxy-silent": (WARNING, "Check whether kube-proxy hangs"),
    "rule-in-front": (WARNING, "Move the rule below the jumps, unless it is meant for services"),
    "warning": (WARNING, "Check the object, option or rule that the message names"),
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
    "not-recorded": (NOTE, "If healthy nodes differ, report it with the archive of metal.nodenet.collect"),
    "not-diagnosed": (NOTE, "Provide what the message names, or test the services with connections"),
}
#: Several modules report these in the same words.
_ALL_MODULES = ("calico-not-planned", "calico-not-found", "changes-unknown", "old-backend")


def finding(code: str, module: str, evidence: str, subject: Sequence[str] = (), total: int = 0) -> Finding:
    """Return a finding with the severity and the fix of its code."""
    severity, fix = CODES[code]
    return Code(code, severity, "", fix, code in _ALL_MODULES).finding(str(evidence), subject, total, module)
