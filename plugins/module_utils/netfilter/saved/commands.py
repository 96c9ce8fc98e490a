# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the command lines in a saved file.

An output rarely shows that it is filtered: ``ip route show table 7`` looks like ``ip route``. The command line does.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...files.terminal import LIST_COMMAND, is_command_line, is_terminal_line
from ..model import IPV4, IPV6

#: In the order in which ``ip`` completes an abbreviation.
_OBJECTS = {"address": "ip-addr", "route": "ip-route", "rule": "ip-rule", "neighbour": "ip-neigh",
            "neighbor": "ip-neigh", "link": "ip-link", "nexthop": "ip-nexthop"}
_FAMILIES = {"-4": IPV4, "inet": IPV4, "-6": IPV6, "inet6": IPV6}
_VERBS = ("s", "sh", "sho", "show", "l", "ls", "lst", "list", "save")
_KEYWORDS = {"t": "table", "tab": "table", "brport": "dev"}
_COMMAND = re.compile(rf"(?<![\w./@-]){LIST_COMMAND}[^;&]*")
_REDIRECTION = re.compile(r"\d?>>?(?:&\d| *[^\s;|]+)| #.*")
_keeps_all_lines = re.compile(r"(?:sudo )?(?:cat|tee|less|more|column)\b.*|jq(?: \.)?|sort|grep -v \^#").fullmatch
_LONGEST_LINE = 2000
#: Most lines of a large file begin like this, and need no slower test.
_RULE_STARTS = ("-", ":", "\t\t", "add ")


class ListCommand(NamedTuple):
    """A command such as ``ip -6 route show table 7 | grep eth0``."""

    #: Such as ``ip-route``, ``bridge-fdb`` or ``nft``. Empty if the output cannot be assigned to a part of the node.
    subject: str
    family: str = ""
    #: The words that select entries, such as ``table 7``.
    selector: tuple[str, ...] = ()
    #: The commands after it that can remove lines, such as ``grep eth0``.
    pipe: str = ""

    def selected(self, keyword: str) -> str:
        """Return the value of a keyword such as ``table``, if that is the only selector."""
        return self.selector[1] if len(self.selector) == 2 and self.selector[0] == keyword else ""

    @property
    def hides_rules(self) -> bool:
        """Whether it prints a part of the rules, sets or peers that could be mistaken for all of them."""
        if self.subject == "nft":
            return bool(self.pipe) or self.selector[:1] not in (("ruleset",), ("table",))
        if self.subject in ("ipset", "ipvsadm"):
            return bool(self.pipe or self.selector)
        return self.subject in ("iptables", "wg") and bool(self.pipe)


class CommandOutput(NamedTuple):
    """The lines of a file from one command line to the next."""

    #: None if the file does not name the command.
    command: ListCommand | None
    first_line: int
    lines: list[str]

    @property
    def is_empty(self) -> bool:
        """Whether it has only prompts, messages and comments."""
        return all(not line or line[0] == "#" or is_terminal_line(line) for line in map(str.strip, self.lines))


def split_outputs(text: str) -> Iterator[CommandOutput]:
    """Yield the output of each command, with its command line."""
    output = CommandOutput(None, 1, [])
    for number, line in enumerate(text.split("\n"), 1):
        if not line.startswith(_RULE_STARTS) and is_command_line(line.strip()):
            yield output
            output = CommandOutput(_command_in(line.strip()[:_LONGEST_LINE]), number, [])
        output.lines.append(line)
    yield output


def commands_in(text: str) -> list[ListCommand]:
    """Return the commands in a file that have printed something."""
    return [output.command for output in split_outputs(text) if output.command and not output.is_empty]


def _command_in(line: str) -> ListCommand | None:
    start = _COMMAND.search(line)
    texts = _COMMAND.findall(_REDIRECTION.sub("", line[start.start():])) if start else []
    commands = [_parse(re.sub("['\"()]", "", text)) for text in texts]
    if len(set(commands)) < 2:
        return next(iter(commands), None)
    if len({command._replace(family="") for command in commands}) == 1 and commands[0].subject != "ip-rule":
        return commands[0]._replace(family="")
    if commands[0].subject.startswith(("ip-", "bridge-")):
        # Nothing shows where the output of the first command ends.
        return ListCommand("")
    return max(commands, key=lambda command: command.hides_rules)


def _parse(text: str) -> ListCommand:
    first, *others = (" ".join(stage.split()) for stage in text.split("|"))
    pipe = " | ".join(stage for stage in others if not _keeps_all_lines(stage))
    path, *words = first.split()
    tool = path.rpartition("/")[2].partition("-")[0]
    if tool in ("iptables", "ip6tables"):
        return ListCommand("iptables", IPV6 if tool == "ip6tables" else IPV4, pipe=pipe)
    if tool in ("ip", "bridge"):
        return _of_iproute(tool, words)._replace(pipe=pipe)
    return ListCommand(tool, "", _selector([word for word in words if word[0] != "-"]), pipe)


def _of_iproute(tool: str, words: Sequence[str]) -> ListCommand:
    arguments = [word for word in words if word[0] != "-" and word not in _FAMILIES]
    if not arguments or {"-n", "-netns"} & set(words):
        return ListCommand("")
    subjects = _OBJECTS if tool == "ip" else {"fdb": "bridge-fdb", "link": "bridge-link"}
    subject = next((subject for name, subject in subjects.items() if name.startswith(arguments[0])), "")
    family = next((_FAMILIES[word] for word in words if word in _FAMILIES), "")
    return ListCommand(subject, family, _selector(arguments[1:]))


def _selector(arguments: Sequence[str]) -> tuple[str, ...]:
    if arguments and arguments[0] in _VERBS:
        arguments = arguments[1:]
    return tuple(_KEYWORDS.get(word, word) for word in " ".join(arguments).replace("nud all", "").split())
