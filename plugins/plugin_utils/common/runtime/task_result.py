# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hides how versions of ansible-core differ in the results of tasks, and in what callback plugins get of them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from ansible.release import __version__ as ansible_version

from ..command_state import STATE

_VERSION = tuple(int(part) for part in ansible_version.split(".")[:2])
#: Since this version, callbacks get results in which each value of a vault is masked, also inside names and paths.
_MASKS_SECRETS = (2, 22)
#: Since this version, an action that returns ``skipped`` is deprecated.
_DEPRECATES_SKIPPED = (2, 23)


def shown_as_skipped(is_skipped: bool = True) -> dict[str, Any]:
    """Return what lets Ansible print a task as skipped, if it supports that. No decision may depend on it."""
    if is_skipped and _VERSION < _DEPRECATES_SKIPPED:
        return {"skipped": True}
    return {}


def keep_unmasked(task: Any, host: str, content: Mapping[str, Any]) -> None:
    """Store the result of a task for ``TaskResult.take_unmasked``."""
    if _VERSION >= _MASKS_SECRETS:
        STATE.unmasked_results.set(f"{task._uuid} {host}", content)


def masked(text: str) -> str:
    """Mask the secrets in a text. Ansible does that when it prints, but misses one that was split into lines."""
    if _VERSION < _MASKS_SECRETS:
        return text
    from ansible.module_utils.secrets import mask_secrets

    return str(mask_secrets(text))


class TaskResult(NamedTuple):
    """The end of a task on one host."""

    host: str
    task: Any
    content: Any

    @classmethod
    def of(cls, result: Any) -> TaskResult:
        """Convert the argument of a callback."""
        if hasattr(result, "result"):
            return cls(result.host.get_name(), result.task, result.result)
        # Only ansible-core 2.18 needs these names. Version 2.23 deprecates them.
        return cls(result._host.get_name(), result._task, result._result)

    def take_unmasked(self) -> Mapping[str, Any]:
        """Return the content as the task has returned it, if it has called ``keep_unmasked``. This works only once."""
        key = f"{self.task._uuid} {self.host}"
        content = STATE.unmasked_results.get(key) if _VERSION >= _MASKS_SECRETS else None
        if content is None:
            return dict(self.content)
        STATE.unmasked_results.discard(key)
        return content
