# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs one entry of ``nodenet_probes``, on the node or on the controller."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit
from urllib.request import proxy_bypass_environment  # type: ignore[attr-defined]

from ansible.errors import AnsibleConnectionFailure

from ....module_utils.messages import one_line
from ...common.report.results import error_of
from ...common.runtime.private_names import accepting_any_bytes, remove_sent_files, task_of
from ...common.runtime.python import run_on_node
from ..pin.probes import KINDS, ProbeCall, call_of

_PROXY_SCRIPT = 'printf "%s\\n" "${{{0}_proxy-${1}_PROXY}}" "${{no_proxy-$NO_PROXY}}"'


def run_probe(action: Any, task_vars: Mapping[str, Any], probe: Mapping[str, Any], kind: str) -> dict[str, Any]:
    """Return the result of the last attempt. A lost connection is a failure, so that the node is rolled back."""
    try:
        result = _repeat(action, task_vars, call_of(probe, kind))
        if result["failed"]:
            proxy = _proxy_note(action, task_vars, str(probe["url"])) if kind == "url" else ""
            result["msg"] = f"Run probe ({KINDS[kind]}): {probe['name']}: {_error(result)}{proxy}"
    except AnsibleConnectionFailure:
        target = task_of(action).delegate_to or task_vars["inventory_hostname"]
        return {"failed": True, "msg": f"probe {probe['name']}: {target} is unreachable"}
    # Ansible would print the module's exception instead of the message.
    return {**{key: value for key, value in result.items() if key not in ("ansible_facts", "exception")},
            "changed": False}


def _repeat(action: Any, task_vars: Mapping[str, Any], call: ProbeCall) -> dict[str, Any]:
    for attempt in range(call.attempts):
        if attempt:
            time.sleep(call.delay)
        try:
            with accepting_any_bytes(action):
                result = run_on_node(action, call.module, call.arguments, task_vars)
        finally:
            remove_sent_files(action)
        # The module command reports a failure only by its return code.
        result["failed"] = bool(result.get("failed") or result.get("rc"))
        if not result["failed"]:
            break
    return result


def _error(result: Mapping[str, Any]) -> str:
    """Return why a module has failed. Of a command that has run, that is its exit code and its last line."""
    if not (result.get("rc") and result.get("end")):
        return error_of(result)
    lines = str(result.get("stderr") or result.get("stdout") or "").strip().splitlines()
    return ": ".join([f"non-zero return code {result['rc']}", *map(one_line, lines[-1:])])


def _proxy_note(action: Any, task_vars: Mapping[str, Any], url: str) -> str:
    """Return a sentence about the proxy that a request has used, without its login; empty if it has used none."""
    with suppress(ValueError):
        scheme, host = urlsplit(url)[:2]
        if scheme in ("http", "https"):
            # Only a module has the environment of the request.
            command = {"argv": ["sh", "-c", _PROXY_SCRIPT.format(scheme, scheme.upper())],
                       "expand_argument_vars": False}
            result = _repeat(action, task_vars, ProbeCall("ansible.builtin.command", command, 1, 0))
            proxy, _newline, exceptions = str(result.get("stdout", "")).partition("\n")
            if proxy and not proxy_bypass_environment(host.rpartition("@")[2], {"no": exceptions}):
                return (f". The request went to the proxy {one_line(proxy.rpartition('@')[2])} from {scheme}_proxy. "
                        "To connect directly, add its host to no_proxy")
    return ""
