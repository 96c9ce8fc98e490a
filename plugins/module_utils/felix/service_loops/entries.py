# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of ``service_loop_block``: ranges as they were written, by their network."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from ...cluster.input import inline_mistakes, objects_by_kind
from .. import names
from ..entries.kind import Contents, Entries, EntryKind
from ..entries.listing import Listing
from ..ip_pools import read_pools
from ..options import DROP, REJECT, ServiceLoopOptions
from .chains import absent_rules, desired_rules
from .objects import read_bgp_configuration, read_cidrs, refuse_host_bits

#: This reads the rules of both dataplanes.
_blocking = re.compile(r"(?:-d|ip6? daddr) ([0-9a-f.:/]+) (?:-j|counter) (drop|reject)\b", re.IGNORECASE).match


def _read(options: ServiceLoopOptions, objects: Sequence[Any], warnings: list[str]) -> Contents:
    if not options.has_inline_data:
        configurations = objects_by_kind(objects, ("BGPConfiguration",))["BGPConfiguration"]
        cidrs, input_warnings = read_bgp_configuration(configurations, is_optional=True)
    elif options.bgp_configuration is None:
        cidrs, input_warnings = read_cidrs(options.cidrs or ())
    else:
        given = options.bgp_configuration
        configurations = given if isinstance(given, list) else [given]
        cidrs, input_warnings = read_bgp_configuration(configurations)
        warnings += inline_mistakes("bgp_configuration", configurations)
    warnings += input_warnings
    entries: Entries = {}
    for cidr in cidrs:
        entries.setdefault(cidr.network.text, []).append(cidr.text)
    return Contents(entries)


def _parse(listing: Listing) -> Contents:
    rules = [match for match in map(_blocking, listing.lines(names.CIDR_BLOCK)) if match]
    entries: Entries = {}
    for cidr in read_cidrs(rule[1] for rule in rules)[0]:
        # Felix writes a range twice if it is in two lists.
        entries.setdefault(cidr.network.text, []).append(cidr.network.text)
    if not rules:
        return Contents(entries)
    return Contents(entries, {"action": REJECT if rules[0][2].lower() == REJECT else DROP})


def _beside(options: ServiceLoopOptions, objects: Sequence[Any], _entries: Entries) -> dict[str, Any]:
    """Return the pools of the task and of its cluster file, which blocked ranges should not overlap."""
    pools = read_pools(objects_by_kind(objects, ("IPPool",))["IPPool"])[0]
    return {"pools": [*options.pools, *(pool.network.text for pool in pools if not pool.lb_only)]}


SERVICE_LOOP_ENTRIES: EntryKind[ServiceLoopOptions] = EntryKind(
    _read, _parse, lambda options, family: desired_rules(read_cidrs(options.cidrs or ())[0], options, family)[0],
    absent_rules, _beside, check_task=lambda options: refuse_host_bits(options.cidrs, options.bgp_configuration))
