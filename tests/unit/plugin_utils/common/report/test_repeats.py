# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warnings that several nodes or modules share."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import OtherProgram
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import about_others
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RUNNING_PROGRAMS
from ansible_collections.metal.nodenet.plugins.module_utils.runs.module_exit import WARNINGS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.rule_request import RuleRequests
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.repeats import (
    alike_on_all_nodes,
    join_modules,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options


@pytest.mark.parametrize("is_of_role", [False, True])
def test_only_in_a_role_all_nodes_have_one_warning_about_a_running_program(is_of_role):
    warnings = set()
    for pid in (812, 9):
        text = about_others([OtherProgram("kube-proxy", f"pid {pid}")]).evidence
        request = RuleRequests(None).request(Options({}, {}), None)
        result = request.explained({WARNINGS: [text], RUNNING_PROGRAMS: [[text, ["kube-proxy"]]], "msg": text})
        if is_of_role:
            result = alike_on_all_nodes(result)
        assert result["msg"] == text and result["warnings"] == list(dict(result[RUNNING_PROGRAMS]))
        warnings.update(result["warnings"])
    assert len(warnings) == (1 if is_of_role else 2)


def test_modules_share_a_warning_that_they_have_on_the_same_hosts():
    warnings = {"calico_masq: a: b": ["n1", "n2"], "other: a: b": ["n1", "n2"], "floating_ip: a: b": ["n1", "n2"],
                "kube_nat_chains: a: b": ["n1"]}
    assert join_modules(warnings) == {"calico_masq, floating_ip: a: b": ["n1", "n2"], "other: a: b": ["n1", "n2"],
                                      "kube_nat_chains: a: b": ["n1"]}
