# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The pools and settings that work with iptables, but on which Felix crashes in its nftables dataplane."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ..cluster.kinds import kinds_read
from ..netfilter.model import IPV4
from ..netfilter.rules.addresses import parse_address
from .detect.sources import Configuration
from .ip_pools import Pool, read_pools
from .versions import NEWEST, accepts_nested_pools, calico_version, supported_version


class CrashInput(NamedTuple):
    """One input on which Felix crashes."""

    text: str
    #: The kind of the objects that have it.
    kind: str
    #: Their names, as far as the text has them.
    names: tuple[str, ...] = ()


def can_crash_on_nested_pools(configuration: Configuration) -> bool:
    """Return False if the version of Calico is known, and has the fix for nested pools."""
    version = supported_version(configuration.read("calicoversion").value)
    return version is None or not accepts_nested_pools(version)


def nested_pools(objects: Sequence[Any], configuration: Configuration) -> list[CrashInput]:
    """Return the pools that lie inside another one, if Felix can crash on them. Raises ``ObjectError``."""
    if not can_crash_on_nested_pools(configuration):
        return []
    pools = _pools(objects, configuration)
    version = calico_version(supported_version(configuration.read("calicoversion").value) or NEWEST)
    # Only members of the same set conflict.
    return list(dict.fromkeys([*_nested(pool for pool in pools if not (pool.lb_only and version.excludes_lb_only)),
                               *_nested(pool for pool in pools if pool.masquerade)]))


def wildcard_filters(objects: Sequence[Any], configuration: Configuration) -> list[CrashInput]:
    """Return the interface filter if it ends in ``+``. Raises ``ObjectError``."""
    name, source = configuration.read("iptablesnatoutgoinginterfacefilter")
    # Without a pool to masquerade, Felix writes no rule with the filter.
    if name.endswith("+") and ("IPPool" not in kinds_read(objects)
                               or any(pool.masquerade for pool in _pools(objects, configuration))):
        return [CrashInput(f"iptablesNATOutgoingInterfaceFilter is {name} ({source})", "FelixConfiguration")]
    return []


def _pools(objects: Sequence[Any], configuration: Configuration) -> list[Pool]:
    """Return the pools of the families that Felix manages, each before those inside it."""
    pools, _warnings = read_pools(item for item in objects if item.get("kind") == "IPPool")
    return [pool for pool in pools if pool.network.family == IPV4 or configuration.read("ipv6support").value]


def _nested(pools: Iterable[Pool]) -> Iterator[CrashInput]:
    outer = None
    for pool in pools:
        if outer and outer.network.contains(parse_address(pool.network.text.partition("/")[0])):
            yield CrashInput(f"{pool.name} ({pool.network.text}) lies inside {outer.name} ({outer.network.text})",
                             "IPPool", (pool.name, outer.name))
        else:
            outer = pool
