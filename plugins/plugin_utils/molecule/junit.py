# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The JUnit file of a user's scenario."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path

from ..common.report.junit import ERROR, FAILURE, SKIPPED, Case, format_junit
from .checks import Check, FailureCause
from .plan import Plan, failure_lines
from .settings import ScenarioError

FILE_NAME = "nodenet-junit.xml"


def write_cases(directory: Path, cases: Sequence[Case]) -> None:
    """Replace the file in the directory of a scenario. Raises ``ScenarioError``."""
    path = directory / FILE_NAME
    try:
        # The old file can belong to another user.
        path.unlink(missing_ok=True)
        path.write_bytes(format_junit("molecule", cases, {"created": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"}))
    except OSError as error:
        raise ScenarioError(f"cannot write {path}: {error.strerror}") from None


def write_error(directory: Path, step: str, *details: str) -> None:
    """Replace the file by one that says why a step has no result."""
    write_cases(directory, [Case(f"step {step}", ERROR, "failed", details)])


def variable_cases(problems: Mapping[str, Sequence[str]]) -> list[Case]:
    """Return a case for each host with wrong variables."""
    return [Case(f"{host}: variables", FAILURE, "wrong variable", lines) for host, lines in problems.items()]


def verify_cases(plan: Plan, failed: Sequence[tuple[Check, str]],
                 causes: Mapping[int, FailureCause] | None = None) -> Iterator[Case]:
    """Yield a case for each check, for each host without a container, and for each reason to leave something out."""
    results, causes = {id(check): result for check, result in failed}, causes or {}
    for check in (*plan.checks.all, *(check for check, _reason in plan.checks.failed)):
        if id(check) in results:
            details = [line.strip() for line in failure_lines(check, results[id(check)], causes.get(id(check)))]
            yield Case(f"{check.host}: {check.name}", FAILURE, "failed", details)
        else:
            yield Case(f"{check.host}: {check.name}", "", "", [])
    failed_hosts = {check.host for check, _result in failed}
    for host, tested in plan.hosts.same_as.items():
        yield Case(f"{host}: variables", SKIPPED if tested in failed_hosts else "", "not tested",
                   [f"the same variables as {tested}"])
    for host, reason in plan.hosts.untested.items():
        yield Case(f"{host}: variables", SKIPPED, "not tested", [reason])
    for reason, names in plan.checks.left_out.items():
        yield Case(f"left out: {reason}", SKIPPED, "not tested", [", ".join(sorted(names))])
