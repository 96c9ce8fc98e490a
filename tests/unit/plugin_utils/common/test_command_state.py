# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the processes of one command share."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.command_state import STATE


def test_fields_are_apart_and_tell_an_empty_value_from_none(tmp_path, monkeypatch):
    monkeypatch.setattr("ansible.constants.DEFAULT_LOCAL_TMP", str(tmp_path))
    STATE.awaited_hosts.set("../node2", [])
    STATE.awaited_hosts.set("node1", ["../node2"])
    STATE.asked_hosts.add("node1")
    STATE.has_node.set(False)
    assert list(STATE.awaited_hosts.all().items()) == [("../node2", []), ("node1", ["../node2"])]
    assert (STATE.awaited_hosts.get("../node2"), STATE.awaited_hosts.get("node3")) == ([], None)
    assert (STATE.has_node.get(), STATE.has_early_entry.get()) == (False, None)
    STATE.awaited_hosts.discard("node1")
    assert "node1" not in STATE.awaited_hosts and STATE.asked_hosts.all() == ["node1"]
    assert not STATE.hosts_to_ask.all()
