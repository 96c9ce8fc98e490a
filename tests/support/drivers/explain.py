# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook ``explain`` without Ansible."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import STATE_REQUEST, pack, state_in
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.cause import NOT_DIAGNOSED, Cause
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.follow import Follower
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.nodes import (
    proxy_params,
    state_request,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up


def read_state(node, question=None):
    """Return the state of a node, as the playbook reads it. With a question, it has the pods at both ends."""
    request = state_request(question) if question else STATE_REQUEST
    return state_in(node.run_module(node_audit, {"request": pack(request)})["response"])


def follow(question, state_of, **options):
    """Return a follower that has found all paths. ``state_of`` returns None for a node that cannot be read."""
    follower = Follower(question)
    while follower.waiting:
        node = follower.waiting[0]
        if state := state_of(node):
            follower.enter(node, state, proxy_params(options))
        else:
            follower.give_up(node, Cause(NOT_DIAGNOSED, "the test has no state of this node"))
    return follower


def explain(items, state_of, source, service, frontend="", via="", **options):
    """Return the answer to a question."""
    question = look_up(parse_names(source, service), items, frontend, via)
    return answer_of(follow(question, state_of, **options), {})


def codes_of(answer, node):
    """Return the codes of an answer's findings about one node."""
    return {finding.code for finding, nodes in answer.findings.items() if node in nodes}
