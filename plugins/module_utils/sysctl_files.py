# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Edits a file with sysctls, and finds the files that give a sysctl another value at boot. See sysctl.d(5)."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from .state_dir import read_text
from .stored.format import StateError

DEFAULT_FILE = "/etc/sysctl.d/90-nodenet.conf"
#: Of files with the same name, systemd-sysctl reads only the one in the first directory.
BOOT_DIRECTORIES = ("/etc/sysctl.d", "/run/sysctl.d", "/usr/local/lib/sysctl.d", "/usr/lib/sysctl.d", "/lib/sysctl.d")
#: systemd-sysctl reads this file only through a link. ``sysctl --system`` and tuned apply it last.
SYSCTL_CONF = "/etc/sysctl.conf"
#: The kernel has a second name for this sysctl.
_SECOND_NAMES = {"net/ipv4/ip_forward": "net/ipv4/conf/all/forwarding"}
#: Bridges, tunnels and the links of pods get their value from these sysctls when they are created.
_FOR_NEW_LINKS = {"net/ipv4/ip_forward": "net/ipv4/conf/default/forwarding",
                  "net/ipv6/conf/all/forwarding": "net/ipv6/conf/default/forwarding"}


class Assignment(NamedTuple):
    """One line of a file with sysctls."""

    #: The path below /proc/sys, or a pattern for it.
    key: str
    #: None for a line ``-key``, which leaves the sysctl alone.
    value: str | None
    line: str
    file: str = ""


def path_of(name: str) -> str:
    """Return the path of a sysctl below /proc/sys, for both spellings of its name."""
    is_dotted = "." in name.partition("/")[0]
    return os.path.normpath(name.translate(str.maketrans("./", "/.")) if is_dotted else name).lstrip("/")


def saved_value(text: str, name: str) -> str | None:
    """Return the value that a file gives to a sysctl by its name."""
    values = {assignment.key: assignment.value for assignment in _assignments(text)}
    return values.get(path_of(name))


def with_value(text: str, name: str, value: str) -> str:
    """Return the text of a file with one sysctl set. The lines of other sysctls and the comments stay as they are."""
    if saved_value(text, name) == value:
        return text
    lines, is_set = [], False
    for line in text.splitlines():
        assignment = _parse(line)
        if assignment is None or assignment.key != path_of(name):
            lines.append(line)
        elif not is_set:
            lines.append(f"{name}={value}")
            is_set = True
    if not is_set:
        lines.append(f"{name}={value}")
    return "\n".join(lines) + "\n"


def without_line(text: str, line: str) -> str:
    """Return the text of a file without one line."""
    return "".join(kept for kept in text.splitlines(keepends=True) if kept.rstrip("\n") != line)


def files_that_set(name: str, value: str, own: tuple[str, str]) -> list[str]:
    """Return the files for the boot that give a sysctl this value. ``own``: a file and its line that does not count."""
    own_file, own_line = own
    return [path for path in dict.fromkeys((*_boot_files(BOOT_DIRECTORIES, own_file), SYSCTL_CONF, own_file))
            for assignment in _assignments(_readable_text(path))
            if assignment.value == value and _matches(assignment.key, path_of(name))
            and (os.path.realpath(path), assignment.line) != (os.path.realpath(own_file), own_line)]


def override_warnings(values: Mapping[str, str], own_file: str, own_text: str,
                      directories: Sequence[str] = BOOT_DIRECTORIES, sysctl_conf: str = SYSCTL_CONF) -> list[str]:
    """Return a warning for each of these sysctls to which another file gives another value.

    ``own_text``: what ``own_file`` contains after this run. In check mode, the file does not have it.
    """
    def read(path: str) -> list[Assignment]:
        text = own_text if os.path.realpath(path) == os.path.realpath(own_file) else _readable_text(path)
        return list(_assignments(text, path))

    at_boot = [assignment for path in _boot_files(directories, own_file) for assignment in read(path)]
    occasions = {"at the next boot": at_boot, "when sysctl --system or tuned runs": [*at_boot, *read(sysctl_conf)]}
    warnings = []
    for name, value in values.items():
        for occasion, assignments in occasions.items():
            last = _overriding_line(assignments, path_of(name), value)
            if last is not None:
                warnings.append(f"{_with_target(last.file)} overrides {name}={value} of {own_file} {occasion}, with "
                                f"the line '{last.line}'. Remove that line, or set prerequisites_sysctl_file to a "
                                "file that is read later")
                break
    return warnings


