# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read a chain with native rules over netlink, in the syntax of iptables.

The usual rules of iptables in such a chain get their real text. Every other rule gets a placeholder, which begins with
the conditions that are known: ``-o vpn0 -m nft --handle 7 -j NFT``. See ``native_rules.py``.
"""

from __future__ import annotations

import ipaddress
import re
import struct
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence

from ..model import IPV4, Table
from ..rules.save_format import Dump, chain_lines
from ..rules.text import quote
from . import nf_tables as nf
from .native_rules import BUILT_IN, CHAIN_PREFIXES, RuleHandle, is_native, kind_of
from .netlink import attribute, attributes, table_objects, text_of
from .nft_messages import Expressions, expressions_of, number_of, read_rules, value_of, verdict_in

#: The target of a placeholder whose effect is unknown.
_UNKNOWN_TARGET = "NFT"
_LOOKUP_SET, _LOOKUP_DESTINATION = 1, 3
_is_plain_name = re.compile(r"[\w-]+").fullmatch
_VERDICTS = {0: "DROP", 1: "ACCEPT", -5: "RETURN"}
_PROTOCOLS = {b"\6": "tcp", b"\21": "udp", b"\204": "sctp"}
#: The options that precede all matches, in the order of iptables-save.
_HEAD = {"saddr": "-s", "daddr": "-d", "iifname": "-i", "oifname": "-o", "protocol": "-p"}
#: In struct xt_conntrack_mtinfo3: the fields that are compared, those that are inverted, and the states.
_CONNTRACK_FLAGS = slice(146, 152)
_STATES = {1: "INVALID", 8: "NEW", 4: "RELATED", 2: "ESTABLISHED", 256: "UNTRACKED", 64: "SNAT", 128: "DNAT"}
_TO_LOCAL_ADDRESS = struct.pack("=HHI", 0, 4, 0)


def placeholder(chain: str, number: int, target: str, known: Sequence[str] = (), mapped: Iterable[str] = ()) -> str:
    """Return the text for a native rule in a chain.

    ``target``: the chain that it leads to, if there is one. ``mapped``: the chains in its verdict map.
    """
    others = set(mapped)
    if not re.fullmatch(r"[^\s\"']+", target) or _looks_like_our_jump(chain, target):
        others.add(target)
        target = _UNKNOWN_TARGET
    ours = ",".join(sorted(name for name in others if name.startswith(CHAIN_PREFIXES) and _is_plain_name(name)))
    return " ".join([*known, "-m nft", *(["--chains", ours] if ours else ()), f"--handle {number} -j {target}"])


def _looks_like_our_jump(chain: str, target: str) -> bool:
    """Return whether a plan would take a rule with this target for a stale jump, and delete it."""
    return chain in BUILT_IN and target.startswith(CHAIN_PREFIXES)


def rules_by_handle(family: str, table: str, chain: str) -> dict[RuleHandle, str]:
    """Return the rules and placeholders of a chain. Raises ``NetfilterError``."""
    return {RuleHandle(table, chain, number_of(rule, nf.RULE_HANDLE)): _rule_text(family, table, chain, rule)
            for rule in read_rules(family, table, chain)}


def with_placeholders(family: str, dump: Dump, chains: Collection[tuple[str, str]], version: tuple[int, ...]) -> str:
    """Return the text of a dump with placeholders for the native rules in some chains, given by table and name."""
    tables = {name: dict(table.chains) for name, table in dump.tables.items()}
    for table, chain in chains:
        tables[table][chain] = corrected(family, table, chain, tables[table][chain], version)
    return "".join(table_text(name, dump.tables[name]._replace(chains=rules)) for name, rules in tables.items())


def corrected(family: str, table: str, chain: str, shown: Sequence[str], version: tuple[int, ...]) -> list[str]:
    """Return the rules of a chain as iptables has shown them, with placeholders for the native ones."""
    rules = read_rules(family, table, chain)
    # The numbers differ if another program has just changed the chain.
    is_same = len(rules) == len(shown)
    return [shown[index] if is_same and not is_native(family, expressions_of(rule), version)
            else _rule_text(family, table, chain, rule) for index, rule in enumerate(rules)]


def table_text(name: str, table: Table) -> str:
    """Return a table as ``iptables-save`` prints it."""
    return "".join([f"*{name}\n", *(f":{chain} {table.policies.get(chain, '-')} [0:0]\n" for chain in table.chains),
                    *(chain_lines(chain, rules) for chain, rules in table.chains.items()), "COMMIT\n"])


def _rule_text(family: str, table: str, chain: str, rule: dict[int, bytes]) -> str:
    expressions = expressions_of(rule)
    code, target = _verdict(expressions)
    head: dict[str, str] = {}
    matches: list[str] = []
    is_complete = nf.RULE_USER_DATA not in rule
    for field, text in _conditions(family, expressions if code is None else expressions[:-1]):
        if not text or field in head:
            is_complete = False
            break
        if field in _HEAD:
            head[field] = text
        else:
            matches.append(text)
    known = [*(head[field] for field in _HEAD if field in head), *matches]
    is_bare = not known and not _looks_like_our_jump(chain, target)
    if is_complete and code == nf.JUMP and (is_bare or not is_native(family, expressions)):
        return " ".join([*known, "-j", target])
    if is_complete and code in _VERDICTS and not is_native(family, expressions):
        return " ".join([*known, "-j", _VERDICTS[code]])
    mapped = _mapped_chains(family, table, expressions)
    return placeholder(chain, number_of(rule, nf.RULE_HANDLE), target, known, mapped)


def _verdict(expressions: Expressions) -> tuple[int | None, str]:
    """Return the code of the verdict at the end of a rule, and the chain that it names."""
    if not expressions or expressions[-1][0] != "immediate":
        return None, ""
    return verdict_in(expressions[-1][1].get(2, b""))


def _mapped_chains(family: str, table: str, expressions: Expressions) -> Iterator[str]:
    """Yield the chain of each element of a rule's verdict maps; an empty text for another verdict."""
    for name, data in expressions:
        # Register 0 takes the verdict.
        if name == "lookup" and data.get(_LOOKUP_DESTINATION) == bytes(4):
            for part in table_objects(family, table, nf.GET_ELEMENTS, attribute(nf.SET_NAME, data[_LOOKUP_SET])):
                for _kind, element in attributes(part.get(nf.SET_ELEMENTS, b"")):
                    yield verdict_in(dict(attributes(element)).get(nf.ELEMENT_DATA, b""))[1]


