# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Directories with real commands, as images and k3s have them, and processes that stand in for their programs."""

from __future__ import annotations

import glob
import re
import shutil
import subprocess
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from support.fakes.programs import process
from support.harness.waiting import wait_until

SLEEP = shutil.which("sleep")


def install_iptables(folder, default, backends=("nft", "legacy")):
    """Put the commands of these backends into a directory. The plain ones are those of ``default``."""
    folder.mkdir(parents=True, exist_ok=True)
    for backend in backends:
        shutil.copy(f"/usr/sbin/xtables-{backend}-multi", folder)
        for base in ("iptables", "ip6tables"):
            for name in (f"{base}-{backend}", *([base] if backend == default else [])):
                for what in ("", "-save", "-restore"):
                    (folder / f"{name}{what}").symlink_to(f"xtables-{backend}-multi")


def distroless(root, *commands, iptables=""):
    """Create a root directory without a shell and /etc/protocols. ``iptables``: the default backend, if any."""
    for path in _libraries():
        (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / path[1:])
    for name in ("proc", "etc", "run", "usr/sbin", "opt"):
        (root / name).mkdir(parents=True, exist_ok=True)
    for name in commands:
        # As with Debian's alternatives, the link is right only inside of this root directory.
        shutil.copy(shutil.which(name), root / "opt")
        (root / "usr/sbin" / name).symlink_to(f"/opt/{name}")
    if iptables:
        install_iptables(root / "usr/sbin", iptables)
    return root


@cache
def _libraries():
    extensions = glob.glob("/usr/lib/*/xtables/*.so")
    commands = [SLEEP, *map(shutil.which, ("nft", "ipset", "xtables-nft-multi", "xtables-legacy-multi"))]
    listing = subprocess.check_output(["ldd", *commands], text=True)
    return {*extensions, *re.findall(r"(/\S+) \(0x", listing)}


@contextmanager
def container(node, name, root, through=()):
    """Run a process called ``name`` with its own processes and this root directory, and yield its id.

    ``through``: a command that takes privileges from it.
    """
    shutil.copy(SLEEP, root / name)
    script = f'mount -t proc proc {root}/proc && exec "$@" chroot {root} /{name} 600'
    with process(node, ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", script, "sh", *through],
                 env={"PATH": "/usr/sbin:/usr/bin"}) as started:
        children = Path(f"/proc/{started.pid}/task/{started.pid}/children")
        wait_until(lambda: name in map(command_name, children.read_text().split()), f"{name} runs")
        yield children.read_text().strip()


def command_name(pid):
    """Return the name of a process."""
    return Path(f"/proc/{pid}/comm").read_text().strip()
