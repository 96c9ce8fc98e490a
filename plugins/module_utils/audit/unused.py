# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a node uses a module that the audit cannot compare. Only then does that fail the audit."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ..cluster.kinds import kinds_read
from ..felix import names
from ..felix.options import CalicoOptions
from ..felix.parameter import Sign
from ..felix.unread import has_rule
from ..finding import UNKNOWN, Code, text_of
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, earlier_runs_on

UNUSED_NOT_COMPARED = Code(
    "unused-not-compared", UNKNOWN,
    "rules were not compared that the node does not use: it has no kube-proxy, or no entry of this module. By default, "
    "that does not fail an audit", "If the node should have such rules, do what the message says")
#: For each module with entries: the chain that has their rules, and the kind of objects that they come from.
_ENTRIES = {"calico_masq": (names.NAT_OUTGOING, "IPPool"), "floating_ip": (names.FIP_SNAT, "Pod"),
            "service_loop_block": (names.CIDR_BLOCK, "BGPConfiguration")}


def with_unused_marked(module: str, detection: Detection[Any], context: RunContext) -> Detection[Any]:
    """Return the detection with another code for ``not_compared``, if the module has no entries on this node."""
    if not detection.not_compared or module not in _ENTRIES or _may_have_entries(module, detection, context):
        return detection
    return replace(detection, not_compared=UNUSED_NOT_COMPARED.message(text_of(detection.not_compared)))


def _may_have_entries(module: str, detection: Detection[CalicoOptions], context: RunContext) -> bool:
    """Look at the input, at the last-applied configuration, which outlasts a flush, and at the rules."""
    (chain, kind), options = _ENTRIES[module], detection.params
    if detection.objects is None or options.has_inline_data or kind in kinds_read(detection.objects):
        return True
    stored = earlier_runs_on(module, context.node).params
    if any(stored.get(option) for option in options.INPUTS if option != "cluster"):
        return True
    # Without allow_empty, calico_masq takes its pools from an export only if that has some.
    if module == "calico_masq" and stored and stored.get("pools") is None and not stored.get("allow_empty"):
        return True
    return has_rule(options, context, Sign(chain))
