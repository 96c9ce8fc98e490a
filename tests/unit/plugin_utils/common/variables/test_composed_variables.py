# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lists from several variables, misspelled names, and the values that protect a window."""

from __future__ import annotations

import re

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.entry_lists import ENTRY_LISTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.near_misses import refuse_near_misses
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.protections import (
    PROTECTING,
    would_protect,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    Variables,
    audit_options,
    role_variables,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import (
    is_public,
    misspelled,
)
from support.harness.ansible_versions import trust_as_template

MAPPINGS, POOLS = "calico_nat_floating_ip_mappings", "calico_nat_masq_pools"
WEB = {"external": "2001:db8::10", "internal": "fd00::5"}
MAIL = {"external": "2001:db8::11", "internal": "fd00::5"}
POOL = {"kind": "IPPool", "metadata": {"name": "pods"}, "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}


def variables(values):
    values = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in values.items()}
    return Variables(values, Templar(None, variables=values))


def options(name, **lists):
    values = {name + suffix.removeprefix("plain"): entries for suffix, entries in lists.items()}
    return audit_options(ENTRY_LISTS[name][0], variables({"node_cluster": "c.json", **values}))


def test_the_tables_name_variables_that_exist():
    assert all(role_variables(module)[option] == name for name, (module, option) in ENTRY_LISTS.items())
    assert all(map(is_public, PROTECTING))


@pytest.mark.parametrize(("lists", "expected"), [
    ({"__b": [WEB], "__a": [MAIL]}, [MAIL, WEB]), ({"__a": [MAIL, WEB], "plain": [WEB]}, [WEB, MAIL]),
    ({"__a": [], "plain": None}, []), ({"__a": None}, None),
    ({"__a": [WEB, {**WEB, "internal": "fd00::6"}]}, [WEB, {**WEB, "internal": "fd00::6"}])])
def test_entries_add_up_beside_the_cluster_file(lists, expected):
    values = options(MAPPINGS, **lists).values
    assert (values.get("mappings"), "cluster" in values) == (expected, True)


@pytest.mark.parametrize(("name", "lists", "message"), [
    (MAPPINGS, {"plain": [WEB], "__a": [MAIL, {"external": "2001:DB8:0::10", "internal": "fd00::6"}]},
     f"{MAPPINGS}__a[1] contradicts {MAPPINGS}[0]: floating IP 2001:db8::10 has internal: 'fd00::6' in the first"),
    (POOLS, {"__a": [POOL], "__b": [{"cidr": "10.244.0.0/16"}]}, f"{POOLS}__b[0] contradicts {POOLS}__a[0]: pool"),
    (POOLS, {"__a": [POOL], "__b": [{"kind": "List", "items": [{**POOL, "spec": {"cidr": "10.9.0.0/16"}}]}]},
     "IPPool pods has different content"),
    (MAPPINGS, {"__a": [WEB, {"external": "2001:db8::1"}]}, f"{MAPPINGS}__a[1]: "),
    (MAPPINGS, {"__a": WEB}, "is not a list"), (MAPPINGS, {"__a": "{{ unknown }}"}, f"{MAPPINGS}__a: ")])
def test_bad_lists_are_refused(name, lists, message):
    with pytest.raises(AnsibleActionFail, match=re.escape(message)):
        options(name, **lists)


@pytest.mark.parametrize(("message", "expected"), [
    ("pools[1]: cidr: 'x' is no CIDR, unlike pools[0]", f"{POOLS}__a[0]: cidr: 'x' is no CIDR, unlike {POOLS}[0]"),
    ("IPPool pods: spec.cidr is wrong", f"{POOLS}__b[0]: IPPool pods: spec.cidr is wrong"),
    ("set pools: []", f"set {POOLS}: []")])
def test_a_message_names_the_variable_of_an_entry(message, expected):
    joined = options(POOLS, plain=[{"cidr": "10.1.0.0/16"}], __a=[{"cidr": "x"}], __b=[POOL])
    assert joined.name_variables(message) == expected


def test_entries_with_another_source_know_the_networks_that_other_modules_are_given():
    pools = [{"cidr": "10.245.0.0/16", "masquerade": True}, {"cidr": "198.51.100.0/24"}]
    mapping = {"external": "192.0.2.25", "endpoint": "mail/smtp-0"}
    given = {"calico_nat_masq_pools__jobs": pools, "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]},
             "node_egress": [{"from": "mail/*", "address": "keep"}], MAPPINGS: [mapping]}
    assert "pod_networks" not in audit_options("floating_ip", variables(given)).values
    given.update({MAPPINGS: [{**mapping, "outgoing": True}], "node_pod_networks": ["10.9.0.0/16"]})
    for module in ("floating_ip", "egress_nat"):
        assert audit_options(module, variables(given)).values["pod_networks"] == [
            "10.9.0.0/16", "10.244.0.0/16", "10.245.0.0/16"]


def test_two_kinds_of_input_name_both_variables():
    joined = audit_options("floating_ip", variables({f"{MAPPINGS}__a": [], "calico_nat_floating_ip_objects__b": []}))
    assert joined.name_variables("parameters are mutually exclusive: mappings|objects|cluster").startswith(
        f"{MAPPINGS}__a and calico_nat_floating_ip_objects__b are mutually exclusive")


def test_mistakes_in_prefix_and_suffix_are_found():
    meant = {**dict.fromkeys(("nodnet_strict", "NODENET_STRICT", "node_net_strict", "nodenet__strict", "node_strict",
                              "nodenet_strict_mode"), "nodenet_strict"),
             "nodenet_plan_file": "nodenet_plan", "nodenet_probes__web": "nodenet_probes",
             **dict.fromkeys((f"{MAPPINGS}_web", "calico_nat_floating_ip_mapings__web"), f"{MAPPINGS}__web"),
             f"{MAPPINGS}__": MAPPINGS}
    others = [f"{name}__a_b" for name in ENTRY_LISTS] + ["node_serial", "kube_api_mode", "strict", "a__b"]
    assert dict(misspelled([*meant, *others])) == meant


@pytest.mark.parametrize(("values", "is_refused"), [
    ({"nodenet_strictt": True, "nodenet_strict": False}, True), ({"nodenet_probe": []}, True),
    ({"kube_nat_masquerade_al": True}, False), ({"kube_nat_masquerade_al": True, "nodenet_strict": "yes"}, True),
    ({"nodenet_plans": "plans", "nodenet_plan": "{{ nodenet_plans }}/plan.json"}, False),
    ({"nodenet_strict": True, f"{MAPPINGS}__a": [], "node_exporter_port": 9100}, False)])
def test_which_near_misses_stop_a_run(values, is_refused):
    if is_refused:
        with pytest.raises(ValueError, match=f"{next(iter(values))} is not a variable"):
            refuse_near_misses(variables(values))
    else:
        refuse_near_misses(variables(values))


@pytest.mark.parametrize(("name", "value", "current", "protects"), [
    ("nodenet_strict", True, None, True), ("nodenet_strict", "no", None, False), ("nodenet_strict", "yes", True, False),
    ("nodenet_strict", "{{ is_production }}", False, True), ("nodenet_commit_confirm", True, None, False),
    ("nodenet_commit_confirm", True, False, True), ("nodenet_probes", [], None, False),
    ("kube_nat_masquerade_all", True, None, False)])
def test_which_values_would_protect_a_window(name, value, current, protects):
    assert would_protect(name, value, current) == protects
