# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the cluster of a host has IPv6, which is the default of ``prerequisites_ipv6_forwarding``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.expectations.layout import of_family, valid_networks
from ....module_utils.netfilter.model import IPV6
from ....module_utils.system.localnet_options import ALONE, BEFORE_RULES
from ...common.node.exported_pods import pool_networks_in
from ...common.variables.settings import Options, Variables


def objects_have_ipv6(items: Iterable[Any], kind: str = "") -> bool:
    """Return whether a Service, a pool, a podCIDR or a pod has IPv6. ``kind``: that of objects which name none."""
    return any(_has_ipv6(_networks(item, item.get("kind") or kind)) for item in mappings_among(list(items)))


def _networks(item: Mapping[str, Any], kind: str) -> Iterator[Any]:
    # The addresses of a Node and the families of a headless Service do not show that anything is forwarded.
    one, many = {"Service": ("clusterIP", "clusterIPs"), "Node": ("podCIDR", "podCIDRs"),
                 "IPPool": ("cidr", "")}.get(kind, ("", ""))
    if one:
        yield value_at(item, "spec", one)
        yield from valid_networks(value_at(item, "spec", many))
    if item.get("addressType") == "IPv6":
        for endpoint in mappings_among(item.get("endpoints")):
            yield from valid_networks(endpoint.get("addresses")) if endpoint.get("nodeName") else ()


def _has_ipv6(values: Iterable[Any]) -> bool:
    return bool(of_family(valid_networks([value for value in values if ":" in str(value)]), IPV6))


def _options_have_ipv6(options: Mapping[str, Any]) -> bool:
    services = options.get("services")
    return (isinstance(services, list) and objects_have_ipv6(services, "Service")) or _has_ipv6([
        *pool_networks_in(options.get("pools")), *valid_networks(value_at(options, "detect_local", "cidrs")),
        *(mapping.get("external") for mapping in mappings_among(options.get("mappings")))])


def note_ipv6(steps: Mapping[str, Options], variables: Variables, in_clusters: Iterable[bool | None]) -> None:
    """Give the step that sets sysctls the option ``has_ipv6``, unless that is unknown.

    ``in_clusters``: ``ClusterFacts.has_ipv6`` of each export of the host.
    """
    prepare = steps.get(BEFORE_RULES) or steps.get(ALONE)
    if prepare is None or prepare.values.get("ipv6_forwarding") is not None:
        return
    families = check_type_list(variables.read("node_families") or [])
    known = set() if families else {*in_clusters} - {None}
    if families:
        prepare.values["has_ipv6"] = IPV6 in families
    elif True in known or any(_options_have_ipv6(options.values) for options in steps.values()):
        prepare.values["has_ipv6"] = True
    elif known:
        prepare.values["has_ipv6"] = False
