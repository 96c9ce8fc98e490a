# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find native rules in the tables of the nft backend: those that ``nft`` or a VPN has written, and not ``iptables``.

``iptables-save`` refuses a table with some of them. Others it prints wrongly, without a warning: ``ip saddr @bad drop``
becomes ``-j DROP``. So each native rule gets a placeholder, which tells a plan its position and the chains that it
leads to. ``iptables-restore`` rejects a placeholder.

A refused table is read chain by chain, so its other rules keep their exact text. The chains of Kubernetes and Calico
are searched only if their table has a set, because reading them twice would take too long.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from ..model import IPV4, IPV6
from . import nf_tables as nf
from .netlink import attributes, name_attribute, table_objects, text_of
from .nft_messages import Expressions, expressions_of, has_expression, number_of, read_rules, value_of

#: Prefixes of the chains of Kubernetes and Calico.
CHAIN_PREFIXES = ("KUBE-", "cali-")
BUILT_IN = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
#: Finds the end of a placeholder. Conditions that are known can precede it.
is_placeholder = re.compile(r"-m nft (?:--chains \S+ )?--handle \d+ -j \S+$").search

#: Type and priority of the built-in chains, by table, or by table and chain. The hook is the position in ``BUILT_IN``.
_BASE_CHAINS = {"raw": ("filter", -300), "mangle": ("filter", -150), "mangle OUTPUT": ("route", -150),
                "nat": ("nat", -100), "nat INPUT": ("nat", 100), "nat POSTROUTING": ("nat", 100),
                "filter": ("filter", 0), "security": ("filter", 150)}
#: What iptables compares without an extension, by key of ``meta``.
_META = {3: "mark", 6: "iifname", 7: "oifname", 16: "protocol"}
#: The same for ``payload``: name and size by header and offset.
_PORTS = {(2, 0): ("sport", 4), (2, 2): ("dport", 2), (2, 13): ("flags", 1)}
_PAYLOAD = {IPV4: {(1, 6): ("fragment", 2), (1, 9): ("protocol", 1), (1, 12): ("saddr", 4), (1, 16): ("daddr", 4),
                   **_PORTS},
            IPV6: {(1, 6): ("protocol", 1), (1, 8): ("saddr", 16), (1, 24): ("daddr", 16), **_PORTS}}
#: The expressions of a rule that iptables writes without extensions. It compares no field twice, and always counts.
_like_iptables = re.compile(r"(?!.*(load:\w+) .*\1 )(?:load:\w+ (?:bitwise )?(?:cmp|range) |limit )*"
                            r"counter (?:immediate (?:nftrace )?|log )?").fullmatch
#: Older versions do not print ports and marks that are compared without an extension.
_PRINTS_PORTS = (1, 8, 9)


class RuleHandle(NamedTuple):
    """Identifies a rule as long as its table exists."""

    table: str
    chain: str
    number: int


def has_placeholder(rules: Iterable[str]) -> bool:
    """Return True if the text of one of the rules is unknown."""
    return any("-m nft " in rule and is_placeholder(rule) for rule in rules)


def chain_policies(family: str, table: str) -> dict[str, str]:
    """Return the chains of a table with their policies, ``-`` for none. Raises ``NetfilterError``."""
    return {text_of(chain[nf.CHAIN_NAME]): _policy(chain) for chain in table_objects(family, table, nf.GET_CHAIN)}


def has_native_base_chain(family: str, table: str) -> bool:
    """Return whether a table has a base chain that iptables would not create. Raises ``NetfilterError``."""
    for chain in table_objects(family, table, nf.GET_CHAIN):
        if nf.CHAIN_HOOK in chain:
            name, hook = text_of(chain[nf.CHAIN_NAME]), dict(attributes(chain[nf.CHAIN_HOOK]))
            kind = text_of(chain[nf.CHAIN_TYPE]), int.from_bytes(hook[nf.HOOK_PRIORITY], "big", signed=True)
            if name not in BUILT_IN or BUILT_IN.index(name) != number_of(hook, nf.HOOK_NUMBER) or (
                    kind != _BASE_CHAINS.get(f"{table} {name}", _BASE_CHAINS.get(table))):
                return True
    return False


def has_chain(family: str, table: str, chain: str) -> bool:
    """Return whether a chain exists. Raises ``NetfilterError``."""
    return bool(table_objects(family, table, nf.GET_CHAIN, name_attribute(nf.CHAIN_NAME, chain), is_single=True))


def native_chains(family: str, table: str, listing: str, version: tuple[int, ...]) -> list[str]:
    """Return the chains with native rules. ``listing``: the table as this version of ``iptables-save`` has printed it.

    The chains of Kubernetes and Calico are too many to read them twice, and an added rule is a difference whatever its
    text is. They are read only if the table has a set, because a rule with a set can look like the right one.
    """
    skipped = "" if table_objects(family, table, nf.GET_SET) else f"(?!{'|'.join(CHAIN_PREFIXES)})"
    return [chain for chain in re.findall(rf"\n:{skipped}(\S+) ", listing)
            if has_native_rule(family, table, chain, version)]


def has_native_rule(family: str, table: str, chain: str, version: tuple[int, ...]) -> bool:
    """Return whether a chain has a native rule. In one of Kubernetes or Calico, only a rule with a set counts."""
    return any(is_native(family, expressions_of(rule), version) for rule in read_rules(family, table, chain)
               if not chain.startswith(CHAIN_PREFIXES) or has_expression(rule, "lookup"))


def is_native(family: str, expressions: Expressions, version: tuple[int, ...] = _PRINTS_PORTS) -> bool:
    """Return whether this version of iptables may print a rule wrongly."""
    if any(name in ("match", "target") for name, _data in expressions):
        return False
    kinds = "".join(f"{kind_of(family, *expression)} " for expression in expressions)
    if version < _PRINTS_PORTS and re.search("load:(?:[sd]port|flags|mark)", kinds):
        return True
    # iptables takes ports for those of TCP or UDP.
    has_ports = any(name == "cmp" and value_of(data, 3) in (b"\6", b"\21") for name, data in expressions)
    return not _like_iptables(kinds) or bool(not has_ports and re.search("load:(?:[sd]port|flags)", kinds))


def kind_of(family: str, name: str, data: dict[int, bytes]) -> str:
    """Return the name of an expression, such as ``load:saddr`` for one that loads; ``?`` if iptables has none such."""
    if name == "meta":
        key = number_of(data, 2)
        return f"load:{_META[key]}" if 1 in data and key in _META else "nftrace" if key == 12 else "?"
    if name == "payload":
        field, size = _PAYLOAD[family].get((number_of(data, 2), number_of(data, 3)), ("", 0))
        return f"load:{field}" if 1 in data and number_of(data, 4) <= size else "?"
    is_other = {"cmp": number_of(data, 2) > 1, "bitwise": number_of(data, 6) or any(value_of(data, 5)),
                "range": len(value_of(data, 3)) != 2}
    return "?" if is_other.get(name) else name


def _policy(chain: dict[int, bytes]) -> str:
    if nf.CHAIN_POLICY not in chain or text_of(chain[nf.CHAIN_NAME]) not in BUILT_IN:
        return "-"
    return "ACCEPT" if any(chain[nf.CHAIN_POLICY]) else "DROP"
