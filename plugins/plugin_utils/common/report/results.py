# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records module results on the controller, for reports about many hosts."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.finding import ERROR, NOTE, Code
from ....module_utils.harms.harm import HARMS
from ....module_utils.netfilter.diff_entry import DIFF_INDEX
from ....module_utils.reconcile.result import (
    CAUSES,
    DESIRED_SHA256,
    EXPOSURE,
    HELD_ADDRESSES,
    INGRESS_EDITS,
    JOINING_NODES,
    LEFT_NODES,
    NAMED_PODS,
    OBSTACLE,
    OLDER_OBJECTS,
    OWN_SHA256,
    REMOVES_ALL,
    RUNNING_PROGRAMS,
    SAME_OBJECTS,
    SHA256_BESIDE_PODS,
    STARTS_POD_SERVICE,
    SUMMARY,
)
from ....module_utils.reconcile.writer_change import WRITER_CHANGE
from ....module_utils.runs.module_exit import WRONG_CLUSTER
from ..files import write_private
from ..run_store import run_folder

#: The first word of the message about a failed connection.
UNREACHABLE = "unreachable"
#: The command that returns what a plan needs of a node besides its modules' results, and the name of that result.
OUTLOOK = "outlook"
#: The key of a recorded result that has the effects which the report refuses on that host.
REFUSED_EFFECTS = "refused_effects"
#: The key that has the subjects which it accepts there.
ACCEPTED = "accepted_subjects"
#: The value of ``fail_on`` that concerns plans.
CHANGES = "changes"

#: How many lines of a program's error message are shown.
_MAX_ERROR_LINES = 3
NODE_UNREACHABLE = Code("unreachable", ERROR, "Ansible cannot connect",
                        "Check the address of the node, SSH and the user")
NO_RESULT = Code("no-result", ERROR, "no task or slice has a result for the node",
                 "Audit this node. If it belongs to a slice, check why that job has no result")
SUSPICIOUS_INPUT = Code(
    "suspicious-input", NOTE, "a write would refuse this input, because it has no Services or no EndpointSlices",
    "Check the source of the cluster before you review or write")


def results_folder(path: str) -> Path:
    """Return the directory of the results. A relative path is below Ansible's temporary directory of this run."""
    return Path(run_folder(), os.path.expanduser(path))


class Recorder:
    """Writes the result of one task to ``<folder>/<host>/<module>.json``.

    The constructor deletes the result of an earlier run, which would otherwise remain if this task fails.
    """

    def __init__(self, folder: str, host: str, module: str) -> None:
        if host in ("", ".", "..") or "/" in host or "\0" in host:
            raise AnsibleActionFail(f"nodenet_results_dir: the host name {host!r} cannot be used as a directory name")
        self._folder = os.path.join(results_folder(folder), host)
        self._path = os.path.join(self._folder, module + ".json")
        # The result of an audit stands for those of all modules, and an outlook depends on them.
        for name in (module, "node_audit", OUTLOOK):
            with suppress(FileNotFoundError):
                os.unlink(os.path.join(self._folder, name + ".json"))

    def write(self, result: Mapping[str, Any]) -> None:
        """Write the result."""
        os.makedirs(self._folder, mode=0o700, exist_ok=True)
        write_private(self._path, json.dumps(recordable(result), default=str).encode())


def recordable(result: Mapping[str, Any]) -> dict[str, Any]:
    """Return a result without the task's arguments and Ansible's internal values."""
    content = {key: value for key, value in result.items() if key != "invocation" and not key.startswith("_ansible_")}
    if "warnings" in content:
        content["warnings"] = [warning_text(warning) for warning in content["warnings"]]
    return content


def without_index(result: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of a module or of an audit without what only reports need."""
    private = (DIFF_INDEX, SUMMARY, SAME_OBJECTS, CAUSES, LEFT_NODES, RUNNING_PROGRAMS, REMOVES_ALL, HELD_ADDRESSES,
               HARMS, OWN_SHA256, OLDER_OBJECTS, OBSTACLE, WRONG_CLUSTER, DESIRED_SHA256, WRITER_CHANGE,
               NAMED_PODS, SHA256_BESIDE_PODS, STARTS_POD_SERVICE, EXPOSURE, JOINING_NODES)
    public = {key: value for key, value in result.items() if key not in private}
    if INGRESS_EDITS in public:
        # The comparison of traffic leaves out what ingress entries drop.
        public.pop("traffic", None)
    if "modules" in public:
        public["modules"] = {name: without_index(fields) for name, fields in public["modules"].items()}
    return public


def error_of(result: Mapping[str, Any]) -> str:
    """Return the error message of a module's result in one line; empty if the module succeeded.

    If a module could not start, Ansible's message is general, and the node's own message is in ``module_stderr``.
    """
    if not result.get("failed"):
        return ""
    message = " ".join(str(result.get("msg") or "failed").split())
    output = str(result.get("module_stderr") or result.get("module_stdout") or "")
    lines = [line.strip() for line in output.splitlines() if line.strip()]
    # The message of an exception is the last line of its traceback.
    useful = lines[-1:] if any(line.startswith("Traceback") for line in lines) else lines[:_MAX_ERROR_LINES]
    return " ".join([message, *useful])


def warning_text(warning: Any) -> str:
    """Return the text of a warning, which is an object since ansible-core 2.19."""
    return str(getattr(getattr(warning, "event", None), "msg", warning))
