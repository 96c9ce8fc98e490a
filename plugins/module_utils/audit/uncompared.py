# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the rules in the collection's own table that an audit does not compare. They still decide about packets."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from ..felix.options import FloatingIPOptions
from ..finding import WARNING, Code, Finding
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import FELIX_PROGRAMS
from ..netfilter.nftables.own_table import FLOATING_IP_MODULE, OWN_LISTS, TABLE, part_of
from ..node_state.state import NodeState
from .comparison import Comparison

OWN_RULES_NOT_COMPARED = Code(
    "own-rules-not-compared", WARNING, "the node has rules in the table `nodenet` that the variables do not describe",
    "Set the variable that the message names. With an empty list of entries, the next write removes these rules",
    whole_node=True)
_VARIABLES = {FLOATING_IP_MODULE: "calico_nat_floating_ip_mappings", **OWN_LISTS}


def uncompared_parts(node: NodeState, comparisons: Sequence[Comparison]) -> Iterator[Finding]:
    """Yield a warning for each module that has a part of the table, and no comparison."""
    compared = {comparison.module.name for comparison in comparisons if not _is_only_of_felix(comparison, node)}
    # The diagnosis reports a table that cannot be read.
    with suppress(NetfilterError):
        for module, variables in _VARIABLES.items() if TABLE in node.table_names() else ():
            if module not in compared and any(part_of(node.own_table(family), module)
                                              for family in node.families(include_disabled=True)):
                yield OWN_RULES_NOT_COMPARED.finding(
                    f"the node has rules of {module}, which are not compared without {variables}")


def _is_only_of_felix(comparison: Comparison, node: NodeState) -> bool:
    options = comparison.params
    return isinstance(options, FloatingIPOptions) and options.mappings is None and bool(node.programs(FELIX_PROGRAMS))
