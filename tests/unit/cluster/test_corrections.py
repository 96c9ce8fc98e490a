# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What hand-written values and misspellings stand for."""

from __future__ import annotations

import json

import pytest
from ansible.module_utils.parsing.convert_bool import BOOLEANS, boolean
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.corrections import (
    correction_items,
    find_corrections,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.misspellings import is_mistyped_name
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from support.samples.builders import endpoint_slice, service


@pytest.mark.parametrize("value", sorted([*BOOLEANS, "True", " NO "], key=repr))
def test_a_pool_takes_each_boolean_of_ansible(value):
    [pool], _warnings = read_pools([{"cidr": "10.244.0.0/16", "masquerade": value}])
    assert pool.masquerade is boolean(value)


def test_a_misspelling_below_another_one_is_corrected_in_a_copy():
    items = [service(), endpoint_slice("10.244.1.5")]
    text = json.dumps(items).replace('"Service"', '"Servise"').replace("spec", "sepc").replace("clusterIP", "clusterIp")
    mistyped = json.loads(text)
    [correction] = find_corrections(mistyped)
    assert (correction.place, correction.meant, len(correction.texts)) == (0, items[:1], 3)
    assert json.dumps(mistyped) == text


def test_a_snapshot_keeps_its_corrections_when_it_is_reduced_again():
    items = [service(externalIps=["198.51.100.7"])]
    [correction] = correction_items(items)
    assert correction["meant"][0]["spec"]["externalIPs"] == ["198.51.100.7"]
    assert correction_items([*reduce_objects(items), correction]) == [correction]


@pytest.mark.parametrize(("name", "known", "has_siblings", "expected"), [
    ("wbe", "web", False, True), ("web-2", "web-1", False, False), ("web-b", "web-a", False, False),
    ("web2", "web", False, False), ("wroker-1", "worker-1", True, True), ("rackb-1", "racka-1", True, False),
    ("fra-1", "fre-1", True, False), ("node-10", "node-1", True, False), ("", "web", False, False)])
def test_numbered_names_are_no_misspellings(name, known, has_siblings, expected):
    assert is_mistyped_name(name, known, has_siblings) == expected
