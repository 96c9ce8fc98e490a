# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A tool applies all of its input, also if the program that has started it is killed."""

from __future__ import annotations

import contextlib
import os

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import tool_files
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool
from support.fakes.shims import Shims
from support.harness.node import Node, enter_namespace
from support.harness.waiting import wait_until

ADDRESSES = [f"10.0.{number // 250}.{number % 250 + 1}" for number in range(300)]
#: Makes each input larger than a pipe of the default size.
COMMENT = f"# {'x' * 300}\n"
#: Arguments, first lines, line for each address, and the command that lists the result.
TOOLS = {
    "iptables-restore": (["--noflush"], "", "*filter\n-A INPUT -s {}\nCOMMIT\n", ["iptables-save"]),
    "nft": (["-f", "-"], "add table ip test\nadd set ip test pods { type ipv4_addr; }\n",
            "add element ip test pods {{ {} }}\n", ["nft", "list", "ruleset"]),
    "ipset": (["restore"], "create pods hash:ip\n", "add pods {}\n", ["ipset", "save"]),
}


@pytest.mark.slow
@pytest.mark.parametrize("has_pipe", [True, False], ids=["pipe", "file"])
@pytest.mark.parametrize("tool", TOOLS)
def test_a_tool_gets_all_of_its_input_and_survives_a_warning(nft_node: Node, shims: Shims, tool: str, has_pipe: bool,
                                                             monkeypatch: pytest.MonkeyPatch) -> None:
    arguments, start, line, listing = TOOLS[tool]
    addresses = ADDRESSES[:10] if tool == "iptables-restore" else ADDRESSES
    text = start + "".join(COMMENT * (len(ADDRESSES) // len(addresses)) + line.format(one) for one in addresses)
    if not has_pipe:
        monkeypatch.setattr(tool_files, "_F_SETPIPE_SZ", -1)
    shims.add(tool, """kill -KILL $PPID
        for _ in $(seq 3000); do kill -0 $PPID 2>/dev/null || break; sleep 0.01; done
        echo warning >&2; "$REAL" "$@"; touch "$HERE/done" """)
    child = os.fork()
    if not child:
        with contextlib.suppress(BaseException):
            enter_namespace(nft_node.name)
            run_tool([str(shims.folder / tool), *arguments], text)
        os._exit(0)
    assert os.WIFSIGNALED(os.waitpid(child, 0)[1])
    wait_until((shims.folder / "done").exists, "the tool has ended", seconds=60)
    assert nft_node.exec(*listing).count("10.0.") == len(addresses)
