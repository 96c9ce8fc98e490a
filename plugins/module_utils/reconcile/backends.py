# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the iptables backend that an audit compares, on a node that has chains of Kubernetes or Calico in both.

A run that writes refuses such a node. But they are common: after an upgrade of the distribution, or if the kubelet,
kube-proxy and Felix have not made the same choice.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.backend import KUBELET_HINTS, backends_in_use
from ..netfilter.rules.save_format import Dump
from ..node_state.state import NodeState
from .context import RunContext
from .states import RunOptions

#: The beginnings of chain names that show where kube-proxy has written.
PROXY_CHAINS = ("KUBE-SERVICES",)


def audit_context(options: RunOptions, tables: Sequence[str], node: NodeState,
                  chains: Sequence[str]) -> RunContext:
    """Return the context in which the rules of one program are compared. ``chains``: see ``PROXY_CHAINS``."""
    for family, dumps in shared_families(node, options):
        default = node.tools(family).default
        backend = options.backend if options.backend in dumps else max(dumps, key=lambda name: (
            dumps[name].has_chain(chains), dumps[name].has_chain(KUBELET_HINTS), name == default))
        return RunContext(replace(options, backend=backend), tables, node, allow_both=True)
    return RunContext(options, tables, node)


def shared_families(node: NodeState, options: RunOptions) -> Iterator[tuple[str, dict[str, Dump]]]:
    """Yield the families in which both backends are in use, IPv4 first, with their rules."""
    for family in sorted(options.families or node.families()):
        # The comparison reports the error if it needs these rules.
        with suppress(NetfilterError):
            dumps = node.dumps(family)
            if len(backends_in_use(dumps)) > 1:
                yield family, dumps
