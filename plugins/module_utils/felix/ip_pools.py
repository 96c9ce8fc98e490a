# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""IP pools of the cluster, which the masquerade and the service loop manager read."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ..cluster.calico_fields import check_calico_api, read_network, read_object
from ..cluster.fields import FieldReader, KubernetesObject, flatten_lists
from ..netfilter.rules.addresses import Network

_USES = ("Workload", "Tunnel", "LoadBalancer")


class Pool(NamedTuple):
    """One IP pool. No two pools have the same CIDR."""

    #: The name of the IPPool, or the place in the list for a short form: ``pools[0]``.
    name: str
    network: Network
    #: Masquerade packets from this pool to addresses outside all pools.
    masquerade: bool
    #: Only load balancers use the addresses.
    lb_only: bool = False


def read_pools(raws: Iterable[object]) -> tuple[list[Pool], list[str]]:
    """Return the pools in a list, sorted by address, and warnings.

    The list contains IPPool objects, Lists of them, and short forms: ``{cidr: 10.0.0.0/16, masquerade: true}``. Other
    kinds are ignored. As in Felix, a disabled pool counts, and of several pools with one CIDR only the one with the
    lowest name counts. Raises :class:`ObjectError`.
    """
    warnings: list[str] = []
    objects: dict[str, tuple[KubernetesObject, Pool]] = {}
    short_forms: list[tuple[FieldReader, Pool]] = []
    empty = True
    for place, raw in flatten_lists("pools", raws):
        empty = False
        if "kind" not in raw and "metadata" not in raw:
            short_forms.append(_read_short_form(place, raw, warnings))
            continue
        item = read_object(place, raw, ("IPPool",), warnings)
        if item:
            pool = _read_pool(item)
            if objects.setdefault(pool.name, (item, pool))[1] != pool:
                raise item.error("metadata.name", pool.name, "occurs twice with different content")
    if not (empty or objects or short_forms):
        warnings.append("pools: there is no IPPool among the objects")
    pools = _one_per_cidr([*(objects[name] for name in sorted(objects)), *short_forms])
    return sorted(pools, key=_by_address), list(dict.fromkeys(warnings))


def _by_address(pool: Pool) -> tuple[str, int, int]:
    return pool.network.family, pool.network.first, pool.network.length


def _read_pool(item: KubernetesObject) -> Pool:
    check_calico_api(item)
    spec = item.mapping(item.raw, "spec", "spec")
    uses = item.texts(spec, "allowedUses", "spec.allowedUses")
    for use in uses:
        if use not in _USES:
            raise item.error("spec.allowedUses", use, f"is not one of {', '.join(_USES)}")
    network = read_network(item, "spec.cidr", spec.get("cidr"))
    masquerade = item.flag(spec, "natOutgoing", "spec.natOutgoing", False)
    return Pool(item.name, network, masquerade, uses == ["LoadBalancer"])


def _read_short_form(place: str, raw: Mapping[str, Any], warnings: list[str]) -> tuple[FieldReader, Pool]:
    item = FieldReader(place, raw, warnings)
    item.reject_unknown_keys(("cidr", "masquerade"))
    network = read_network(item, "cidr", raw.get("cidr"))
    return item, Pool(place, network, item.flag(raw, "masquerade", "masquerade", False))


def _one_per_cidr(found: list[tuple[Any, Pool]]) -> list[Pool]:
    """Return the first pool of each CIDR. Short forms have no name to choose by, so they must not contradict others."""
    pools: dict[str, Pool] = {}
    for item, pool in found:
        first = pools.setdefault(pool.network.text, pool)
        if first is pool:
            continue
        if isinstance(item, KubernetesObject):
            item.warn("spec.cidr", pool.network.text, f"is also the CIDR of pool {first.name}, which is used instead")
        elif first.masquerade != pool.masquerade:
            raise item.error("masquerade", pool.masquerade, f"contradicts {first.name}, which has the same CIDR")
    return list(pools.values())
