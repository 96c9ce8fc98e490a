# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says why a step of a user's scenario has failed, and what helps. An unknown cause gets no advice."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any, NamedTuple

from ...module_utils.cluster.lenient import list_or_empty
from ..common.files import COLLECTION
from .playbook.shown_tasks import ShownTask
from .settings import ScenarioError

#: The variable of the environment that names the file for a ``FailedTask``.
FAILURE_FILE = "NODENET_FAILURE_FILE"
#: With this variable of the environment, the terminal also gets Ansible's own output.
FULL_OUTPUT = "NODENET_FULL_OUTPUT"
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
_WITHHELD = ("The message is not shown, because it can have decrypted values. To read it, run Molecule on your own "
             f"machine with {FULL_OUTPUT}=true")
_ERROR = re.compile(r"^(?:\[ERROR\]:|ERROR!) *")
_origins = re.compile(r"(?:Origin: |The error appears to be in ')(/[^:'\n]+)(?::|': line )(\d+)").findall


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


def result_parts(result: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the results of the items of a loop, and then that of the whole task."""
    return [*(item for item in list_or_empty(result.get("results")) if isinstance(item, Mapping)), result]


def _failed_part(result: Mapping[str, Any]) -> Mapping[str, Any]:
    return next((part for part in result_parts(result) if part.get("failed") or part.get("unreachable")), result)


def failure_message(result: Mapping[str, Any]) -> str:
    """Return why a task has failed. It can have any value of that task."""
    part = _failed_part(result)
    return " ".join(str(part[key]) for key in ("msg", "reason", "stderr", "module_stderr") if part.get(key))


class FailedTask(NamedTuple):
    """The task that has ended a playbook."""

    host: str
    #: The fields of its ``ShownTask``.
    name: str
    place: str
    is_ours: bool
    module: str
    message: str
    lacks_program: bool

    @classmethod
    def of(cls, host: str, shown: ShownTask, action: str, result: Mapping[str, Any]) -> FailedTask:
        """``result``: as a callback gets it, so without the content of a task that has ``no_log``."""
        part, module = _failed_part(result), action.rpartition(".")[2]
        # A program that has run has a duration, whatever its exit code is.
        is_not_started = module == "command" and part.get("rc") == _NO_SUCH_FILE and not part.get("delta")
        return cls(host, *shown, module, failure_message(result)[:_MOST_CHARACTERS],
                   is_not_started or (module == "shell" and part.get("rc") == _NOT_FOUND_BY_SHELL))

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


class PlaybookOutput(NamedTuple):
    """What a playbook has printed, in lines without colours."""

    #: See ``common/scenario_log.py``.
    log: Sequence[str]
    #: Ansible's own output, which can have any value.
    full: Sequence[str]
    #: Whether it had a vault password. Then no text of ``full`` is repeated, and no message of a user's task.
    can_decrypt: bool


def playbook_failure(problem: str, task: FailedTask | None, output: PlaybookOutput) -> Failure:
    """``problem`` begins the cause. ``task``: None if Ansible has ended by itself."""
    if task is None:
        return _failure_without_task(problem, output)
    cause = f"{problem}: on {task.host}, in the task {task.name}"
    if task.is_ours or not output.can_decrypt:
        return Failure(f"{cause}: {task.message}".rstrip(":. "), task.advice)
    return Failure(_at(cause, task.place or _origin(output.full)), [*task.advice, _WITHHELD])


def _failure_without_task(problem: str, output: PlaybookOutput) -> Failure:
    if own := _last_error(output.log):
        return Failure(_with_error(problem, own))
    error = _last_error(output.full)
    advice = [_VAULT] if _is_of_vault("\n".join(error)) else []
    if output.can_decrypt:
        return Failure(_at(problem, _origin(error)), [*advice, _WITHHELD])
    if error:
        return Failure(_with_error(problem, error), advice, error[:_LAST_LINES])
    # Once a play has started, the output can have the diffs of other tasks.
    return Failure(problem, details=() if output.log else output.full[-_LAST_LINES:])


def _last_error(lines: Sequence[str]) -> list[str]:
    """Return the lines of the last error, up to the next task or diff."""
    starts = [number for number, line in enumerate(lines) if _ERROR.match(line)]
    if not starts:
        return []
    return list(takewhile(lambda line: not line.startswith(("PLAY ", "TASK ", "RUNNING ", "--- ")), lines[starts[-1]:]))


def _with_error(problem: str, error: Sequence[str]) -> str:
    return f"{problem}: {_ERROR.sub('', error[0])}".rstrip(":. ")


def _origin(lines: Sequence[str]) -> str:
    """Return the last file and line that Ansible's errors name. The name of an existing file is no secret."""
    places = [f"{path}:{line}" for path, line in _origins("\n".join(lines))
              if os.path.isfile(path) and not Path(path).resolve().is_relative_to(COLLECTION)]
    return places[-1] if places else ""


def _at(cause: str, place: str) -> str:
    return f"{cause} ({place})" if place else cause
