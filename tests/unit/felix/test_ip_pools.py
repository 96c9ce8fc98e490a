# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""IP pools as IPPool objects and as short forms."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade.objects import read_hosts

Object = dict[str, Any]


def pool(name: str, cidr: object, nat: bool | None = None, **spec: Any) -> Object:
    if nat is not None:
        spec["natOutgoing"] = nat
    return {
        "apiVersion": "projectcalico.org/v3",
        "kind": "IPPool",
        "metadata": {"name": name},
        "spec": {"cidr": cidr, **spec},
    }


def short(*cidrs: str, masquerade: bool = True) -> list[Object]:
    return [{"cidr": cidr, "masquerade": masquerade} for cidr in cidrs]


def test_f046_networks_of_all_addresses_are_refused() -> None:
    for cidr in ("0.0.0.0/0", "::/0", "10.0.0.0/0"):
        with pytest.raises(ObjectError, match=f"IPPool all: spec.cidr: '{cidr}' contains all addresses"):
            read_pools([pool("all", cidr, True)])
        with pytest.raises(ObjectError, match=rf"pools\[0\]: cidr: '{cidr}' contains all addresses"):
            read_pools(short(cidr))
        with pytest.raises(ObjectError, match=rf"hosts\[0\]: '{cidr}' contains all addresses"):
            read_hosts([cidr])


def test_f047_leading_zeros_are_decimal_with_a_warning() -> None:
    pools, warnings = read_pools([pool("old", "010.0.0.0/16", True)])
    assert [one.network.text for one in pools] == ["10.0.0.0/16"]
    assert warnings == [
        "IPPool old: spec.cidr: '010.0.0.0/16' is read as 10.0.0.0/16: leading zeros are decimal"
    ]


def test_of_pools_with_one_cidr_the_lowest_name_counts() -> None:
    raws = [pool("b", "10.0.0.0/16", True), pool("a", "10.0.0.0/16", False), pool("B", "10.1.0.0/16", True)]
    pools, warnings = read_pools([*raws, pool("C", "10.1.0.0/16", False)])
    assert [(one.name, one.masquerade) for one in pools] == [("a", False), ("B", True)]
    assert warnings == [
        "IPPool C: spec.cidr: '10.1.0.0/16' is also the CIDR of pool B, which is used instead",
        "IPPool b: spec.cidr: '10.0.0.0/16' is also the CIDR of pool a, which is used instead",
    ]


def test_contradicting_short_forms_are_refused() -> None:
    twice = [*short("10.0.0.0/16"), *short("10.0.0.0/16", masquerade=False)]
    with pytest.raises(ObjectError, match=r"pools\[1\]: masquerade: False contradicts pools\[0\]"):
        read_pools(twice)
    with pytest.raises(ObjectError, match=r"pools\[1\]: masquerade: True contradicts a"):
        read_pools([pool("a", "10.0.0.0/16"), *short("10.0.0.0/16")])


def test_lists_are_flattened_and_other_kinds_ignored() -> None:
    both = [{"kind": "List", "items": [pool("a", "10.0.0.0/16"), {"kind": "Node", "metadata": {}}]}]
    pools, warnings = read_pools([*both, {"kind": "IPPoolList", "items": [pool("b", "10.1.0.0/16")]}])
    assert [one.name for one in pools] == ["a", "b"]
    assert warnings == []
    assert read_pools([{"kind": "Node", "metadata": {}}]) == ([], ["pools: there is no IPPool among the objects"])
    assert read_pools([]) == ([], [])


def test_items_of_a_typed_list_may_have_no_kind() -> None:
    with_kind = pool("a", "10.1.0.0/16", True)
    without_kind = {"metadata": with_kind["metadata"], "spec": with_kind["spec"]}
    alone, _warnings = read_pools([with_kind])
    in_list, warnings = read_pools([{**with_kind, "kind": "IPPoolList", "items": [without_kind]}])
    assert in_list == alone
    assert [pool.network.text for pool in in_list] == ["10.1.0.0/16"]
    assert warnings == []


def test_one_object_from_both_apis_is_one_pool() -> None:
    one = pool("a", "10.0.0.0/16", True)
    other = {**pool("a", "10.0.0.0/16", True, blockSize=26), "apiVersion": "crd.projectcalico.org/v1"}
    pools, warnings = read_pools([one, other])
    assert ([each.name for each in pools], warnings) == (["a"], [])
    with pytest.raises(ObjectError, match="IPPool a: metadata.name: 'a' occurs twice"):
        read_pools([one, pool("a", "10.0.0.0/16", False)])


@pytest.mark.parametrize(
    ("raw", "words"),
    [
        ("10.0.0.0/16", r"pools\[0\]: '10.0.0.0/16' is not a mapping"),
        ({"cidr": "10.0.0.0"}, r"pools\[0\]: cidr: '10.0.0.0' is not a CIDR"),
        ({"cidr": 10}, r"pools\[0\]: cidr: 10 is not a CIDR"),
        ({"masquerade": True}, r"pools\[0\]: cidr: None is not a CIDR"),
        ({"cidr": "10.0.0.0/8", "masquerade": "yse"}, r"pools\[0\]: masquerade: 'yse' is not true or false"),
        ({"cidr": "10.0.0.0/8", "nat": True}, r"pools\[0\]: nat: True is not allowed. Allowed keys: cidr, masquerade"),
        ({"cidr": "::ffff:10.0.0.0/104"}, "is an IPv4 address written as IPv6"),
        ({"metadata": {"name": "a"}}, r"pools\[0\]: kind: None is not the kind"),
        (pool("a", "10.0.0.0/33"), "IPPool a: spec.cidr: '10.0.0.0/33' is not a CIDR"),
        (pool("a", None), "IPPool a: spec.cidr: None is not a CIDR"),
        (pool("a", "10.0.0.0/8", natOutgoing=""), "IPPool a: spec.natOutgoing: '' is not true or false"),
        (pool("a", "10.0.0.0/8", allowedUses=""), "IPPool a: spec.allowedUses: '' is not a"),
        (pool("a", "10.0.0.0/8", allowedUses=["lb"]), "IPPool a: spec.allowedUses: 'lb' is not one of Workload"),
        ({**pool("a", "10.0.0.0/8"), "apiVersion": "v1"}, "IPPool a: apiVersion: 'v1' is not one of"),
        ({**pool("a", "10.0.0.0/8"), "metadata": {}}, "IPPool: metadata.name: None is not a valid name"),
        ({"kind": "List", "items": 3}, r"pools\[0\]: items: 3 is not a list"),
    ],
)
def test_invalid_pools_are_refused(raw: Any, words: str) -> None:
    with pytest.raises(ObjectError, match=words):
        read_pools([raw])
