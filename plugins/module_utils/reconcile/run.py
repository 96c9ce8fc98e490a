# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Carry out one run of a module: read the input and the node, then do what ``state`` asks for."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import chain
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import Dataplane, DataplanePlan
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import reconcile
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.replacement import Replacement


class RunResult(NamedTuple):
    """The module's result, and what the node may store of the run."""

    result: dict[str, Any]
    warnings: Sequence[str] = ()
    #: The plan, and that for the other dataplane if the run has looked at it. Empty if nothing was compared.
    plans: Sequence[DataplanePlan] = ()


def run(context: RunContext, build: Callable[[], Dataplane], warn: Callable[[str], None],
        before_write: Callable[[], None] = lambda: None) -> RunResult:
    """Carry out any state in any dataplane.

    ``build`` reads the module's input. ``before_write`` is called before the first change. It raises an exception to
    prevent it.

    Raises ``NetfilterError``, and what ``build`` raises for invalid input.
    """
    options = context.options
    with context.timer.phase("input"):
        dataplane = build()
    with _reporting(warn, dataplane.warnings, context.warnings):
        if options.state == "rendered":
            return RunResult({"changed": False, "rendered": dataplane.render(options.families or FAMILIES)})
        if options.state == "gathered":
            return RunResult({"changed": False, "gathered": dataplane.gather(context),
                              "timings": context.timer.timings})
        plan = dataplane.plan(context)
        removal = None if dataplane.replaces is None else dataplane.replaces.removal(context)
        result = reconcile(Replacement(plan, removal, context) if removal else plan, dataplane.other_programs, context,
                           before_write)
        return RunResult(result, tuple(dict.fromkeys((*dataplane.warnings, *context.warnings))),
                         [plan] if removal is None else [plan, removal])


@contextmanager
def _reporting(warn: Callable[[str], None], *warnings: Iterable[str]) -> Iterator[None]:
    """Report the warnings at the end of the block, also if it fails."""
    try:
        yield
    finally:
        for warning in dict.fromkeys(chain(*warnings)):
            warn(warning)
