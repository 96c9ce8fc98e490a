# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the audit and ``explain`` about a ``TunnelCluster``."""

from __future__ import annotations

import re

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.pairs import Predictions

from support.drivers.explain import explain
from support.drivers.network_audits import alarms_of, audit_states, captured, states_of


class Seen:
    """What the audit and ``explain`` make of a cluster. ``only``: the nodes that can be read."""

    def __init__(self, cluster, only=None, edit=None):
        captures = captured({name: host for name, host in cluster.nodes.items() if not only or name in only})
        if edit:
            edit(captures)
        self.items, self.states = cluster.items, states_of(captures)
        self.report = audit_states(self.items, self.states, cluster.folder)
        self.alarms, self.predictions = alarms_of(self.report), Predictions(self.report.summaries)

    def explain(self, source="10.244.1.20", destination="default/web2"):
        return explain(self.items, self.states.get, source, destination)

    def check(self, host, code, pattern, word="no", also=(), **question):
        """Check that a host has the only alarm, and that the answer names the same cause."""
        assert self.alarms.keys() == {(host, code), *also}, self.alarms
        assert re.search(pattern, self.alarms[host, code].evidence), self.alarms
        answer = self.explain(**question)
        assert answer.word == word, answer.summary
        assert any(finding.code == code and re.search(pattern, finding.evidence) for finding in answer.findings), (
            answer.findings)
        return self.alarms[host, code]


def object_of(cluster, kind, name):
    return next(item for item in cluster.items if (item["kind"], item["metadata"]["name"]) == (kind, name))


def everywhere(cluster, script):
    for name in cluster.nodes:
        cluster.run(name, script.replace("@", name[-1]))


def check_healthy(cluster):
    assert cluster.connects("client1", "10.96.0.2")
    assert cluster.downloads("client1", 2)
    seen = Seen(cluster)
    assert seen.alarms == {}
    assert seen.explain().word == "yes", seen.explain().summary
    assert seen.predictions.is_known("node1", "node2")
    assert seen.predictions.of("node1", "node2") is None
