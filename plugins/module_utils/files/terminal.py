# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises what a shell, ssh, sudo or kubectl has written around the output of a command."""

from __future__ import annotations

import re
from collections.abc import Sequence

_COLOURS = r"(?:\x1b\[[0-9;?]{0,20}[A-Za-z]|\x1b\][^\x07\n]{0,200}\x07){0,9}"
PROMPT = (_COLOURS + r"(?:\([\w.-]{1,80}\) )?(?:\$|❯|PS [^>\n]{1,200}>|(?:ba)?sh-[0-9.]{1,9}[$#]|[/~]\S{0,200} ?[$#]"
          r"|\[?[\w.-]{1,80}@[\w.-][^\n$#%]{0,200}[$#%])(?: [^\n]*)?")
MESSAGE = (r"(?:sudo: |\[sudo\] |Warning: |WARNING: |[IWE]\d{4} \d\d:\d\d:\d\d|Last login: |Script (?:started|done) "
           r"|(?:Shared c|C)onnection (?:to \S{1,300} )?closed|Defaulted container |Unable to use a TTY|```"
           r"|Pseudo-terminal will not )[^\n]*|logout|exit")
#: The beginning of a command that lists a part of a node. Rules of nft and errors of the tools have other second words.
LIST_COMMAND = (
    r"(?:/[a-z/]{1,20}/)?(?:(?:ip|bridge)(?: +-[\w=-]{1,20}(?: +inet6?)?| +-n(?:etns)? +\w\S{0,80}){0,8} +"
    r"(?:a(?:d|dd|ddr|ddress)?|l(?:i|ink)?|r(?:o|oute|u|ule)?|n(?:e|ei|eigh|eighbou?r|exthop|etns)?|fdb)"
    r"|(?:ip6?tables(?:-nft|-legacy)?|ipvsadm)(?:-save)?(?= +[-|>2&]|[;'\"]| *$)|nft(?: +-[\w-]{1,20}){0,8} +list"
    r"|ipset +(?:list|save|-[LS])|sysctl|wg(?: +show| *$))(?=[ ;|'\"]|$)")
_BARE_COMMAND = (r"(?:[#%>+] ?)?(?:(?:sudo|ssh|kubectl|docker) (?:[^\n]{0,200}?[ '\"])??)?"
                 rf"{LIST_COMMAND}[^\n]*")
is_bare_command = re.compile(_BARE_COMMAND).fullmatch
is_command_line = re.compile(f"{PROMPT}|{_BARE_COMMAND}").fullmatch
is_terminal_line = re.compile(f"{PROMPT}|{MESSAGE}|{_BARE_COMMAND}").fullmatch
_SHOWN = 5


def skipped_note(title: str, lines: Sequence[int]) -> list[str]:
    """Return a note about skipped lines, if there are any. It quotes none, because a command can have a password."""
    if not lines:
        return []
    more = f" and {len(lines) - _SHOWN} more" if len(lines) > _SHOWN else ""
    numbers = f"line{'s' * (len(lines) > 1)} {', '.join(map(str, lines[:_SHOWN]))}{more}"
    return [f"{title}: skipped a prompt or message in {numbers}"]
