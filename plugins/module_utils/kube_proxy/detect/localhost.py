# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether the feature gate ``KubeProxyNFTablesLocalhostNodePorts`` is on.

Without kube-proxy, its rules only reject connections to ports on which nothing listens. So a table gets or loses them
only if the task or a running kube-proxy says so.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ...netfilter.errors import NetfilterError
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ..arguments import ProxyParams
from ..gates import LOCALHOST_GATE, gate_value
from ..nftables.names import LOCALHOST_REJECT_PREFIX, TABLE
from ..options import NFTABLES
from ..versions import PROXY_VERSIONS
from .cluster import configured_gates
from .running import ask_proxy
from .sources import supported_versions


def detect_gate(params: ProxyParams, node: NodeState, objects: Sequence[Any], knows_version: bool) -> bool | None:
    """Return the value for ``params.localhost_gate``, which so far is that of the last-applied configuration.

    ``knows_version``: ``params.layout`` is more than a guess.
    """
    version, running = PROXY_VERSIONS[params.layout], ask_proxy(node)
    default = version.nftables_localhost_gate
    if default is None:
        return False
    for gates in (params.feature_gates or {}, running.gates if running else {}):
        if (value := gate_value(LOCALHOST_GATE, gates, version)) is not None:
            return value
    for name in supported_versions(running.version, []) if running else ():
        return bool(PROXY_VERSIONS[name].nftables_localhost_gate)
    if TABLE in node.table_names():
        return None
    if params.localhost_gate is not None:
        return params.localhost_gate
    configured = gate_value(LOCALHOST_GATE, configured_gates(objects) or {}, version)
    return default and knows_version if configured is None else configured


def is_gate_on(params: ProxyParams, context: RunContext) -> bool:
    """Return the detected value; without one, whether the node's tables have any of these chains or their map."""
    if params.localhost_gate is not None or params.mode != NFTABLES or TABLE not in context.node.table_names():
        return bool(params.localhost_gate)
    # The comparison reports a table that cannot be read.
    with suppress(NetfilterError):
        return any(name.startswith(LOCALHOST_REJECT_PREFIX) for family in context.families()
                   if (table := context.node.table(family, TABLE)) for name in (*table.sets, *table.chains))
    return False
