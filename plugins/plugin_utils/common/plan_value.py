# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan as one word, which a job of AWX passes to the next one. Its characters mean nothing to Ansible or a shell."""

from __future__ import annotations

import base64
import hashlib
import json
import os
import re
import zlib
from collections.abc import Mapping
from typing import Any

from ...module_utils.messages import short_repr
from ...module_utils.stored.format import StateError
from ...module_utils.stored.formats import PLAN_VALUE
from .files import write_private
from .run_store import run_folder

#: The statistic that has the value.
STATISTIC = "nodenet_review_plan"
_PREFIX = "nodenet-plan:"
#: These stand for no plan. An empty value would pin nothing, and without one, that of an earlier job would stay.
INCOMPLETE, TOO_LARGE = f"{_PREFIX}incomplete", f"{_PREFIX}too-large"
MOST_CHARACTERS, _MOST_BYTES = 200_000, 1 << 27
INSTEAD = (f"The plan has more than {MOST_CHARACTERS:,} characters, so it cannot be passed on as {STATISTIC}. Review "
           "fewer hosts at once, or set nodenet_dir to a directory that outlasts the job, and nodenet_plan to the file "
           "in it")
_PROBLEMS = {INCOMPLETE: "the review has not read all its hosts, so it has no plan. Nothing was written. Review again",
             TOO_LARGE: INSTEAD}
#: Finds the value in a line of the statistics, such as ``"nodenet_review_plan": "nodenet-plan:eNq…",``.
_pasted = re.compile(rf"[^/]*?({_PREFIX}[\w\s-]*)[\\\"'`,\]}}\s]*").fullmatch
#: No file has a longer name.
_LONGEST_NAME = 255
#: The parts of a plan that a pin compares.
_PINNED = ("plan_format", "versions", "created", "hosts", "losses", "pins", "review")


def value_of_plan(plan: Mapping[str, Any]) -> str:
    """Return the value for the content of a plan.json."""
    if plan["failed"] or "preview" in plan:
        return INCOMPLETE
    pinned = {**{key: plan[key] for key in _PINNED if key in plan},
              "snapshot": {key: plan["snapshot"].get(key) for key in ("sha256", "objects_sha256", "format")}}
    data = json.dumps(PLAN_VALUE.stamp({"plan": pinned}), separators=(",", ":")).encode()
    value = _PREFIX + base64.urlsafe_b64encode(zlib.compress(data, 9)).decode().rstrip("=")
    return value if len(value) <= MOST_CHARACTERS else TOO_LARGE


def content_of(value: str) -> dict[str, Any]:
    """Return what a value stores. Raises ``ValueError`` and ``zlib.error``."""
    reader = zlib.decompressobj()
    data = reader.decompress(base64.urlsafe_b64decode(f"{value.removeprefix(_PREFIX)}=="), _MOST_BYTES)
    if not reader.eof:
        raise ValueError("it is cut off")
    content: dict[str, Any] = json.loads(data)
    return content


def pasted_value(text: str) -> str:
    """Return the value in a text that also has its quotes, brackets or name; empty if there is none."""
    match = _pasted(text)
    return "".join(match[1].split()) if match else ""


def plan_file(given: str) -> str:
    """Return the path of the plan in ``nodenet_plan``. A value gets a temporary file. Raises ``ValueError``."""
    if not (value := given.strip()).startswith(_PREFIX):
        if max(map(len, given.split("/"))) > _LONGEST_NAME:
            raise ValueError(f"nodenet_plan: {short_repr(value[:40])}… is too long for a path, and does not begin with "
                             f"{_PREFIX}. Give it only the value of {STATISTIC}, without quotes")
        return given
    if value in _PROBLEMS:
        raise ValueError(f"nodenet_plan: {_PROBLEMS[value]}")
    path = os.path.join(run_folder(), f"plan-{hashlib.sha256(value.encode()).hexdigest()}", STATISTIC)
    if not os.path.exists(path):
        try:
            plan = PLAN_VALUE.read(content_of(value), "nodenet_plan")["plan"]
        except StateError as error:
            raise ValueError(str(error)) from None
        except (ValueError, KeyError, zlib.error) as error:
            raise ValueError(f"nodenet_plan: this is no whole value of {STATISTIC}: {error}") from None
        os.makedirs(os.path.dirname(path), exist_ok=True)
        write_private(path, json.dumps(plan).encode())
    return path


def name_of_plan(path: str) -> str:
    """Return what messages call a result of ``plan_file``."""
    return STATISTIC if path.startswith(run_folder()) and os.path.basename(path) == STATISTIC else path
