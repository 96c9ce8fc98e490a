# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds the outline of a plan in nftables mode."""

from __future__ import annotations

import re
from collections.abc import Iterator

from ...netfilter.nftables.listing import element_text
from ...netfilter.nftables.model import DORMANT, EMPTY_TABLE, NftChain, NftTable
from ...netfilter.nftables.plan import TablePlan
from ...netfilter.nftables.spelling import normalize
from ...reconcile.nftables.plan import NftablesPlan
from ..review.outline import ENDPOINTS, LOCAL_ENDPOINTS, Frontend, Outline, Part
from . import names

_SERVED = (names.SERVICE_IPS, names.SERVICE_NODEPORTS)
_FRONTEND_MAPS = (*_SERVED, names.NO_ENDPOINT_SERVICES, names.NO_ENDPOINT_NODEPORTS)
_NEEDS = {"service": ENDPOINTS, "external": ENDPOINTS, "local": LOCAL_ENDPOINTS}
_selects = re.compile(r"meta l4proto \w+ dnat |numgen random |ip6? saddr @affinity-|goto local-").match
_of_endpoint = re.compile(rf"meta l4proto \w+ dnat |update @affinity-|ip6? saddr \S+ jump {names.MARK_FOR_MASQUERADE}")
_affinity_sets = re.compile(r"@(affinity-\S+)").findall


def outlines(plan: NftablesPlan, real: NftablesPlan | None) -> Iterator[Outline]:
    """Yield the outline of each family. ``plan``: with placeholders for endpoints. ``real``: with the real ones."""
    for family, table in plan.tables.items():
        before, after = table.before or EMPTY_TABLE, table.after or EMPTY_TABLE
        moved = {names.service_in(one.name) for one in (real.tables[family].chains if real else ())
                 if one.name.startswith(("service-", "local-")) and _choice(one.before) != _choice(one.after)}
        yield Outline(f"{family} nftables", frontends_in(before, *_FRONTEND_MAPS), frontends_in(after, *_FRONTEND_MAPS),
                      {one.service for one in frontends_in(before, *_SERVED)}, moved,
                      [*_set_parts(table), *_chain_parts(table, before, after),
                       Part(names.TABLE, "table:", [DORMANT] if before.is_dormant else [], [])])


def _choice(chain: NftChain | None) -> str:
    return normalize(chain.rules[-1]) if chain and chain.rules else ""


def frontends_in(table: NftTable, *maps: str) -> set[Frontend]:
    return {_frontend(key, verdict)
            for name in maps if name in table.sets for key, verdict in table.sets[name].elements.items()}


def _frontend(key: str, verdict: str) -> Frontend:
    """Return the frontend of an element. Its key is ``ADDRESS . PROTOCOL . PORT``, for a node port without address."""
    rest, _dot, port = key.rpartition(" . ")
    rest, _dot, protocol = rest.rpartition(" . ")
    address = rest.rpartition(" . ")[2]
    return Frontend(names.service_in(verdict), address, protocol, port)


def _set_parts(plan: TablePlan) -> Iterator[Part]:
    for one in plan.sets:
        if names.is_of_service(one.name):
            continue
        place = f"set {one.name}:"
        if one.before is None or one.after is None or one.is_replaced:
            yield Part(one.name, place, one.before.declaration if one.before else [],
                       one.after.declaration if one.after else [])
        if one.name not in (*_FRONTEND_MAPS, names.HAIRPIN_CONNECTIONS):
            yield Part(one.name, place, [element_text(*item) for item in one.removed.items()],
                       [element_text(*item) for item in one.added.items()])


def _chain_parts(plan: TablePlan, before: NftTable, after: NftTable) -> Iterator[Part]:
    for one in plan.chains:
        service, kind, place = names.service_in(one.name), one.name.partition("-")[0], f"chain {one.name}:"
        if not service:
            yield Part(one.name, place, _lines(one.before), _lines(one.after))
        elif kind == "endpoint":
            yield Part(service, place, [rule for rule in _lines(one.before) or () if not _of_endpoint.match(rule)], [])
        else:
            yield Part(service, place, _settings(one.before, before), _settings(one.after, after), _NEEDS.get(kind, ""))


def _lines(chain: NftChain | None) -> list[str] | None:
    return None if chain is None else [*chain.declaration, *map(normalize, chain.rules)]


def _settings(chain: NftChain | None, table: NftTable) -> list[str] | None:
    """Return the rules of a service port's chain that are the same for any endpoints."""
    rules = _lines(chain)
    if not rules:
        # kube-proxy flushes unused chains, and deletes them later.
        return None
    affinity = {f"(session affinity: {line})" for rule in rules for name in _affinity_sets(rule)
                for line in table.sets[name].declaration if line.startswith("timeout ")}
    return [*(rule for rule in rules if not _selects(rule)), *sorted(affinity)]