def _parse(line: str, file: str = "") -> Assignment | None:
    line = line.strip()
    name, equals, value = line.partition("=")
    if line.startswith(("#", ";")):
        return None
    if not equals and not line.startswith("-"):
        return None
    return Assignment(path_of(name.removeprefix("-").strip()), value.strip() if equals else None, line, file)


def _assignments(text: str, file: str = "") -> Iterator[Assignment]:
    return filter(None, (_parse(line, file) for line in text.splitlines()))


def _readable_text(path: str) -> str:
    """Return the text of a file. systemd-sysctl also goes on after one that it cannot read."""
    try:
        return read_text(path) or ""
    except StateError:
        return ""


def _boot_files(directories: Sequence[str], own_file: str) -> list[str]:
    """Return the files that systemd-sysctl reads, in its order."""
    paths: dict[str, str] = {}
    for directory in directories:
        names = []
        with contextlib.suppress(OSError):
            names = os.listdir(directory)
        if os.path.realpath(directory) == os.path.realpath(os.path.dirname(own_file)):
            names.append(os.path.basename(own_file))
        for name in names:
            if name.endswith(".conf") and not name.startswith("."):
                paths.setdefault(name, os.path.join(directory, name))
    return [paths[name] for name in sorted(paths)]


def _overriding_line(assignments: Sequence[Assignment], key: str, value: str) -> Assignment | None:
    """Return the line because of which a sysctl ends with another value, for all links or for new ones."""
    # A line replaces an earlier one with the same key. If both have the same value, the earlier one keeps its place.
    by_key: dict[str, Assignment] = {}
    for assignment in assignments:
        earlier = by_key.get(assignment.key)
        if earlier is None or earlier.value != assignment.value:
            by_key.pop(assignment.key, None)
            by_key[assignment.key] = assignment
    writes = _writes(by_key, (key, _SECOND_NAMES.get(key, key)))
    last = writes[-1] if writes else by_key.get(key)
    if last is not None and last.value == value and key in _FOR_NEW_LINKS:
        last = _last_for_new_links(by_key, key, writes)
    return None if last is None or last.value == value else last


def _writes(by_key: Mapping[str, Assignment], keys: Sequence[str]) -> list[Assignment]:
    """Return the lines that write any of these sysctls, in their order."""
    # A pattern does not apply to a sysctl that any line names.
    unnamed = [key for key in keys if key not in by_key]
    return [assignment for assignment in by_key.values() if assignment.value is not None
            and (assignment.key in keys or any(_matches(assignment.key, key) for key in unnamed))]


def _last_for_new_links(by_key: Mapping[str, Assignment], key: str, writes: Sequence[Assignment]) -> Assignment | None:
    """Return the line that decides whether links forward that are created later. ``writes``: the lines of ``key``."""
    deciding = _writes(by_key, [_FOR_NEW_LINKS[key]])
    previous: str | None = "0"
    for assignment in writes:
        # For IPv4, the kernel copies the value to conf.default only if it changes.
        if assignment.value != previous or key.startswith("net/ipv6/"):
            deciding.append(assignment)
        previous = assignment.value
    return max(deciding, key=list(by_key.values()).index, default=None)


def _matches(pattern: str, key: str) -> bool:
    patterns, parts = pattern.split("/"), key.split("/")
    return len(patterns) == len(parts) and all(map(fnmatchcase, parts, patterns))


def _with_target(path: str) -> str:
    return f"{path} (a link to {os.path.realpath(path)})" if os.path.islink(path) else path
