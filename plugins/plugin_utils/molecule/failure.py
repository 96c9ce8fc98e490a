# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says why a step of a user's scenario has failed, and what helps. An unknown cause gets no advice."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .settings import ScenarioError

#: The variable of the environment that names the file for a ``FailedTask``.
FAILURE_FILE = "NODENET_FAILURE_FILE"
_MOST_CHARACTERS, _LAST_LINES = 1000, 20
_NOT_FOUND_BY_SHELL, _NO_SUCH_FILE = 127, 2
_INSTALLING = ("apt", "package")
#: These modules need a network, or the kernel of a real machine.
_NOT_IN_CONTAINERS = ("apt_key", "apt_repository", "deb822_repository", "get_url", "git", "modprobe", "mount", "pip",
                      "reboot", "subversion", "uri")
_SKIP = "give it the tag molecule-notest, or add one of its tags to skip_tags in settings.yml"
_ADD_PACKAGE = "add its Debian package to the file packages beside molecule.yml"
_VAULT = ("A value is encrypted with Ansible Vault, and this run has no password for it. Set "
          "ANSIBLE_VAULT_PASSWORD_FILE to the absolute path of a file with that password")
#: Ansible gives a callback no type of an error, and calls none for a file of variables.
_is_of_vault = re.compile("no vault secrets|Decryption failed|undecryptable|vault password .*must be").search
_error_in = re.compile(r"(?m)^(?:\[ERROR\]:|ERROR!) *(.*)").search


class Failure(NamedTuple):
    """Why a step has failed. Sentences have no full stop."""

    cause: str
    advice: Sequence[str] = ()
    #: Lines of output.
    details: Sequence[str] = ()

    @classmethod
    def of(cls, error: Exception) -> Failure:
        """Describe any error of a step."""
        if isinstance(error, StepFailed):
            return error.failure
        cause, *details = str(error).splitlines() or [repr(error)]
        if cause.endswith(":") and details:
            cause = f"{cause} {details.pop(0)}"
        return cls(cause, details=details)


class StepFailed(ScenarioError):
    """A step has failed, and the log already has the details. ``lines``: the output of its playbook."""

    def __init__(self, failure: Failure, lines: Sequence[str] = ()) -> None:
        super().__init__(". ".join([failure.cause, *failure.advice]))
        self.failure, self.lines = failure, lines


class FailedTask(NamedTuple):
    """The task that has ended a playbook."""

    host: str
    name: str
    module: str
    message: str
    lacks_program: bool

    @classmethod
    def of(cls, host: str, name: str, action: str, result: Mapping[str, Any]) -> FailedTask:
        """``result``: as a callback gets it, so without the content of a task that has ``no_log``."""
        items = [item for item in result.get("results") or () if isinstance(item, Mapping) and item.get("failed")]
        result, module = items[0] if items else result, action.rpartition(".")[2]
        # A program that has run has a duration, whatever its exit code is.
        is_not_started = module == "command" and result.get("rc") == _NO_SUCH_FILE and not result.get("delta")
        message = " ".join(str(result[key]) for key in ("msg", "stderr") if result.get(key))
        return cls(host, name, module, message[:_MOST_CHARACTERS],
                   is_not_started or (module == "shell" and result.get("rc") == _NOT_FOUND_BY_SHELL))

    @property
    def advice(self) -> list[str]:
        """What makes it pass in a container; nothing if that is unknown."""
        if _is_of_vault(self.message):
            return [_VAULT, f"If the job must not have the password, the task cannot run: {_SKIP}"]
        if self.module in _INSTALLING:
            return [f"A container cannot download what this task installs: {_ADD_PACKAGE}. To leave the task out, "
                    f"{_SKIP}"]
        if self.lacks_program:
            return [f"The container lacks the program of this task: {_ADD_PACKAGE}. To leave the task out, {_SKIP}"]
        if self.module in _NOT_IN_CONTAINERS:
            return [f"This task cannot work in a container: {_SKIP}"]
        return []


def undo_advice(edits: Sequence[str]) -> str:
    """Return the first way out of a failure that some edits cause."""
    return f"If that is a mistake, correct or undo {'these edits' if edits[1:] else 'this edit'}"


def playbook_failure(problem: str, task: FailedTask | None, lines: Sequence[str]) -> Failure:
    """``problem`` begins the cause. ``task``: None if Ansible has ended by itself. ``lines``: its output."""
    if task:
        return Failure(f"{problem}: on {task.host}, in the task {task.name}: {task.message}".rstrip(":. "), task.advice)
    output = "\n".join(lines)
    error = _error_in(output)
    cause = f"{problem}: {error[1].rstrip(':. ')}" if error else problem
    return Failure(cause, [_VAULT] if _is_of_vault(output) else [], lines[-_LAST_LINES:])
