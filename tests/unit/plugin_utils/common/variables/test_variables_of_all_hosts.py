# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook looks at the variables of all its hosts before it changes the first one."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.node_cluster import warn_if_replaced
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.near_misses import (
    OF_ROLLBACK,
    refuse_near_misses_of_play,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables


def play(of_node1, of_node2, extra=()):
    hosts = {"node1": {"inventory_hostname": "node1", **of_node1}, "node2": {"inventory_hostname": "node2", **of_node2}}
    values = {**hosts["node1"], "hostvars": SimpleNamespace(raw_get=hosts.get), "ansible_play_hosts_all": [*hosts]}
    return Variables(values, Templar(None, values), extra)


@pytest.mark.parametrize(("values", "message"), [
    ({"nodenet_strictt": True}, "nodenet_strictt is not a variable"),
    ({"nodenet_strict": True, "kube_nat_masquerade_al": True}, "Did you mean kube_nat_masquerade_all[?] With")])
def test_a_near_miss_on_a_later_host_stops_the_first_one(values, message):
    with pytest.raises(ValueError, match=f"^node2: .*{message}.*No node was changed"):
        refuse_near_misses_of_play(play({}, values))


def test_only_a_near_miss_of_what_it_undoes_stops_a_rollback():
    refuse_near_misses_of_play(play({}, {"node_refusee": ["dropped"]}), OF_ROLLBACK)
    with pytest.raises(ValueError, match="Did you mean nodenet_hosts"):
        refuse_near_misses_of_play(play({}, {"nodenet_host": "node1"}), OF_ROLLBACK)


@pytest.mark.parametrize(("name", "extra", "is_warned"), [
    ("other.json", (), True), ("cluster.yml", (), False), ("other.json", ("nodenet_cluster_file",), False)])
def test_a_playbook_warns_if_the_inventory_gives_the_role_another_cluster(tmp_path, monkeypatch, name, extra,
                                                                          is_warned):
    shown, file = [], str(tmp_path / name)
    monkeypatch.setattr(Display(), "warning", shown.append)
    values = {"node_cluster": [str(tmp_path / "cluster.yml")], "nodenet_cluster_file": file}
    warn_if_replaced(play(values, values, extra), {"file": [file]})
    warning = "cluster.yml is ignored, because this run reads the cluster of nodenet_cluster_file"
    assert [warning in text for text in shown] == ([True] if is_warned else [])
