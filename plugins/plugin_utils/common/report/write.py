# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What all reports write: facts about the report, the page and the JUnit file."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from ansible.module_utils.common.yaml import yaml_load
from ansible.release import __version__ as ansible_version

from ..files import COLLECTION, make_report_folder, write_private
from ..runtime.awx import is_awx_job
from .earlier_files import PLAN_REPORT, READINESS_REPORT, VERIFY_REPORT, remove_report
from .junit import Case, error_cases, format_junit
from .page.content import Page
from .page.render import render_page

_TIME = "%Y-%m-%dT%H:%M:%SZ"


def begin_report(arguments: Mapping[str, Any], dest: Path) -> dict[str, Any]:
    """Replace the files of an earlier run by a JUnit file that says that this one has not finished."""
    name = READINESS_REPORT if arguments["readiness"] else VERIFY_REPORT if arguments["audit"] else PLAN_REPORT
    cases = error_cases(dict.fromkeys(arguments["hosts"], "the playbook stopped before its report. See its output"))
    paths = write_junit(dest, name, cases, {"created": about_report({})["created"]})
    remove_report(dest, name, arguments["keep"])
    return {"changed": False, **paths}


def page_line(paths: dict[str, str]) -> list[str]:
    """Return where the page is, unless none was written, or AWX will delete it."""
    return [f"Report: {paths['html']}"] if paths and not is_awx_job() else []


def about_report(snapshot: dict[str, Any]) -> dict[str, str]:
    """Return facts about a report for its readers."""
    return {"created": datetime.now(timezone.utc).strftime(_TIME),
            "source": str(snapshot.get("source") or "variables of the hosts"),
            "snapshot": str(snapshot.get("sha256") or "none"),
            "versions": ", ".join(f"{name} {version}" for name, version in tool_versions().items())}


def write_junit(folder: Path, name: str, cases: Iterable[Case], about: Mapping[str, str]) -> dict[str, str]:
    """Write the JUnit file, and return its path as a return value of the module."""
    make_report_folder(folder)
    path = str(folder / f"{name}.xml")
    write_private(path, format_junit(name, list(cases), about))
    return {"junit": path}


def write_page(page: Page, folder: Path, name: str) -> dict[str, str]:
    """Write the HTML page, and return its path as a return value of the module."""
    make_report_folder(folder)
    path = str(folder / name)
    write_private(path, render_page(page).encode())
    return {"html": path}


def tool_versions() -> dict[str, str]:
    """Return the versions of the collection and of Ansible, by name."""
    return {"metal.nodenet": collection_version(), "ansible-core": ansible_version}


def collection_version() -> str:
    """Return the version in ``MANIFEST.json`` of an installed collection, or in ``galaxy.yml`` of a checkout.

    A package of the collection can lack both files. Then the result is ``unknown``.
    """
    with suppress(OSError):
        return str(json.loads((COLLECTION / "MANIFEST.json").read_text())["collection_info"]["version"])
    with suppress(OSError):
        return str(yaml_load((COLLECTION / "galaxy.yml").read_text())["version"])
    return "unknown"
