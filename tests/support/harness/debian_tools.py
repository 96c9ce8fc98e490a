# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""nft, ipset and iptables of other Debian releases."""

from __future__ import annotations

import os
import subprocess
from functools import cache
from pathlib import Path

from support.harness.node import Node

#: Debian 13 has nft 1.1.3. Debian 12 has nft 1.0.6, like kube-proxy's image. Debian 11 has the oldest tools.
NEWEST, NEWER, OF_IMAGE, OLDEST = "sid", "trixie", "bookworm", "bullseye"


@cache
def tools_of(release: str) -> Path:
    """Return the directory with the commands of a release."""
    script = Path(__file__).parents[2] / "tools/debian_tools.sh"
    return Path(subprocess.check_output([script, release], text=True, timeout=900).strip())


def tool(release: str, name: str) -> str:
    """Return the path of a command."""
    return str(tools_of(release) / name)


@cache
def nft_of_image() -> str:
    """Return the nft with which a test writes tables in place of kube-proxy or Felix.

    The nft of this machine can be 1.1.2 or later. The modules would then report its sets, or repair them.
    """
    is_installed = " v1.0.6 " in subprocess.check_output(["nft", "--version"], text=True)
    return "nft" if is_installed else tool(OF_IMAGE, "nft")


def environment(release: str) -> dict[str, str]:
    """Return the environment in which a program uses the commands of a release."""
    return {"PATH": f"{tools_of(release)}:{os.environ['PATH']}"}


def ruleset(node: Node) -> str:
    """Return all tables. The nft that lists them reads every form of a set."""
    return node.exec(tool(NEWER, "nft"), "list", "ruleset")


def as_earlier_release(node: Node) -> None:
    """Write all tables again as releases before 0.6.0 did: directly with a newer nft."""
    node.exec(tool(NEWER, "nft"), "-f", "-", text="flush ruleset\n" + ruleset(node))
    assert crashes_old_nft(node)


def crashes_old_nft(node: Node) -> bool:
    """Return whether nft 1.0.6 crashes when it lists the tables."""
    code = node.status("prlimit", "--core=0", tool(OF_IMAGE, "nft"), "list", "ruleset")
    assert code <= 0, "nft has failed for another reason"
    return code < 0
