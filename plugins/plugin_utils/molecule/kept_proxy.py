# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a container the rules that kube-proxy has on the real node, if the host has ``node_kube_nat: false``.

Without them no Service works in the container, and nothing shows that a rule of Calico breaks one.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from ...module_utils.commands.arguments import ARGUMENTS
from ...module_utils.commands.run_module import validated_run
from ..common.arguments import given_options
from ..common.variables.settings import KUBE_PROXY
from .export import Export
from .isolation import CONTAINER_FILES
from .nodes import Node

#: The options that repeat kube-proxy's configuration. The others only change what the collection writes.
_OF_PROXY = ("mode", "layout", "detect_local", "masquerade_all", "masquerade_bit", "nodeport_addresses",
             "localhost_nodeports", "feature_gates")


def has_services(export: Export) -> bool:
    """Return whether an export has the objects for such rules."""
    return bool(export.kinds["Service"] and export.kinds["EndpointSlice"])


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


def stand_in_command(options: Mapping[str, Any], cluster: str, action: str) -> list[str]:
    """Return the command that writes the rules. ``options``: see :func:`stand_in_options`.

    ``cluster``: the export in the container. ``action``: see ``files/kube_proxy.py``.
    """
    given = given_options(ARGUMENTS[KUBE_PROXY]["argument_spec"], options)
    _definition, params = validated_run(KUBE_PROXY, given)
    script = (CONTAINER_FILES / "files/kube_proxy.py").read_text(encoding="utf-8")
    return ["python3", "-c", script, action, json.dumps({**params, "cluster": cluster, "remote_src": True})]
