# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Merges groups of hosts whose messages differ only by the host's own name, a process id or a path."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from functools import partial
from typing import TypeVar

_PID = re.compile(r"\bpid \d+")
#: A file or an archive. Paths below /proc/sys are names of settings, so different ones are different causes.
_PATH = re.compile(r"""(?<![^\s('"])(?!/proc/sys/)(?:(?:~|\.\.?)?/[^\s'"(),:]*[^\s'"(),:.]"""
                   r"""|[^\s'"(),:]+\.(?:tar(?:\.\w+)?|tgz|zip)\b)""")

_Key = TypeVar("_Key", bound=Hashable)
Rewrite = Callable[[str], str]


def merge_alike(groups: Mapping[_Key, Sequence[str]], rewritten: Callable[[_Key, Rewrite], _Key],
                names_of: Callable[[str], Collection[str]]) -> dict[_Key, list[str]]:
    """Return hosts by key. A merged key has ``NODE``, ``PID`` and ``PATH``, but only as many of them as it needs.

    ``rewritten`` applies a function to all texts of a key. ``names_of`` returns the names of a host.
    """
    alike: dict[_Key, list[tuple[list[_Key], Sequence[str]]]] = {}
    for key, hosts in groups.items():
        # A word that several hosts say is not the name of each.
        names = names_of(hosts[0]) if len(hosts) == 1 else ()
        forms = [key]
        for rewrite in (partial(_without_names, names), partial(_PID.sub, "pid PID"), partial(_PATH.sub, "PATH")):
            forms.append(rewritten(forms[-1], rewrite))
        alike.setdefault(forms[-1], []).append((forms, hosts))
    merged: dict[_Key, list[str]] = {}
    for members in alike.values():
        shared = next(keys[0] for keys in zip(*(forms for forms, _hosts in members)) if len(set(keys)) == 1)
        merged[shared] = list(dict.fromkeys(host for _forms, hosts in members for host in hosts))
    return merged


def _without_names(names: Collection[str], text: str) -> str:
    for name in sorted(names, key=len, reverse=True):
        if name and name in text:
            text = re.sub(rf"(?<![\w-]){re.escape(name)}(?![\w-]|\.\d)", "NODE", text)
    return text
