# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the state of another node from saved files, such as ``node-1.iptables-save`` and ``node-1.nft``."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import TypeVar

from ansible_collections.metal.nodenet.plugins.module_utils.files.content import (
    NO_MEMORY,
    InputError,
    InputFile,
    check_not_redacted,
    read_text,
)
from ansible_collections.metal.nodenet.plugins.module_utils.files.terminal import is_terminal_line, skipped_note
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line, short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError, SaveFormatError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.ipvs import Servers
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import IptablesTools
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import BACKENDS, base_name
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.ipsets import read_ipsets
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.iptables import read_iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.ipvs import read_ipvsadm
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.nftables import read_nftables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.tools import SavedRules, saved_tools
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState

IPSETS, NFT_RULES, SYSCTLS, IPVSADM, IP_ADDR = "ipset-save", "nft", "sysctl", "ipvsadm-save", "ip-addr"
#: The suffixes of a node's files, with the commands that print their content.
COMMANDS = {**{f"{tool}{backend}-save": f"{tool}{backend}-save" for tool in ("iptables", "ip6tables")
               for backend in ("", "-nft", "-legacy")},
            IPSETS: "ipset save", NFT_RULES: "nft list ruleset", SYSCTLS: "sysctl net", IPVSADM: "ipvsadm -Sn",
            IP_ADDR: "ip addr"}
#: What can follow a suffix.
ENDINGS = ("", ".txt", ".json", ".gz", ".txt.gz", ".json.gz")
#: The files of a node by suffix. A support bundle can have one for each table.
NodeFiles = Mapping[str, Sequence[InputFile]]
_Value = TypeVar("_Value")


def find_node_files(path: str) -> NodeFiles:
    """Return the files whose names consist of this path and a suffix."""
    found = {suffix: [InputFile(name, name) for ending in ENDINGS if os.path.exists(name := f"{path}.{suffix}{ending}")]
             for suffix in COMMANDS}
    return {suffix: files for suffix, files in found.items() if files}


class SavedState(NodeState):
    """The rules and sets in the files of one node. Nothing is read from this machine."""

    def __init__(self, path: str, files: NodeFiles | None = None, bundle: str = "") -> None:
        """``path``: that of the files without suffix. It ends with the name of the node.

        ``files``: by default, those at this path. ``bundle``: the name of the support bundle that they are from.
        """
        super().__init__()
        self._path, self.bundle = path, bundle
        self._files = dict(find_node_files(path) if files is None else files)
        self.facts["hostname"] = os.path.basename(path)
        for suffix, (first, *others) in self._files.items() if not bundle else ():
            self._files[suffix] = [first]
            self.warnings += [f"{one.title} is skipped, because {first.title} exists" for one in others]

    def all_tables(self) -> list[str]:
        """Return family and name of all nftables tables; none without their file."""
        try:
            return list(self._listings())
        except BackendError:
            return []

    def sysctl(self, name: str) -> str:
        """Return the value of a sysctl such as ``net/ipv4/ip_forward``; empty if it is unknown."""
        with suppress(BackendError):
            return self._content(SYSCTLS, _read_sysctls).get(name.replace("/", "."), "")
        return ""

    def virtual_servers(self) -> Servers | None:
        """Return the virtual servers of IPVS; None without their file."""
        with suppress(BackendError):
            return self._content(IPVSADM, read_ipvsadm)
        return None

    def link_addresses(self) -> dict[str, list[str]]:
        """Return the addresses of each interface; nothing without their file."""
        with suppress(BackendError):
            return self._content(IP_ADDR, _read_addresses)
        return {}

    def _listings(self) -> dict[str, str]:
        return self._content(NFT_RULES, read_nftables)

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return self._content(IPSETS, read_ipsets)

    def _list_table(self, family: str, name: str) -> str | None:
        return self._listings().get(f"{family} {name}")

    def _find_tools(self, family: str) -> IptablesTools:
        found, plain = [], f"{base_name(family)}-save"
        for backend in ("", *BACKENDS):
            suffix = f"{base_name(family)}-{backend}-save" if backend else plain
            found += [SavedRules(file.title, *rules, backend) for file in self._files.get(suffix, ())
                      if (rules := self._read(file, suffix, read_iptables))]
        if not found:
            raise self._missing(plain)
        return saved_tools(family, found, self._advice(plain), self.warnings)

    def _content(self, suffix: str, parse: Callable[[str, list[int]], _Value]) -> _Value:
        def read() -> _Value:
            for file in self._files.get(suffix, ()):
                if (content := self._read(file, suffix, parse)) is not None:
                    return content
            raise self._missing(suffix)

        return self._once(("file", suffix), read)

    def _read(self, file: InputFile, suffix: str, parse: Callable[[str, list[int]], _Value]) -> _Value | None:
        """Return the parsed file. In a support bundle, a command may have failed: then warn, and return None."""
        skipped: list[int] = []
        try:
            text = read_text(file.path)
            check_not_redacted(text)
            content = parse(text, skipped)
            lines = [] if content else text.split("\n")
            for number in skipped if lines else ():
                if not is_terminal_line(lines[number - 1].strip()):
                    raise InputError(f"not a line of {COMMANDS[suffix]}: {short_repr(lines[number - 1])}", number)
        except (InputError, MemoryError) as error:
            message = f"{file.title} {str(error) or NO_MEMORY}. {self._advice(suffix)}"
            if not self.bundle:
                raise SaveFormatError(message) from None
            self.warnings.append(message)
            return None
        self.warnings += skipped_note(file.title, skipped)
        return content

    def _advice(self, suffix: str) -> str:
        return f"Save all rules again, as root on the node: {COMMANDS[suffix]} > {self.hostname()}.{suffix}"

    def _missing(self, suffix: str) -> BackendError:
        if self.bundle:
            return BackendError(f"{self.bundle} has no output of {COMMANDS[suffix]} for this node", missing=True)
        problem = (f"{self._files[suffix][0].title} is empty" if suffix in self._files
                   else f"{self._path}.{suffix} does not exist")
        return BackendError(f"{problem}. Save the output of {COMMANDS[suffix]} there, as root on the node"
                            f"{self._similar_files()}", missing=True)

    def _similar_files(self) -> str:
        known = tuple(f".{suffix}{ending}" for suffix in COMMANDS for ending in ENDINGS)
        is_similar = re.compile(rf"{re.escape(self.hostname())}(?![a-z0-9])", re.IGNORECASE).match
        with suppress(OSError):
            names = sorted(name for name in os.listdir(os.path.dirname(self._path) or ".")
                           if is_similar(name) and name.removeprefix(self.hostname()) not in known)
            if names:
                return f". These files were not read: {one_line(', '.join(names))}"
        return ""


def _read_sysctls(text: str, _skipped: list[int]) -> dict[str, str]:
    values = dict(re.findall(r"(?m)^(net\.\S+) = (\d{1,20}) *$", text))
    if not values:
        raise InputError("has no line such as net.ipv4.ip_forward = 1")
    return values


def _read_addresses(text: str, _skipped: list[int]) -> dict[str, list[str]]:
    links: dict[str, list[str]] = {}
    current: list[str] = []
    for name, address in re.findall(r"(?m)^ *\d+: ([^\s:@]+)| inet6? ([0-9a-f.:]+)", text):
        if name:
            current = links.setdefault(name, [])
        else:
            current.append(address)
    if not links:
        raise InputError("has no interface")
    return links
