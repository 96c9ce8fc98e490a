# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the examples of a page of the manual as they are written.

A comment on the line before a code block says what the block is. Other blocks are ignored.

    <!-- file: NAME -->   the content of a file
    <!-- append: NAME --> lines for the end of a file
    <!-- run -->          shell commands, each of which must succeed
    <!-- run: fails -->   shell commands of which the last must fail
    <!-- output -->       what the last block of commands has printed. A line ``...`` stands for any number of lines,
                          and ``...`` within a line for any text

``<!-- setup: COMMANDS -->`` runs commands that the reader does not see. It can have several lines.

All commands of a page run in one shell, in an empty directory. The shell has its own network, processes, ``/run`` and
home directory, in which the collection is installed.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from support.drivers.role import driven_command
from support.harness import preloading

_BLOCK = re.compile(r"^<!-- (?P<kind>file|append|run|output)(?:: (?P<argument>\S+))? -->\n```\w*\n(?P<text>.*?)^```$"
                    r"|^<!-- setup:(?P<setup>.*?)-->$", re.MULTILINE | re.DOTALL)
_MARK = re.compile(r"<!--\s*(?:file|append|run|output|setup)\b")
_OMITTED = "..."
_ISOLATED = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")


class PageBlock(NamedTuple):
    """A marked block of a page."""

    kind: str
    argument: str
    text: str
    #: The positions of the text in the page.
    span: tuple[int, int]


def blocks_of(page: str) -> list[PageBlock]:
    """Return the marked blocks of a page in their order."""
    blocks = [PageBlock(match["kind"], match["argument"] or "", match["text"], match.span("text")) if match["kind"]
              else PageBlock("run", "", match["setup"], match.span("setup")) for match in _BLOCK.finditer(page)]
    assert len(blocks) == len(_MARK.findall(page)), "a mark is misspelled, or is not directly above a code block"
    return blocks


def matches(expected: str, printed: str) -> bool:
    """Return whether an output is the expected one. Spaces at the ends of lines do not count."""
    pattern = "".join(r"(?:.*\n)*?" if line == _OMITTED else ".*".join(map(re.escape, line.split(_OMITTED))) + r"\n"
                      for line in _lines(expected))
    return re.fullmatch(pattern, "".join(f"{line}\n" for line in _lines(printed))) is not None


def _lines(text: str) -> list[str]:
    return [line.rstrip() for line in text.strip("\n").splitlines()]


def wrong_outputs(page: str, folder: Path) -> list[tuple[PageBlock, str]]:
    """Run a page in an empty folder. Return each block of output that is wrong, with the real output."""
    blocks = blocks_of(page)
    outputs = _run(blocks, folder)
    wrong, printed = [], ""
    for number, block in enumerate(blocks):
        printed = outputs.get(number, printed)
        if block.kind == "output" and not matches(block.text, printed):
            wrong.append((block, "".join(f"{line}\n" for line in _lines(printed))))
    return wrong


def with_outputs(page: str, outputs: list[tuple[PageBlock, str]]) -> str:
    """Return a page in which the results of ``wrong_outputs`` replace the blocks."""
    for block, printed in reversed(outputs):
        page = page[:block.span[0]] + printed + page[block.span[1]:]
    return page


def driver_setup() -> str:
    """Return a block after which the driver of ``role.py`` stands for ``ansible-playbook``."""
    script = shlex.quote(driven_command('"$HOME/requests"', '"$HOME/events"'))
    return f"""<!-- setup: mkdir ~/driver; mkfifo ~/requests ~/events
(cd {Path(__file__).parents[2]}; exec python -m support.drivers.role_process <>~/requests 1<>~/events) &
printf %s {script} >~/driver/ansible-playbook; chmod +x ~/driver/ansible-playbook; PATH=~/driver:$PATH -->
"""


def _run(blocks: list[PageBlock], folder: Path) -> dict[int, str]:
    """Run the blocks, and return the output of each block of commands by its position in the list."""
    home, work, logs = folder / "home", folder / "work", folder / "logs"
    for path in (home / ".ansible", work, logs):
        path.mkdir(parents=True)
    (home / ".ansible/collections").symlink_to(Path(sys.prefix) / "collections")
    script = ["set -e", "mount -t tmpfs -o mode=755 tmpfs /run",
              *(_commands(block, logs / str(number)) for number, block in enumerate(blocks))]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    environment |= {"HOME": str(home), "LC_ALL": "C.UTF-8", "PYTHONPATH": preloading.PACKAGES,
                    "PATH": f"{sys.prefix}/bin:{os.environ['PATH']}:/usr/sbin:/sbin"}
    shell = subprocess.run([*_ISOLATED, "bash", "-c", "\n".join(script)], cwd=work, env=environment, check=False,
                           stdin=subprocess.DEVNULL, capture_output=True, text=True)
    outputs = {int(log.name): log.read_text(encoding="utf-8") for log in logs.iterdir()}
    last = f"{blocks[max(outputs)].text}\n{outputs[max(outputs)]}" if outputs else ""
    assert shell.returncode == 0, f"The page has stopped at these commands:\n{last}{shell.stderr}"
    return outputs


def saving_commands(block: PageBlock) -> str:
    """Return the shell's commands that save a block of the kind ``file`` or ``append``."""
    path, operator = Path(block.argument), ">>" if block.kind == "append" else ">"
    return (f"mkdir -p {shlex.quote(str(path.parent))}\n"
            f"printf %s {shlex.quote(block.text)} {operator}{shlex.quote(str(path))}")


def _commands(block: PageBlock, log: Path) -> str:
    """Return the shell's commands for one block."""
    if block.kind == "output":
        return ""
    if block.kind != "run":
        return saving_commands(block)
    assert block.argument in ("", "fails"), block.argument
    ending = " && exit 1 || true" if block.argument else ""
    return f"{{ {block.text.strip()}{ending}\n}} >{shlex.quote(str(log))} 2>&1"
