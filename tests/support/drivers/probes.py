# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connections of ``nodenet_connect`` without Ansible."""

from __future__ import annotations

import json

from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import ProbeResponse
from ansible_collections.metal.nodenet.plugins.modules import connection_probe
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.survey import Survey
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.probes import Probes

from support.drivers.explain import follow, read_state

#: Only what is meant to fail waits so long. TCP repeats its first packet after one second.
SECONDS = 1.2


def run_request(node, request):
    """Return the response of a node."""
    result = node.run_module(connection_probe, {"request": json.dumps(request)})
    assert not result.get("failed"), result
    return ProbeResponse.from_json(json.loads(result["response"]))


def survey(items, nodes, pods=(), before_round=lambda number: None):
    """Return the summaries by node, and the requests of each round."""
    running, rounds = Survey(items, pods, list(nodes), [SECONDS] * 4), []
    while requests := running.next_requests():
        rounds.append(requests)
        before_round(len(rounds))
        running.receive({name: run_request(nodes[name], request) for name, request in requests.items()})
    return {name: {"node": name, **summary} for name, summary in running.summaries().items()}, rounds


def explain_with_packets(question, nodes, seconds=SECONDS, without_pods=(), is_hurried=True):
    """Return the answer of explain with ``nodenet_connect``. ``without_pods``: nodes on which nothing is sent.

    ``is_hurried``: connections that work are not spread over some seconds, which most tests need not wait for.
    """
    probes = Probes.of(question)
    probes.seconds = seconds
    if is_hurried:
        probes.duration = 0

    def state_of(name):
        state = read_state(nodes[name], question)
        if name not in without_pods:
            probes.on_node(question, name, lambda request: run_request(nodes[name], request))
        return state

    follower = follow(question, state_of)
    run_pursuit(probes.pursue(question, follower.paths, 10), nodes)
    return answer_of(follower, probes)


def run_pursuit(pursuit, nodes):
    """Return the observed paths. The nodes work one after the other, as with one fork."""
    while requests := pursuit.next_requests():
        pursuit.receive({name: run_request(nodes[name], request) for name, request in requests.items()})
    return pursuit.paths
