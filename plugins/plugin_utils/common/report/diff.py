# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds to the diff of a module what its lines do not show, and hides the diff of a task with ``diff: false``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible import context

from ....module_utils.messages import printable
from ....module_utils.trace.compare.traffic import unfinished_of
from .changes import format_options


def without_hidden_diff(result: dict[str, Any], task: Any) -> dict[str, Any]:
    """Return a result without its diff if the keyword ``diff`` of the task overrules ``--diff``.

    With ``--diff``, Ansible prints the diff of every result, whatever the keyword says. Without that option, it
    prints none for such a task, so the diff stays for users who register the result.
    """
    if context.CLIARGS.get("diff") and not task.diff:
        return {key: value for key, value in result.items() if key != "diff"}
    return result


def with_explained_diff(result: dict[str, Any], is_summarised: bool = False) -> dict[str, Any]:
    """Return a result that shows above its diff which options change, and what changes for connections.

    ``is_summarised``: a summary has the effects on connections, which one module cannot know alone.
    """
    lines = []
    if result.get("changed") and result.get("option_changes"):
        lines += ["Options that change:", *format_options(result["option_changes"])]
    if result.get("diff") and result.get("traffic") and not is_summarised:
        lines += ["What changes for connections:", *_traffic_lines(result["traffic"])]
    if not lines and result.get("changed") and result.get("diff") == []:
        lines = _other_changes(result)
    if not lines:
        return result
    return {**result, "diff": [{"prepared": "".join(f"# {printable(line)}\n" for line in lines)}, *result["diff"]]}


def _other_changes(result: Mapping[str, Any]) -> list[str]:
    """Return why a module without a diff is ``changed``."""
    lines = []
    if result.get("plan_sha256"):
        lines += ["Rules or sets change, but the diff cannot show that.", *result.get("notes", ())]
    if flows := result.get("plan", {}).get("flows", {}).get("removed"):
        lines.append(f"Connection-tracking flows to removed endpoints are deleted: {flows}.")
    if result.get("remembered"):
        lines.append("The last-applied configuration changes, from which the node restores its rules.")
    return lines or ["No rule changes. The node agent is upgraded."]


def _traffic_lines(traffic: Mapping[str, Any]) -> list[str]:
    lines = [change["text"] for change in traffic["changes"]]
    if traffic["count"] > len(lines):
        lines.append(f"{traffic['count'] - len(lines)} more changes")
    if not traffic["complete"]:
        lines.append(unfinished_of(traffic))
    return lines or ["no change for connections"]
