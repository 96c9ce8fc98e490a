# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What proves that an export is older than another one."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.versions import (
    STAMPED,
    older_objects,
    pack,
    unpack,
    versions_of,
)

WEB, LIST = ["EndpointSlice shop/web"], ["the list of EndpointSlices"]
EARLY, LATE = ({"creationTimestamp": f"2025-01-0{day}T00:00:00Z"} for day in (1, 2))


def item(version, pod=1, name="web", kind="EndpointSlice", **meta):
    return {"kind": kind, "endpoints": [{"addresses": [f"10.244.1.{pod}"]}],
            "metadata": {"name": name, "namespace": "shop", "uid": name, "resourceVersion": str(version), **meta}}


def many(first):
    return [item(first + number, name=f"other-{number}") for number in range(2 * STAMPED)]


def older(export, of_node, module="kube_nat_chains"):
    return older_objects(module, versions_of(export), unpack(pack(versions_of(of_node), STAMPED)))


SERVICE = item(1, kind="Service")
CASES = {
    "older": ([item(9)], [item(10, 2)], WEB),
    "newer": ([item(10)], [item(9, 2)], []),
    "edited by hand": ([item(9)], [item(9, 2)], []),
    "only versions": ([item(9)], [item(10)], []),
    "only versions, and a newer object": ([item(9), item(8, 2, "b")], [item(10), item(7, 1, "b")], []),
    "no versions": ([item("")], [item(10, 2)], []),
    "opaque versions": ([item("a")], [item("b", 2)], []),
    "only generations": ([item("", generation=1)], [item("", 2, generation=2)], WEB),
    "created again": ([item(3, uid="b", generation=1, **LATE)], [item(10, 2, generation=7, **EARLY)], []),
    "before it was created again": ([item(9, generation=7, **EARLY)], [item(10, 2, uid="b", **LATE)], WEB),
    "changed after a restore": ([item(9, generation=4)], [item(10, 2, generation=3)], []),
    "the last changed one is deleted": ([SERVICE, item(5, name="b")], [SERVICE, item(5, name="b"), item(9)], []),
    "a new slice": ([SERVICE, item(11)], [SERVICE, item(10, 2, "b")], []),
    "a deleted slice": ([SERVICE, item(9)], [SERVICE, item(10, 2, "b")], WEB),
    "a wider selection": ([SERVICE, item(2, name="b", kind="Service"), item(3, name="b"), item(9)],
                          [SERVICE, item(9)], []),
    "a heartbeat dates a deletion": ([item(5, kind="Node"), item(6, name="b"), item(9)],
                                     [item(20, kind="Node"), item(6, name="b")], LIST),
    "a large cluster": ([SERVICE, item(9), *many(100)], [SERVICE, item(900, 2), *many(100)], WEB),
    "a change outside the stamp": ([item(9), *many(100)], [item(500, 2), *many(600)], LIST),
}


@pytest.mark.parametrize(("export", "of_node", "expected"), CASES.values(), ids=CASES)
def test_only_proof_counts(export, of_node, expected):
    assert list(older(export, of_node)) == expected


def test_a_module_ignores_the_kinds_of_others():
    assert not older([item(9)], [item(10, 2)], "calico_masq")


def test_what_a_plan_has_shown_depends_on_contents_and_not_on_versions():
    assert older([item(8)], [item(11, 2)]) == older([item(9)], [item(10, 2)]) != older([item(9)], [item(11, 3)])
