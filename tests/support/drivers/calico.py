# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run the Calico modules on a test node, and read its rules and IP sets."""

from __future__ import annotations

import re
from collections.abc import Sequence
from types import ModuleType
from typing import Any

from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)

from support.harness.node import Node, Result

#: Properties of a set that the kernel chooses.
_KERNEL_CHOICES = re.compile(r" (hashsize \d+|bucketsize \d+|initval 0x[0-9a-f]+)")
_EMPTY = re.compile(r"\*\w+\n(:[A-Z]+ ACCEPT \[0:0\]\n)*COMMIT\n")
_TABLE = re.compile(r"(?ms)^\*.*?^COMMIT\n")
_OURS = re.compile(r"^:cali-|^-A cali-|-j cali-[A-Za-z-]+$")

MASQ: dict[str, Any] = {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "10.245.0.0/16"}]}
FLOATING: dict[str, Any] = {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}
LOOPS: dict[str, Any] = {"cidrs": ["10.96.0.0/12", "fd5f::/119"]}

#: Each module with arguments that give it chains or sets in both families.
MODULES: dict[ModuleType, dict[str, Any]] = {
    calico_masq: MASQ, floating_ip: FLOATING, service_loop_block: LOOPS, calico_host_ips: {"forward_check": True}}


def sets(one: Node) -> list[str]:
    """Return the lines of ``ipset save``, sorted, without what the kernel chooses."""
    return without_kernel_choices(one.exec("ipset", "save"))


def without_kernel_choices(saved: str) -> list[str]:
    """Return the lines of a saved text in the same form."""
    return sorted(_KERNEL_CHOICES.sub("", line) for line in saved.splitlines())


def members(one: Node, name: str) -> list[str]:
    """Return the members of a set, which must exist."""
    return sorted(one.exec("ipset", "list", name).partition("Members:\n")[2].split())


def everything(one: Node) -> dict[str, Any]:
    """Return the rules of both families and all sets. Tables are sorted, empty ones are left out."""
    dumps = {family: sorted(_TABLE.findall(_EMPTY.sub("", dump))) for family, dump in one.saves().items()}
    return {**{family: "".join(tables) for family, tables in dumps.items()}, "sets": sets(one)}


def four_ways(one: Node, module: ModuleType, **arguments: Any) -> Result:
    """Call ``Node.four_ways`` and also compare the IP sets."""
    return one.four_ways(lambda: (one.saves(), sets(one)), module=module, **arguments)


def changed(one: Node, **arguments: Any) -> bool:
    """Run a module, which must succeed, and return whether it changed anything."""
    result = one.module(**arguments)
    assert not result.get("failed"), result["msg"]
    return bool(result["changed"])


def prepare(one: Node, module: ModuleType, **arguments: Any) -> None:
    """Run a module for a test that begins with its rules."""
    assert changed(one, module=module, backend=one.backend, **arguments)


def rules(one: Node, table: str, *chains: str, family: str = "ipv4") -> list[str]:
    """Return the rules of a table, or of some of its chains, as ``iptables-save`` prints them."""
    found = [line for line in table_of(one, table, family) if line.startswith("-A")]
    return [line for line in found if not chains or line.split(" ", 2)[1] in chains]


def table_of(one: Node, table: str, family: str = "ipv4") -> list[str]:
    """Return the lines of one table."""
    _before, found, rest = one.save(family).partition(f"*{table}\n")
    return rest.partition("COMMIT\n")[0].splitlines() if found else []


def foreign_part(dump: str) -> list[str]:
    """Return the lines of a dump without Calico's chains, the jumps to them, and empty tables."""
    lines = [line for line in dump.splitlines() if not _OURS.search(line)]
    return _EMPTY.sub("", "\n".join(lines) + "\n").splitlines()


def foreign_parts(one: Node) -> dict[str, list[str]]:
    """Return the same for both families."""
    return {family: foreign_part(dump) for family, dump in one.saves().items()}


def apply(one: Node, modules: Sequence[ModuleType] = tuple(MODULES), **options: Any) -> None:
    """Run these modules with the arguments in ``MODULES``."""
    for module in modules:
        result = one.module(module=module, **MODULES[module], backend=one.backend, **options)
        assert not result.get("failed"), result["msg"]


def run(one: Node, check: bool = False, **arguments: Any) -> dict[str, Any]:
    """Run the four modules, which must succeed, and return the differences by module."""
    differences = {}
    for module in MODULES:
        result = one.module(check=check, module=module, **arguments)
        assert not result.get("failed"), result["msg"]
        if result["changed"]:
            differences[module.__name__.rpartition(".")[2]] = result["diff"]
    return differences


def remove_link_local_addresses(one: Node) -> None:
    """Remove the addresses that the kernel adds a second or more after an interface is created."""
    for name in ("eth0", "eth0-far"):
        one.ip("link", "set", name, "addrgenmode", "none")
        one.ip("-6", "addr", "flush", "dev", name, "scope", "link")


def shown(result: Result, header: str) -> list[str]:
    """Return the diff of one table as ``-LINE`` and ``+LINE``, without headings."""
    [diff] = [diff for diff in result["diff"] if diff["after_header"] == header]
    before, after = diff["before"].splitlines(), diff["after"].splitlines()
    return [f"-{line}" for line in before if line not in after] + [f"+{line}" for line in after if line not in before]
