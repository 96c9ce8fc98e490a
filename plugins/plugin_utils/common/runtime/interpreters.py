# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Python interpreters of a node, and says what to install if none is new enough."""

from __future__ import annotations

import re
from typing import NamedTuple

from ansible.module_utils import basic

Version = tuple[int, int]
#: The oldest Python that both the collection and this ansible-core support on a node.
NEEDED: Version = max((3, 9), getattr(basic, "_PY_MIN", (3, 9)))
_NAMES = (*(f"python3.{minor}" for minor in range(NEEDED[1], 21)), "python3", "python", "/usr/libexec/platform-python")
#: Python 2 can run it, too.
_PRINT_VERSION = 'import sys; print("%s %d %d %s" % ((sys.argv[1],) + sys.version_info[:2] + (sys.executable,)))'
#: The package of a newer Python, by the name and the major release of a distribution or of one that it resembles.
_PACKAGES = {("ubuntu", "20"): "python3.9", ("rhel", "8"): "python3.12 (python39 before release 8.10)",
             ("fedora", "8"): "python3.12 (python39 before release 8.10)", ("suse", "15"): "python311"}


class Interpreter(NamedTuple):
    """A Python that runs on the node."""

    version: Version
    path: str


class Interpreters(NamedTuple):
    """What a node has."""

    #: The one that Ansible has used; None if it does not exist.
    used: Interpreter | None
    newest: Interpreter | None
    #: The package of a newer Python; empty if it is not known.
    package: str

    def problem(self, command: str) -> str:
        """Return why no module can run, and what to do. ``command``: the interpreter that Ansible has used."""
        needed = _text(NEEDED)
        if self.newest is None:
            return (f"the node has no Python. Install Python {needed} or newer, or set nodenet_access: pod, with which "
                    "verify, explain, collect and nftables_readiness need none")
        if self.newest.version >= NEEDED:
            return (f"the interpreter {command} does not exist on the node. Set ansible_python_interpreter to "
                    f"{self.newest.path}")
        package = f"the package {self.package}" if self.package else f"a package such as python{needed}"
        return f"the node has Python {_text(self.newest.version)}, but {needed} or newer is needed. Install {package}"


def search_command(used: str) -> str:
    """Return a command for the node's shell. ``used``: the interpreter, which for Ansible can be several words."""
    # sudo on Red Hat has no /usr/local/bin in its PATH.
    return (f"{used} -c '{_PRINT_VERSION}' used; PATH=$PATH:/usr/local/bin; "
            f"for name in {' '.join(_NAMES)}; do $name -c '{_PRINT_VERSION}' installed; done 2>/dev/null; "
            '[ ! -r /etc/os-release ] || . /etc/os-release; echo "release ${VERSION_ID:-0} $ID $ID_LIKE"')


def read_interpreters(output: str) -> Interpreters | None:
    """Return the result of :func:`search_command`; None if it has not run to its end."""
    release = re.search(r"^release ([^.\s]+)\S* (.*)", output, re.MULTILINE)
    if not release:
        return None
    listed = [(role, Interpreter((int(major), int(minor)), path)) for role, major, minor, path
              in re.findall(r"^(used|installed) (\d+) (\d+) (.*?)\r?$", output, re.MULTILINE)]
    # The path becomes a part of commands and templates, so it must have no special characters.
    usable = [python for role, python in listed if role == "used" or re.fullmatch(r"/[\w./+@-]+", python.path)]
    packages = (_PACKAGES.get((name, release[1])) for name in release[2].split())
    return Interpreters(dict(listed).get("used"), max(usable, key=lambda python: python.version, default=None),
                        next(filter(None, packages), ""))


def _text(version: Version) -> str:
    return f"{version[0]}.{version[1]}"
