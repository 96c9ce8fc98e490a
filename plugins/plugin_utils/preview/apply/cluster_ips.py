# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides the families and cluster IPs of a Service, as the API server does."""

from __future__ import annotations

from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, RejectedField
from .allocation import Allocator, family_name

_SINGLE, _PREFER, _REQUIRE = "SingleStack", "PreferDualStack", "RequireDualStack"
_OTHER_FAMILY = {"IPv4": "IPv6", "IPv6": "IPv4"}
RECREATE = "To replace the object, also name its manifest among the deletions"


def addresses_of(spec: ApiObject) -> list[str]:
    """Return the cluster IPs of a Service, or ``["None"]``. Hand-written objects can lack the list."""
    return list(spec.get("clusterIPs") or filter(None, [spec.get("clusterIP")]))


def families_of(spec: ApiObject) -> list[str]:
    """Return the families of a Service."""
    return list(spec.get("ipFamilies") or [family_name(text) for text in addresses_of(spec) if text != "None"])


def assign_cluster_ips(key: ObjectKey, spec: ApiObject, old: ApiObject, allocator: Allocator, notes: list[str]) -> None:
    """Set the policy, the families and the addresses in ``spec``. Raises ``RejectedField``.

    ``old``: the stored spec; empty if the Service is new or had no cluster IP.
    """
    addresses = _requested_addresses(spec, old)
    families = list(spec.get("ipFamilies") or ())
    is_headless = addresses[:1] == ["None"]
    # Such a Service has nothing that depends on the cluster's families.
    is_unbound = is_headless and not spec.get("selector")
    policy = spec.get("ipFamilyPolicy") or _policy_of(old) or (_REQUIRE if is_unbound else _SINGLE)
    if old and policy == _SINGLE:
        # Changing only the policy releases the second family.
        addresses, families = _first_if_same(addresses, addresses_of(old)), _first_if_same(families, families_of(old))
    _check_lists(policy, addresses, families, old)
    families += [family_name(address) for address in addresses[len(families):] if not is_headless]
    families = families or allocator.families[:1]
    is_settled = policy == _policy_of(old) and families == families_of(old)
    if not is_settled:
        families = _complete_families(key, policy, families, None if is_unbound else allocator, notes)
    if not is_headless:
        addresses = _allocate(key, addresses, families, allocator)
    spec.update(ipFamilyPolicy=policy, ipFamilies=families, clusterIP=addresses[0], clusterIPs=addresses)


def _first_if_same(values: list[str], old_values: list[str]) -> list[str]:
    return values[:1] if values == old_values else values


def _policy_of(old: ApiObject) -> str:
    if not old:
        return ""
    return str(old.get("ipFamilyPolicy") or (_PREFER if len(families_of(old)) > 1 else _SINGLE))


def _requested_addresses(spec: ApiObject, old: ApiObject) -> list[str]:
    old_addresses = addresses_of(old)
    first = spec.get("clusterIP") or "".join(old_addresses[:1])
    addresses = list(spec.get("clusterIPs") or old_addresses or filter(None, [first]))
    if old_addresses and first != old_addresses[0]:
        raise RejectedField("spec.clusterIP", f"cannot change from {old_addresses[0]} to {first}. {RECREATE}")
    if addresses and addresses[0] != first:
        raise RejectedField("spec.clusterIPs[0]", f"must be the same as spec.clusterIP, which is {first or 'not set'}")
    if len(addresses) == len(old_addresses) and addresses != old_addresses:
        raise RejectedField("spec.clusterIPs[1]", f"cannot change from {old_addresses[1]}. {RECREATE}")
    if "None" in addresses and len(addresses) > 1:
        raise RejectedField("spec.clusterIPs", "can have None only as its single value")
    return addresses


def _check_lists(policy: str, addresses: list[str], families: list[str], old: ApiObject) -> None:
    address_families = [family_name(address) for address in addresses if address != "None"]
    for field, values, old_values in (("spec.clusterIPs", address_families, addresses_of(old)),
                                      ("spec.ipFamilies", families, families_of(old))):
        if len(set(values)) < len(values):
            raise RejectedField(field, "can have only one value of each family")
        if policy == _SINGLE and len(values) > 1:
            raise RejectedField("spec.ipFamilyPolicy", f"must be {_PREFER} or {_REQUIRE} for two values in {field}")
        if policy != _SINGLE and 0 < len(values) < len(old_values):
            raise RejectedField("spec.ipFamilyPolicy", f"must be {_SINGLE} to release the second value of {field}")
    for index, (family, of_address) in enumerate(zip(families, address_families)):
        if family != of_address:
            raise RejectedField(f"spec.ipFamilies[{index}]", f"{family} is not the family of the cluster IP "
                                                             f"{addresses[index]}")


def _complete_families(key: ObjectKey, policy: str, families: list[str], allocator: Allocator | None,
                       notes: list[str]) -> list[str]:
    """Return the families with the second one, if the policy asks for it. Without an allocator, both exist."""
    available = allocator.families if allocator else list(_OTHER_FAMILY)
    other = _OTHER_FAMILY[families[0]]
    if policy == _REQUIRE or (policy == _PREFER and other in available):
        families = [families[0], other]
    missing = [family for family in families if family not in available]
    if missing and allocator and allocator.knows_ranges:
        raise RejectedField("spec.ipFamilyPolicy" if policy == _REQUIRE else "spec.ipFamilies",
                            f"needs {missing[0]}, but the cluster has no such range of cluster IPs")
    if missing:
        notes.append(f"{key.title} needs {missing[0]}, which no other Service has. The API server rejects it unless "
                     "the cluster has such a range")
    return families


def _allocate(key: ObjectKey, addresses: list[str], families: list[str], allocator: Allocator) -> list[str]:
    for index, address in enumerate(addresses):
        allocator.claim(key, f"spec.clusterIPs[{index}]" if index else "spec.clusterIP", address)
    return addresses + [
        allocator.new_address(key, family, f"the {f'{family} ' if len(families) > 1 else ''}cluster IP of "
                                           f"{key.full_name}") for family in families[len(addresses):]]
