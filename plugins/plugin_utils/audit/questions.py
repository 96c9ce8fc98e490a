# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the task of a host ask the recorder, which has the credentials, for the current versions of workloads.

Question and answer are files in a directory beside the log.
"""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.cluster.workloads import POD, Workloads
from ..cluster.time_limit import TimeLimit
from ..files import file_errors, write_private
from ..workloads.api import read_workloads
from ..workloads.fields import WORKLOAD_RESOURCES
from ..workloads.versions import versions_of
from .change_log import PATIENCE, UNANSWERED

#: The suffixes of the directory and of its files.
QUESTIONS, _QUESTION, _ANSWER = ".questions", ".question", ".answer"
#: Seconds between two looks at the directory.
_PAUSE = 0.2


def answer_questions(log: str, api: Mapping[str, Any]) -> None:
    """Read the versions that hosts ask for. This is a thread of the recorder, and never returns."""
    while True:
        for question in Path(log + QUESTIONS).glob(f"*{_QUESTION}"):
            node, kinds = json.loads(question.read_bytes())
            question.unlink()
            write_private(str(question.with_suffix(_ANSWER)), json.dumps(_read_versions(api, node, kinds)).encode())
        time.sleep(_PAUSE)


def ask_versions(log: str, workloads: Workloads) -> tuple[dict[str, str], str]:
    """Return the current versions of the objects for a node, and why they are unknown if they are."""
    question = Path(log + QUESTIONS, uuid.uuid4().hex + _QUESTION)
    answer, deadline = question.with_suffix(_ANSWER), time.monotonic() + PATIENCE
    with file_errors("snapshot.changes"):
        write_private(str(question), json.dumps([workloads.node, workloads.kinds]).encode())
        while not answer.exists():
            if time.monotonic() > deadline:
                return {}, UNANSWERED
            time.sleep(_PAUSE)
        versions, problem = json.loads(answer.read_bytes())
        answer.unlink()
    return versions, problem


def _read_versions(api: Mapping[str, Any], node: str, kinds: Sequence[str]) -> tuple[dict[str, str], str]:
    resources = {kind: WORKLOAD_RESOURCES[kind] for kind in kinds}
    if pods := resources.get(POD):
        selectors = filter(None, (pods.field_selector, f"spec.nodeName={node}"))
        resources[POD] = pods._replace(field_selector=",".join(selectors))
    problems: list[str] = []
    try:
        items = read_workloads(api, resources, problems, TimeLimit(api))
    except ClusterFileError as error:
        return {}, str(error)
    return versions_of(items), "; ".join(problems)
