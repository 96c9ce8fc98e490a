# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the saved output of ``ipvsadm -S -n`` or ``ipvsadm -L -n``."""

from __future__ import annotations

import re

from ...files.content import InputError
from ...files.terminal import is_terminal_line
from ...messages import short_repr
from ..ipvs import SERVER_OPTIONS, VirtualServer

_TARGET = r"(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:.]{2,45}\]):\d{1,5}"
_KEY = rf"((?:-t|-u|--sctp-service) {_TARGET}|-f \d{{1,10}}(?: -6)?)"
_virtual = re.compile(rf"-A {_KEY} (-s \w.*)").fullmatch
_real = re.compile(rf"-a {_KEY} -r ({_TARGET}) (-[mgi] -w \d{{1,10}}(?: .*)?)").fullmatch
_listed_virtual = re.compile(r"(TCP|UDP|SCTP|FWM) +(\S+)( IPv6)? +(\w+)(.*)").fullmatch
_listed_real = re.compile(r"-> (\S+) +(Masq|Route|Local|Tunnel) +(\d+) +\d+ +\d+").fullmatch
_WORDS = {"persistent": "-p", "mask": "-M", "ops": "-o", "Masq": "-m", "Route": "-g", "Local": "-g", "Tunnel": "-i"}


def read_ipvsadm(text: str, skipped: list[int]) -> dict[str, VirtualServer]:
    """Return the virtual servers. ``skipped`` receives the numbers of other lines. Raises ``InputError``."""
    servers: dict[str, VirtualServer] = {}
    key = ""
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        command = line if line.startswith(("-a", "-A")) else _as_command(line, key)
        if (found := _real(command)) and found[1] in servers:
            servers[found[1]].real_servers[found[2]] = found[3]
        elif found := _virtual(command):
            key = found[1]
            # Older versions of ipvsadm do not know the names of the flags of mh.
            servers[key] = VirtualServer(found[2].replace("flag-2", "mh-port") if " mh " in command else found[2], {})
        elif is_terminal_line(line):
            skipped.append(number)
        elif line and not line.startswith(("#", "IP Virtual Server ", "Prot ", "-> RemoteAddress")):
            raise InputError(f"not a line of ipvsadm -S -n or -L -n with its server: {short_repr(line)}", number)
    return servers


def _as_command(line: str, key: str) -> str:
    if found := _listed_real(line):
        return f"-a {key} -r {found[1]} {_WORDS[found[2]]} -w {found[3]}"
    if found := _listed_virtual(line):
        words = [f"-b {word.strip('()')}" if word[0] == "(" else _WORDS.get(word, word) for word in found[5].split()]
        words.sort(key=lambda word: word.startswith("-b"))
        return " ".join(["-A", SERVER_OPTIONS.get(found[1].lower(), "-f"), found[2] + " -6" * bool(found[3]), "-s",
                         found[4], *words])
    return line
