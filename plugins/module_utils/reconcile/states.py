# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options that all modules share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import AUTO
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import BACKENDS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import DEFAULT_PATH
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.effects import EFFECTS

STATES = ("present", "absent", "rendered", "gathered")


def common_arguments() -> dict[str, dict[str, Any]]:
    """Return the part of the argument spec that all modules share; see :class:`RunOptions`."""
    return {
        "state": {"type": "str", "choices": list(STATES), "default": "present"},
        "families": {"type": "list", "elements": "str", "choices": list(FAMILIES)},
        "backend": {"type": "str", "choices": [AUTO, *BACKENDS], "default": AUTO},
        "lock_timeout": {"type": "int", "default": 10},
        "takeover": {"type": "bool", "default": False},
        "verify": {"type": "bool", "default": True},
        "diff_limit": {"type": "int", "default": 5000},
        "state_dir": {"type": "path", "default": DEFAULT_PATH},
        "remember": {"type": "bool", "default": False},
        "guard": {"type": "str"},
        "expect_plan": {"type": "str"},
        "refuse": {"type": "list", "elements": "str", "choices": list(EFFECTS), "default": []},
        "saves": {"type": "path"},
    }


@dataclass(frozen=True)
class RunOptions:
    """The options that all modules share. The documentation fragment ``netfilter`` describes them."""

    state: str
    check_mode: bool
    families: Sequence[str] | None
    backend: str
    lock_timeout: int
    takeover: bool
    verify: bool
    diff_limit: int
    state_dir: str
    remember: bool
    guard: str | None
    expect_plan: str | None
    refuse: Sequence[str]
    saves: str | None

    @classmethod
    def from_params(cls, params: Mapping[str, Any], check_mode: bool) -> RunOptions:
        """Take the shared options from a module's parameters. Raises ``NetfilterError`` for invalid values."""
        check_numbers(params["lock_timeout"], params["diff_limit"])
        if params["saves"] and not (check_mode and params["state"] == "present"):
            raise NetfilterError("saves: saved rules can only be compared. Use check mode and state: present")
        values = {name: params[name] for name in common_arguments()}
        if params["saves"]:
            # A file has the rules of one backend.
            values["backend"] = AUTO
        return cls(check_mode=check_mode, **values)

    @property
    def is_audit(self) -> bool:
        """True if this run only compares. Other runs in check mode predict what a run that writes will do."""
        return self.check_mode and self.state == "present" and not (self.takeover or self.remember or self.saves)


def check_numbers(lock_timeout: int, diff_limit: int) -> None:
    """Raise ``NetfilterError`` if a number is out of range."""
    if lock_timeout < 1:
        raise NetfilterError(f"lock_timeout: {lock_timeout} seconds is too short. Use at least 1 second.")
    if diff_limit < 0:
        raise NetfilterError(f"diff_limit: {diff_limit} is negative. Use a number of lines, or 0 for no limit.")
