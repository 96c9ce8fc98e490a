# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the mappings of a node are beside Felix: wholly in the table ``nodenet``, and not in Felix's chains.

They move there when a run, or the node agent, finds Felix. They stay there while Felix is stopped, because it is only
restarting, or has not started yet after a boot. Only a task with ``takeover`` moves them into Felix's chains again.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ...cluster.kinds import WORKLOAD_KINDS, kinds_read
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...node_state.state import NodeState
from ...own_table.floating_rules import with_all_ports
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from ...reconcile.states import BESIDE_FELIX
from ..module import BPF_INTERFACE, other_programs_of
from ..options import FloatingIPOptions


def is_beside_felix(options: FloatingIPOptions, node: NodeState, earlier: EarlierRuns) -> bool:
    """Return whether a task or an audit leaves Felix's chains out. Raises ``NetfilterError``."""
    if options.takeover or not _can_leave_chains(options, node):
        return False
    return bool(earlier.params.get(BESIDE_FELIX) or other_programs_of(options, node) or _has_plain_mappings(node))


def has_felix_started(options: FloatingIPOptions, node: NodeState) -> bool:
    """Return whether the node agent must move stored mappings out of Felix's chains."""
    return not options.takeover and _can_leave_chains(options, node) and bool(other_programs_of(options, node))


def _can_leave_chains(options: FloatingIPOptions, node: NodeState) -> bool:
    """The floating IPs of objects are Felix's own, and the packets of the eBPF dataplane do not meet our table."""
    is_list = options.state == "present" and (options.mappings is not None or not options.exclusive)
    return (is_list or options.state == "absent") and not options.bpf and BPF_INTERFACE not in node.interfaces()


def _has_plain_mappings(node: NodeState) -> bool:
    """Return whether the table has a mapping without ``ports``. A task that stores nothing leaves no other sign."""
    return OWN_TABLE in node.table_names() and any(with_all_ports(node.own_table(family)) for family in FAMILIES)


def options_of_felix(task: FloatingIPOptions) -> FloatingIPOptions:
    """Return the options with which an audit detects what Felix does with the cluster's objects."""
    return replace(task, mappings=None, named_pods=None, allow_empty=True)


def is_enabled_in_felix(detection: Detection[FloatingIPOptions], objects: Sequence[Any]) -> bool | None:
    """Return whether Felix writes floating IPs; None if the objects do not show which ones it must have.

    ``detection``: the result for :func:`options_of_felix`.
    """
    kinds, setting = kinds_read(objects), (detection.detected or {}).get("enabled", {})
    if detection.not_compared or (setting.get("source") is Origin.DEFAULT and "FelixConfiguration" not in kinds):
        return None
    if detection.params.enabled and kinds.isdisjoint(WORKLOAD_KINDS):
        return None
    return detection.params.enabled
