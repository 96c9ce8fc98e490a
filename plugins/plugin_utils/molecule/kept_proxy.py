# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a container the rules that kube-proxy has on the real node, and notices if a playbook flushes them.

Without them no Service works in the container, and nothing shows that a rule of Calico breaks one. Unless a host has
``node_kube_nat: true``, a running kube-proxy keeps its Services. So it gets canaries: rules that do nothing, in the
chains in which kube-proxy has its jumps.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from itertools import product
from typing import Any, NamedTuple

from ...module_utils.kube_proxy.detect.cluster import configured_mode
from ...module_utils.runs.arguments import ARGUMENTS
from ...module_utils.runs.module_run import validated_run
from ..common.arguments import given_options
from ..common.cluster.reduce import reduce_objects
from ..common.variables.settings import KUBE_PROXY
from .export import Export
from .isolation import CONTAINER_FILES
from .nodes import Node
from .settings import Settings

#: The options that repeat kube-proxy's configuration. The others only change what the collection writes.
_OF_PROXY = ("mode", "layout", "detect_local", "masquerade_all", "masquerade_bit", "nodeport_addresses",
             "localhost_nodeports", "feature_gates")
_CHAINS = (("nat", "PREROUTING"), ("nat", "OUTPUT"), ("nat", "POSTROUTING"), ("filter", "FORWARD"))
_CANARY = "molecule-canary"


def has_services(export: Export) -> bool:
    """Return whether an export has the objects for such rules."""
    return bool(export.kinds["Service"] and export.kinds["EndpointSlice"]) and not export.has_services_of_task


def nodes_with_stand_in(export: Export, nodes: Sequence[Node]) -> list[Node]:
    """Return those of the hosts with a container that get such rules."""
    # If no host gets rules from its variables, the scenario would only test its own.
    if not has_services(export) or not any(node.gets_rules for node in nodes):
        return []
    return [node for node in nodes if not node.switch("node_kube_nat", True)]


def stand_in_options(node: Node) -> dict[str, Any]:
    """Return the options of ``kube_nat_chains`` for these rules; None for one that is detected."""
    variables = node.variables
    return {**{option: variables.get(f"kube_nat_{option}") for option in _OF_PROXY}, "node_name": node.name,
            # Calico's modules refuse a node whose other backend has kube-proxy's rules.
            "backend": variables.get("calico_nat_backend") or variables.get("node_backend")}


def stand_in_command(options: Mapping[str, Any], cluster: str) -> list[str]:
    """Return the command that writes the rules. ``options``: see above. ``cluster``: the export in the container."""
    given = given_options(ARGUMENTS[KUBE_PROXY]["argument_spec"], options)
    _definition, params = validated_run(KUBE_PROXY, given)
    script = (CONTAINER_FILES / "files/kube_proxy.py").read_text(encoding="utf-8")
    return ["python3", "-c", script, json.dumps({**params, "cluster": cluster, "remote_src": True})]


class Canaries(NamedTuple):
    """The shell scripts of one node."""

    add: str
    #: Prints a line for each that is missing.
    check: str

    @classmethod
    def of(cls, export: Export, node: Node) -> Canaries:
        """Return those for the mode and the backend of a node."""
        options = stand_in_options(node)
        mode = options["mode"]
        if mode not in ("iptables", "nftables"):
            mode = configured_mode(reduce_objects(export.kinds["ConfigMap"]))
        if mode == "nftables":
            return cls(f"nft add table ip {_CANARY}", f"nft list table ip {_CANARY} >/dev/null || echo its tables")
        suffix, add, check = "-legacy" if options["backend"] == "legacy" else "", [], []
        for tool, (table, chain) in product(("iptables", "ip6tables"), _CHAINS):
            command, rule = f"{tool}{suffix} -w 10 -t {table}", f"{chain} -m comment --comment {_CANARY}"
            add.append(f"{command} -C {rule} || {command} -A {rule}")
            check.append(f"{command} -C {rule} || echo {tool} {table} {chain}")
        return cls("\n".join(add), "\n".join(check))


def canaries_of(export: Export, nodes: Sequence[Node], settings: Settings) -> dict[str, Canaries]:
    """Return those of each Node whose Services kube-proxy may keep. Only a user's playbook can flush them."""
    return {node.name: Canaries.of(export, node) for node in nodes
            if settings.playbook and not node.switch("node_kube_nat", False)}