def _conditions(family: str, expressions: Expressions) -> Iterator[tuple[str, str]]:
    """Yield field and text of each condition. The text is empty for an expression that is not known."""
    field, mask, protocol = "", b"", ""
    for name, data in expressions:
        kind = kind_of(family, name, data)
        if kind.startswith("load:") and not field:
            field, mask = kind.removeprefix("load:"), b""
        elif kind == "bitwise" and field and not mask:
            mask = value_of(data, 4)
        elif kind == "cmp" and field:
            text = _comparison(family, field, "! " if number_of(data, 2) else "", value_of(data, 3), mask, protocol)
            protocol = text.removeprefix("-p ") if text.startswith("-p ") else protocol
            yield field, text
            field = ""
        elif kind == "match":
            yield "", _match(text_of(data[1]), number_of(data, 2), data[3])
        elif kind != "counter":
            yield "", ""


def _comparison(family: str, field: str, negation: str, value: bytes, mask: bytes, protocol: str) -> str:
    if field in ("saddr", "daddr"):
        size = 4 if family == IPV4 else 16
        bits = "".join(f"{byte:08b}" for byte in mask or b"\xff" * len(value)).rstrip("0")
        if "0" in bits or any(byte & ~kept for byte, kept in zip(value, mask)):
            return ""
        return f"{negation}{_HEAD[field]} {ipaddress.ip_address(value.ljust(size, bytes(1)))}/{len(bits)}"
    if field == "mark":
        return _mark(negation, int.from_bytes(value, sys.byteorder), int.from_bytes(mask or b"\xff" * 4, sys.byteorder))
    if mask:
        return ""
    if field in ("iifname", "oifname") and re.fullmatch(r"\w[\w.-]*", text_of(value)):
        return f"{negation}{_HEAD[field]} {text_of(value)}{'' if 0 in value else '+'}"
    if field == "protocol" and value in _PROTOCOLS:
        return f"{negation}-p {_PROTOCOLS[value]}"
    if field in ("sport", "dport") and protocol and len(value) == 2:
        return f"-m {protocol} {negation}--{field} {int.from_bytes(value, 'big')}"
    return ""


def _mark(negation: str, value: int, mask: int) -> str:
    return f"-m mark {negation}--mark {value:#x}" + ("" if mask == 0xFFFFFFFF else f"/{mask:#x}")


def _match(name: str, revision: int, info: bytes) -> str:
    """Return the text of a match that kube-proxy and Felix use in jumps; empty for all others."""
    if name == "comment" and text_of(info).isprintable():
        return f"-m comment --comment {quote(text_of(info))}"
    if (name, revision) == ("conntrack", 3):
        compared, inverted, states = struct.unpack("=HHH", info[_CONNTRACK_FLAGS])
        if compared == 1:
            names = ",".join(text for bit, text in _STATES.items() if states & bit)
            return f"-m conntrack {'! ' if inverted & 1 else ''}--ctstate {names}"
    if (name, revision) == ("mark", 1):
        value, mask, is_inverted = struct.unpack_from("=IIB", info)
        return _mark("! " if is_inverted else "", value, mask)
    if (name, revision) == ("addrtype", 1) and info.startswith(_TO_LOCAL_ADDRESS):
        return "-m addrtype --dst-type LOCAL"
    if name in ("tcp", "udp"):
        first_source, last_source, first, last = struct.unpack_from("=4H", info)
        if (first_source, last_source, first) == (0, 0xFFFF, last) and not any(info[8:12]):
            return f"-m {name} --dport {first}"
    return ""
