# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the tables ``calico`` of a test node, without the collection's parser."""

from __future__ import annotations

import re

from support.harness.node import Node

#: The chains that belong to one module, and the ids of its sets.
CHAINS = {"nat-cali-nat-outgoing", "nat-cali-fip-dnat", "nat-cali-fip-snat", "filter-cali-cidr-block",
          "filter-cali-forward-check"}
SETS = ("masq-ipam-pools", "network-ip-pools", "all-ipam-pools", "this-host")
#: The chains that lead to them.
SHARED_CHAINS = {"nat-cali-PREROUTING", "nat-cali-OUTPUT", "nat-cali-POSTROUTING", "filter-cali-FORWARD"}
BASE_CHAINS = {name.replace("cali-", "") for name in SHARED_CHAINS}

_TABLE = re.compile(r"(?ms)^table (ip6?) calico \{\n(.*?)^\}")
_BLOCK = re.compile(r"(?ms)^\t(\w+) (\S+) \{(?: # handle \d+)?\n(.*?)^\t\}")
_JUMP = re.compile(r"jump (\S+)")

#: The lines of each chain and set, by family, kind and name.
Blocks = dict[tuple[str, str, str], list[str]]


def blocks_in(ruleset: str) -> Blocks:
    """Return the content of the tables in the output of ``nft list ruleset``."""
    return {(family, kind, name): re.sub(r",\n\s+", ", ", body).replace("\t", "").splitlines()
            for family, table in _TABLE.findall(ruleset.replace("calico { # handle", "calico {\n#"))
            for kind, name, body in _BLOCK.findall(table)}


def blocks(node: Node, *flags: str) -> Blocks:
    """Return the content of the node's tables, with counters of zero."""
    return blocks_in(re.sub(r"packets \d+ bytes \d+", "packets 0 bytes 0", node.exec("nft", *flags, "list", "ruleset")))


def our_part(content: Blocks) -> Blocks:
    """Return the chains and sets of the modules, and the rules that lead to them."""
    return {key: lines for key, all_lines in content.items()
            if (lines := [line for line in all_lines if _is_ours(key[2], line)]) or key[2] in CHAINS}


def foreign_part(content: Blocks) -> Blocks:
    """Return everything else."""
    return {key: lines for key, all_lines in content.items()
            if (lines := [line for line in all_lines if not _is_ours(key[2], line)])
            or not (all_lines or key[2] in CHAINS | SHARED_CHAINS)}


def _is_ours(name: str, line: str) -> bool:
    if name in CHAINS or name.endswith(SETS):
        return True
    target = _JUMP.search(line)
    if name in BASE_CHAINS:
        return line.startswith("type ") or bool(target and target[1] in SHARED_CHAINS)
    return name in SHARED_CHAINS and bool(target and target[1] in CHAINS)
