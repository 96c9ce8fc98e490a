# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Invalid expectations are refused with their place, and real addresses of pods outrank ``podCIDRs``."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import ClusterLayout
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import (
    names_namespace,
    read_expectations,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import misspelled

ENTRY = {"from": "pods", "to": "shop/web"}


@pytest.mark.parametrize(("changes", "message"), [
    ({"from": "10.0.0.0/33"}, ".from: '10.0.0.0/33' is not"), ({"from": "10.0.0.256"}, ".from: '10.0.0.256' is not"),
    ({"to": "10.0.0.1"}, ".to: '10.0.0.1' is not"), ({"to": "10.0.0.1:0"}, ".to:"), ({"to": "node1"}, ".to:"),
    ({"to": "fd00::1:80"}, ".to:"), ({"to": None}, ".to:"), ({"works": None}, ".works:"), ({"via": []}, ".via:"),
    ({"masquerade": True}, ": 'masquerade' is not one of the keys"), ({"name": "{{ x }}"}, ".name:"),
    ({"works": False, "reaches": "a/b"}, ": pods to shop/web, reaches: a/b, works: false: a connection that must not"),
    ({"from": "*/*"}, ".from:"), ({"from": "shop/*-web"}, ".from:"), ({"from": "10.0.0.0/*"}, ".from:"),
    ({"to": "shop/*"}, ".to:"), ({"seen_as": "192.0.2.0/24"}, ".seen_as: '192.0.2.0/24' is not"),
    ({"seen_as": "0.0.0.0"}, ".seen_as: '0.0.0.0' is not"), ({"seen_as": None}, ".seen_as: None is not"),
    ({"seen_as": "keep", "works": False}, ".seen_as: 'keep' contradicts works: false"),
    ({"seen_as": "keep", "masqueraded": True}, ".seen_as: 'keep' contradicts masqueraded: true"),
    ({"seen_as": "192.0.2.5", "masqueraded": False}, ".seen_as: '192.0.2.5' contradicts masqueraded: false"),
    ({"seen_as": "192.0.2.5", "family": "ipv6"}, ".seen_as: '192.0.2.5' is not in the family of family: ipv6"),
    ({"seen_as": "fd00::5", "to": "10.0.0.1:80"}, ".seen_as: 'fd00::5' is not in the family of to: 10.0.0.1:80"),
    ({"seen_as": "fd00::5", "from": "10.0.0.0/8"}, ".seen_as: 'fd00::5' is not in the family of from: 10.0.0.0/8"),
    ({"to": "outside", "frontend": "node_port"}, ": pods to outside, frontend: node_port: frontend needs")])
def test_an_invalid_entry_is_named(changes, message):
    variables = {"node_expect__edge": [ENTRY, {**ENTRY, **changes}]}
    with pytest.raises(ValueError, match=re.escape(f"node_expect__edge[1]{message}")):
        read_expectations(variables, variables.get)


def test_a_namespace_needs_the_pods_and_its_name_is_no_pattern():
    entries = [{"from": "billing/*", "to": "[2001:db8::1]:443", "seen_as": "2001:DB8::50", "masqueraded": True}]
    entry, = read_expectations(["node_expect"], {"node_expect": entries}.get)
    assert entry.text == "billing/* to [2001:db8::1]:443, seen_as: 2001:db8::50, masqueraded: true"
    assert entry.subject == "expect:billing/all-to-2001:db8::1:443"
    assert names_namespace({"node_expect__a": "{{ list }}"}, {"node_expect__a": entries}.get)
    assert not names_namespace({"node_expect__a": "{{ list }}"}, {"node_expect__a": [ENTRY]}.get)


@pytest.mark.parametrize("value", [None, "", ENTRY, [ENTRY] * 501], ids=["null", "text", "entry", "long"])
def test_an_invalid_list_is_refused(value):
    with pytest.raises(ValueError, match=r"^node_expect__edge: "):
        read_expectations(["node_expect__edge"], {"node_expect__edge": value}.get)


def test_a_misspelled_list_is_noticed():
    names = dict.fromkeys(["node_expects", "node_expect_edge", "node_expect__edge", "node_exporter"], ())
    assert dict(misspelled(names)) == {"node_expects": "node_expect", "node_expect_edge": "node_expect__edge"}


@pytest.mark.parametrize(("pod", "expected"), [("10.244.1.5", ["10.244.2.0/24"]), ("172.16.0.5", [])])
def test_pod_cidrs_count_only_if_the_real_pods_use_them(pod, expected):
    layout = ClusterLayout([{"kind": "Node", "metadata": {"name": f"node{number}"},
                             "spec": {"podCIDR": f"10.244.{number}.0/24"}} for number in (1, 2)], {pod: "node1"})
    assert (layout.pods_on("node1"), layout.pods_on("node2")) == ([pod], expected)
