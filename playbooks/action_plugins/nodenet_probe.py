# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of apply.yml that runs one probe, on the node or on the controller."""

from __future__ import annotations

import time
from typing import Any

from ansible.errors import AnsibleConnectionFailure
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.probes import KINDS, ProbeCall, call_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.python import run_on_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step


class ActionModule(Step):
    """Repeat a probe until it succeeds, and fail if it never does."""

    _requires_connection = True
    ARGUMENTS = {"probe": {"type": "dict", "required": True}, "kind": {"choices": list(KINDS), "required": True}}

    def step(self, probe: dict[str, Any], kind: str) -> dict[str, Any]:
        """Return the result of the last attempt. A lost connection is a failure, so that the node is rolled back."""
        try:
            result = self._repeat(call_of(probe, kind))
        except AnsibleConnectionFailure:
            target = self._task.delegate_to or self.host
            return {"failed": True, "msg": f"probe {probe['name']}: {target} is unreachable"}
        if result.get("failed"):
            result["msg"] = f"Run probe ({KINDS[kind]}): {probe['name']}: {error_of(result)}"
        result.pop("ansible_facts", None)
        return {**result, "changed": False}

    def _repeat(self, call: ProbeCall) -> dict[str, Any]:
        for attempt in range(call.attempts):
            if attempt:
                time.sleep(call.delay)
            try:
                result = run_on_node(self, call.module, call.arguments, self.variables.raw)
            finally:
                self._remove_tmp_path(self._connection._shell.tmpdir)
            # The module command reports a failure only by its return code.
            result["failed"] = bool(result.get("failed") or result.get("rc"))
            if not result["failed"]:
                break
        return result
