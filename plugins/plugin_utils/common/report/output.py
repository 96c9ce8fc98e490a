# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints a report at the end of the output, or at once."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Container, Iterator
from contextlib import suppress

from ansible import constants as C
from ansible.utils.color import stringc
from ansible.utils.display import Display

from ....module_utils.messages import printable
from ..command_state import STATE
from ..runtime.awx import is_under_runner
from ..runtime.private_names import display_lock
from ..runtime.task_result import masked
from ..scenario_log import add_to_scenario_log

#: Whether that plugin has been loaded. It is loaded before Ansible forks the processes that run the tasks.
printed_at_end = False
#: The stdout callbacks that print text for people. The output of any other may be parsed, such as JSON.
_TEXT_CALLBACKS = {"default", "minimal", "oneline", "awx_display", "debug", "yaml", "dense", "unixy", "selective",
                   "skippy", "counter_enabled", "default_without_diff", "diy", "tasks_only", "timestamp"}
_STDOUT, _STDERR = 1, 2
#: The most characters that one event of ansible-runner gets, with its colour codes. AWX lists only the first 1,024.
_EVENT_SIZE = 1000
#: Ansible runs in a terminal there, so each line of an event ends with these characters.
_LINE_END = "\r\n"
#: Ansible prints the message of a failed task with the task's other results, so a longer one may not fit its event.
_SHORT_FAILURE = 400
#: A line that ``stringc`` has coloured, such as ``ESC[0;31m`` ``LOSS …`` ``ESC[0m``.
_COLOURED = re.compile(r"(\x1b\[[\d;]+m)(.*)(\x1b\[0m)")


def show(text: str, on_stderr: bool = False) -> None:
    """Print text for people: to standard output, or to standard error if the stdout callback has another format.

    ansible-runner makes one event of each call of ``display``, so there the text is printed in pieces.
    """
    add_to_scenario_log(text)
    for piece in _events(masked(text)) if is_under_runner() else [text]:
        Display().display(piece, stderr=on_stderr or _shows_on_stderr())


def show_long_failure(host: str, message: str) -> None:
    """Repeat the message of a failed task, if AWX may cut it. Its end can have the names to accept."""
    if is_under_runner() and len(message) > _SHORT_FAILURE:
        line = f"The whole message of {host}: {message}"
        show_report([line], red=[line])


def _events(text: str) -> Iterator[str]:
    """Yield a text in pieces that each fit an event, and end with a line break."""
    piece, size = "", 0
    for whole_line in text.removesuffix("\n").split("\n"):
        for line in _short_lines(whole_line):
            if size + len(line) + len(_LINE_END) > _EVENT_SIZE:
                yield piece
                piece, size = "", 0
            piece += f"{line}\n"
            size += len(line) + len(_LINE_END)
    yield piece


def _short_lines(line: str) -> Iterator[str]:
    """Yield a line, or its parts if it fits no event. Each has the colour, and ends at a space or comma if it can."""
    coloured = _COLOURED.fullmatch(line)
    colour, text, reset = coloured.groups() if coloured else ("", line, "")
    width = _EVENT_SIZE - len(colour + reset + _LINE_END)
    while len(text) > width:
        end = max(text.rfind(separator, 0, width) for separator in " ,") + 1 or width
        yield colour + text[:end] + reset
        text = text[end:]
    yield colour + text + reset


def show_beside_pipe(lines: list[str]) -> None:
    """Write lines to the terminal, or else to standard error, unless ``show`` prints there.

    Ctrl-C also ends ``tee``. A write to its pipe may still succeed, so no error tells that the text is lost.
    """
    shown = _STDERR if _shows_on_stderr() else _STDOUT
    if not lines or os.isatty(shown):
        return
    data = "\n".join(["", *lines, ""]).encode(errors="replace")
    with suppress(OSError), open(os.open("/dev/tty", os.O_WRONLY | os.O_NOCTTY), "wb") as terminal:
        terminal.write(data)
        return
    with suppress(OSError):
        if not os.path.sameopenfile(shown, _STDERR):
            os.write(_STDERR, data)


def _shows_on_stderr() -> bool:
    return C.DEFAULT_STDOUT_CALLBACK.rpartition(".")[2] not in _TEXT_CALLBACKS


def flush() -> None:
    """Write what the main process has printed. In a pipe or file, it otherwise appears only with the next task."""
    # Ansible holds this lock while it forks, so no task inherits a stream that another thread has locked.
    with display_lock(), suppress(OSError):
        sys.stdout.flush()


def print_report(lines: list[str], red: Container[str] = ()) -> None:
    """Print the lines, unless the callback plugin does it at the end.

    ``red``: the lines that get the colour of errors, if Ansible uses colours.
    """
    if printed_at_end:
        STATE.waiting_report.set(_report_text(lines, red))
    else:
        show_report(lines, red)


def take_report() -> str:
    """Return the text that ``print_report`` has left for the callback plugin since the last call; empty if none."""
    text = STATE.waiting_report.get() or ""
    if text:
        STATE.waiting_report.clear()
    return text


def show_report(lines: list[str], red: Container[str] = ()) -> None:
    """Print the lines at once. Ansible would quote and wrap them if it printed them as part of a result."""
    show(f"\n{_report_text(lines, red)}")


def _report_text(lines: list[str], red: Container[str]) -> str:
    return "".join(f"{stringc(printable(line), C.COLOR_ERROR) if line in red else printable(line)}\n" for line in lines)
