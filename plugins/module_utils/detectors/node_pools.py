# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what ``pooled_addresses.py`` needs of a node, and finds these harms for a user's task."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from ..agent.last_rules import last_params
from ..cluster.input import cluster_objects
from ..cluster.known_pools import KnownPools
from ..felix import names
from ..felix.address_names import shown_entries
from ..felix.floating_ips.objects import mapped_addresses
from ..felix.floating_ips.pod_pools import pools_in_sets
from ..felix.options import FloatingIPOptions, MasqueradeOptions
from ..harms.harm import Harm
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import FLOATING_IP_MODULE
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.outlook_fields import FLOATING_IPS, POOLS
from ..reconcile.whole_run import JointChange
from ..trace.compare.traffic import RulesChange
from .pooled_addresses import NodePools


def node_pools(node: NodeState, changes: Sequence[RulesChange], state_dir: str) -> NodePools:
    """Read the rules of a run. Raises ``NetfilterError``."""
    sides = [change.before for change in changes], [change.after for change in changes]
    old, new = (list(map(shown_entries, side)) for side in sides)
    added = [pool for had, has in zip(old, new) for pool in has[POOLS] if pool not in had[POOLS]]
    return NodePools(pools_in_sets(node, sides[0]), pools_in_sets(node, sides[1]), added,
                     sorted(mapped_addresses(_last_option(FLOATING_IP_MODULE, "mappings", state_dir))),
                     [address for entries in old for address in entries[FLOATING_IPS]])


def _last_option(module: str, option: str, state_dir: str) -> Sequence[Any]:
    # If the record is damaged, each mapping without a rule counts as new. Its module reports the damage.
    with suppress(NetfilterError):
        return last_params(module, state_dir).get(option) or ()
    return ()


def _with_rules(node: NodeState) -> Iterator[str]:
    for change in JointChange(node, (names.TABLE,)).changes:
        yield from shown_entries(change.before)[FLOATING_IPS]


def pooled_by_task(rules_changes: Callable[[], Iterable[RulesChange]], context: RunContext) -> list[Harm]:
    """Return the harms of a user's task on a live node. Raises ``NetfilterError``."""
    options, node = context.options, context.node
    if options.state != "present":
        return []
    if isinstance(options, FloatingIPOptions) and options.mappings:
        pools = node_pools(node, JointChange(node, (names.TABLE,)).changes, options.state_dir)
        mapped = mapped_addresses(options.mappings).difference(pools.last_mapped, pools.with_rules)
        inline = _last_option("calico_masq", "pools", options.state_dir)
    elif isinstance(options, MasqueradeOptions):
        pools = node_pools(node, list(rules_changes()), options.state_dir)
        # After a reboot, the node lacks the rules of its floating IPs as well as its pools.
        mapped = {*pools.last_mapped}.intersection(_with_rules(node)) if pools.last_mapped else set()
        inline = options.pools or ()
    else:
        return []
    known = KnownPools.of([*(cluster_objects(options, None, []) or ()), *inline]) if mapped else KnownPools()
    return [address.harm() for address in pools.pooled(mapped, known) if address.is_new_pool or not address.was_mapped]
