# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``calico_masq``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...cluster.calico_fields import as_member
from ...cluster.input import ClusterFile, inline_mistakes, objects_by_kind, read_input
from ...cluster.kinds import MissingKindError, describe_missing, kinds_read
from ...netfilter.model import IPV4
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from .. import names
from ..definition import calico_module
from ..desired import ManagerRules
from ..detect.detect import Adjustment
from ..detect.sources import Setting
from ..ip_pools import read_pools
from ..module import Manager
from ..options import POOLS_AND_HOSTS, MasqueradeOptions
from ..parameter import Sign
from ..unread import advice_for_last_entry, has_rule, refuse_loss, set_members
from .chains import absent_rules, desired_rules
from .flows import planned_flows
from .objects import read_hosts

_NO_MASQUERADING = "This run would leave the node without a masqueraded pool"
_EMPTY_LIST = "pools: the list is empty"


def read_manager(options: MasqueradeOptions, objects: Sequence[Any] | None, context: RunContext) -> Manager:
    """Return the rules for the module's options. Raises ``ValueError`` for invalid input.

    ``objects``: those in the cluster file, if the caller has read them.
    """
    warnings: list[str] = []
    pool_objects, host_objects, source = options.pools or [], options.hosts, _EMPTY_LIST
    cluster = ClusterFile.of(options)
    if cluster:
        objects = read_input(cluster, warnings) if objects is None else objects
        found = objects_by_kind(objects, ("IPPool", "Node"))
        if options.pools is None:
            pool_objects, source = found["IPPool"], describe_missing(f"cluster: {cluster.path}", ["IPPool"])
        if options.exclusions == POOLS_AND_HOSTS and not host_objects:
            host_objects = found["Node"]
            _refuse_loss_of_hosts(options, objects, context)
    if not pool_objects and _needs_pools(options, context):
        raise MissingKindError(source, _NO_MASQUERADING, advice_for_last_entry(options))
    pools, pool_warnings = read_pools(pool_objects)
    if not pools:
        refuse_loss(options, context, "pools", (), ("IPPool",), Sign(names.NAT_OUTGOING), _NO_MASQUERADING)
    hosts, host_warnings = read_hosts(host_objects, from_status=options.version.hosts_from_status)
    warnings += [*inline_mistakes("pools", options.pools or ()), *inline_mistakes("hosts", options.hosts)]
    if pools and all(raw.keys() == {"cidr"} for raw in pool_objects):
        warnings.append("pools[0]: masquerade is not set in any pool, so nothing is masqueraded. Did you mean "
                        "masquerade: true?")
    external, external_warnings = read_hosts(options.external_nodes, "external_nodes")

    def desired(family: str, random_fully: bool) -> tuple[ManagerRules, list[str]]:
        # Felix uses external nodes only for IPv4.
        all_hosts = [*hosts, *external] if family == IPV4 else hosts
        return desired_rules(pools, replace(options, random_fully=random_fully), family, all_hosts)

    context.source_flows, context.translating_module = partial(planned_flows, context.node), "calico_masq"
    return Manager(desired, absent_rules, [*warnings, *pool_warnings, *host_warnings, *external_warnings], pools)


def _needs_pools(options: MasqueradeOptions, context: RunContext) -> bool:
    """Return whether input without pools is an error. An empty list is one only if the node masquerades."""
    if options.allow_empty or not options.has_desired_state:
        return False
    if options.pools is None:
        return True
    return options.state == "present" and has_rule(options, context, Sign(names.NAT_OUTGOING))


def _refuse_loss_of_stored_pools(options: MasqueradeOptions, _settings: Mapping[str, Setting], _context: RunContext,
                                 earlier: EarlierRuns) -> Adjustment:
    """Raise ``MissingKindError`` for an empty list on a node that would restore pools, as after a flush."""
    replaces_stored = options.state == "present" and options.remember and options.exclusive
    if not (replaces_stored and earlier.params) or options.pools != [] or options.allow_empty:
        return Adjustment()
    stored = earlier.params.get("pools")
    had_exported_pools = stored is None and not earlier.params.get("allow_empty")
    if stored or had_exported_pools:
        raise MissingKindError(_EMPTY_LIST, _NO_MASQUERADING)
    return Adjustment()


def _refuse_loss_of_hosts(options: MasqueradeOptions, objects: Sequence[Any], context: RunContext) -> None:
    if options.state != "present" or "Node" in kinds_read(objects):
        return
    external = set(map(as_member, read_hosts(options.external_nodes, "external_nodes")[0]))
    if set_members(options, context, names.ALL_HOSTS) - external:
        refuse_loss(options, context, "hosts", objects, ("Node",),
                    Sign(names.NAT_OUTGOING, names.ALL_HOSTS, names.ALL_HOSTS),
                    "This run would masquerade packets to the other nodes")


def needed_kinds(found: Detection[MasqueradeOptions], _read: set[str], context: RunContext) -> Iterator[str]:
    """Yield the kinds without which an audit has no verdict."""
    if found.params.pools is None:
        yield "IPPool"
    if found.params.exclusions == POOLS_AND_HOSTS and not found.params.hosts:
        yield "Node"
    # The newest version is the default, and it has another name for this set.
    is_default = (found.detected or {}).get("calico_version", {}).get("source") is Origin.DEFAULT
    if is_default and has_rule(found.params, context, Sign(names.NAT_OUTGOING, names.ALL_POOLS, names.ALL_POOLS)):
        yield "ClusterInformation"


CALICO_MASQ = calico_module(
    "calico_masq", MasqueradeOptions, read_manager, absent_rules, _refuse_loss_of_stored_pools,
    needed_kinds=needed_kinds, refuses_empty=True)
