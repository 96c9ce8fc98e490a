# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules of the last run are computed within the limits of the present task."""

from __future__ import annotations

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.agent import last_rules
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.module import FLOATING_IP
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import ARGUMENTS


def test_the_present_task_limits_the_wait_for_the_lock(tmp_path, monkeypatch):
    waits = []

    def locked(seconds):
        waits.append(seconds)
        raise NetfilterError("locked")

    validator = ArgumentSpecValidator(ARGUMENTS["floating_ip"]["argument_spec"])
    params = validator.validate({"mappings": [], "state_dir": str(tmp_path), "lock_timeout": 2}).validated_parameters
    monkeypatch.setattr(last_rules, "other_readable_params", lambda *_arguments: {**params, "lock_timeout": 60})
    monkeypatch.setattr(last_rules, "CheckModeState", locked)
    assert last_rules._last_rules(FLOATING_IP, FLOATING_IP.options.from_params(params)) == []
    assert waits == [2]
