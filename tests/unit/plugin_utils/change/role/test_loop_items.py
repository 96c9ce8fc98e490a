# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which tasks in a loop keep the entries of the other items."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.loop_items import loop_options

LOOP = {"ansible_loop_var": "item", "item": "node1"}


def added(module, arguments, is_included=False, delegate_to=None):
    include = SimpleNamespace(vars=LOOP, _parent=None) if is_included else None
    task = SimpleNamespace(action=module, get_ds=lambda: {module: arguments}, module_defaults=[], _parent=include,
                           delegate_to=delegate_to)
    return loop_options(task, module, arguments, {**LOOP, "of_item": "{{ item }}"})


@pytest.mark.parametrize(("arguments", "place", "keeps"), [
    ({"cidrs": "{{ any }}"}, {}, True), ({"cidrs": []}, {}, False), ({"cidrs": []}, {"is_included": True}, True),
    ({"cidrs": "{{ item }}", "exclusive": True}, {}, False), ({"cidrs": "{{ item }}"}, {"delegate_to": "node1"}, False),
    ({"cluster": "{{ of_item }}"}, {}, True), ({"cluster": "{{ any }}"}, {"is_included": True}, False),
    ({"state": "absent"}, {"is_included": True}, False)])
def test_a_task_keeps_entries_if_the_items_can_differ(arguments, place, keeps):
    assert added("service_loop_block", arguments, **place) == ({"exclusive": False} if keeps else {})


def test_services_from_an_item_are_refused_unless_the_item_has_its_own_target():
    services = {"services": ["{{ of_item }}"]}
    with pytest.raises(AnsibleActionFail, match="services: each item of this loop"):
        added("kube_nat_chains", services)
    for other in ({"refuse": []}, {"families": ["{{ item }}"]}, {"services": "{{ any }}"}):
        assert added("kube_nat_chains", {**services, **other}) == {}
    assert added("kube_nat_chains", {"cluster": "{{ item }}"}) == {}
