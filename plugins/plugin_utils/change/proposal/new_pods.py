# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a Pod that does not exist yet the addresses to which its floating IPs lead."""

from __future__ import annotations

from .allocation import EXAMPLE_RANGES, family_name, highest_first, networks_among
from .endpoints import pod_addresses
from .objects import ApiObject, ObjectKey, spec_of
from .other_kinds import floating_ips
from .store import ObjectStore


def with_addresses(key: ObjectKey, pod: ApiObject, store: ObjectStore, placeholders: dict[str, str],
                   notes: list[str]) -> ApiObject:
    """Return a new Pod with free addresses of the pools, which are added to ``placeholders``.

    A manifest that is an export keeps the addresses in its status.
    """
    families = sorted({family_name(address) for address in floating_ips(pod)})
    if not families or any(pod_addresses(pod)):
        return pod
    if not spec_of(pod).get("nodeName"):
        notes.append(f"{key.title} has no node yet, so the rules of its floating IPs are not shown")
        return pod
    used = {address for other in store.current("Pod").values() for address in pod_addresses(other)}
    networks = [*networks_among(_pod_cidrs(store)), *EXAMPLE_RANGES.values()]
    addresses = [next(address for address in highest_first(networks, family)
                      if address not in used and address not in placeholders) for family in families]
    placeholders.update(dict.fromkeys(addresses, f"the address of the pod {key.full_name}"))
    return {**pod, "status": {"podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses]}}


def _pod_cidrs(store: ObjectStore) -> list[object]:
    return [pool.get("cidr") for pool in map(spec_of, store.current("IPPool").values())
            if not pool.get("disabled") and "Workload" in (pool.get("allowedUses") or ["Workload"])]
