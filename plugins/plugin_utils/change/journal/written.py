# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Enters what the steps without a guard write, and says what the command has written so far."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.messages import first_names, printable
from ....module_utils.reconcile.result import HELD_ADDRESSES
from ....module_utils.system.system_change import system_changes_in
from ...common.report.groups import only_stores
from ...common.report.output import show
from ...common.report.results import error_of
from .entries import all_entries, enter
from .records import AddressesHeld, OwnTaskWrote, StepEnded
from .result import describe_written


def enter_unguarded(host: str, results: Mapping[str, Mapping[str, Any]]) -> None:
    """Enter the outcome of steps that have run without a guard."""
    for name, result in results.items():
        enter(StepEnded(name, error=f"{name}: {error_of(result)}" if result.get("failed") else "",
                        is_changed=bool(result.get("changed")) and not result.get("rolled_back"),
                        only_stores=only_stores(result), system=system_changes_in(result)), host)


def note_own_task(host: str, module: str, result: Mapping[str, Any]) -> None:
    """Enter the real run of a module in a user's task, if it has changed rules."""
    if result.get("changed") and not (result.get("rolled_back") or only_stores(result)):
        enter(OwnTaskWrote(module), host)


def note_addresses(host: str, result: Mapping[str, Any], is_check: bool) -> None:
    """Enter which floating IPs a host has before and after a module."""
    if HELD_ADDRESSES not in result:
        return
    before, after = result[HELD_ADDRESSES]
    enter(AddressesHeld(before, before if is_check else after), host)
    if not is_check and (removed := [address for address in before if address not in after]):
        # A controller that is killed cannot say this at its end.
        show(printable(f"Floating IP {first_names(removed)}: removed from {host}."))


def written_so_far() -> str:
    """Return the sentence for a refusal, without its full stop."""
    return describe_written(all_entries())
