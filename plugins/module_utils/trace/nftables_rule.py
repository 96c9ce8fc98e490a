# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Translates a rule of nftables into rules of iptables. It knows the expressions that kube-proxy uses."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from ipaddress import ip_network
from itertools import product
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.observers import without_observers
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.spelling import without_comment
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import target_of

Sets = Mapping[str, NftSet]

_FIELD = r'(?:ip6? [sd]addr|meta l4proto|(?:th|tcp|udp|sctp) dport|[io]ifname|iif(?= (?:!= )?"))'
_FIELDS = rf"({_FIELD}(?: \. {_FIELD})*)"
_VALUES = r"(@\S+|\{ [^{}]+ \}|\S+)"
_MAP = r"(@\S+|\{ [^{}]+ \})"
_RANDOM = r"numgen random mod (\d+)"
_ELEMENT_COMMENT = re.compile(r'comment "([^"]*)" ')
#: The option of iptables for each field.
_OPTIONS = {"ip saddr": "-s", "ip daddr": "-d", "ip6 saddr": "-s", "ip6 daddr": "-d", "meta l4proto": "-p",
            "th dport": "--dport", "tcp dport": "-p tcp --dport", "udp dport": "-p udp --dport",
            "sctp dport": "-p sctp --dport", "iif": "-i", "iifname": "-i", "oifname": "-o"}
_ADDRESS_RANGES = {"-s": "--src-range", "-d": "--dst-range"}


class TranslatedRule(NamedTuple):
    """Rules of iptables that together treat packets like a rule of nftables."""

    #: Without a target, a rule does nothing. There is one for each element of a set or map.
    rules: list[str]
    #: The rules of an additional chain, to which the others lead if the rule of nftables does several things.
    statements: list[str]


def translate_rule(rule: str, sets: Sets, additional_chain: str) -> TranslatedRule:
    """Translate a rule. ``additional_chain``: the name of the chain for several statements.

    Raises ``ValueError`` or ``LookupError`` if this code does not know a part of the rule.
    """
    conditions: list[list[str]] = []
    statements: list[list[str]] = []
    text, position = without_comment(without_observers(rule)), 0
    if not text:
        return TranslatedRule([], [])
    while position < len(text):
        translated, position = _translate_expression(text, position, sets)
        if translated and target_of(translated[0]):
            statements.append(translated)
        elif statements:
            raise ValueError(f"a condition follows a statement: {rule}")
        else:
            conditions.append(translated)
    additional: list[str] = []
    if len(statements) > 1:
        additional = [one for texts in statements for one in texts]
        if len(additional) > len(statements) or any(one.startswith(("-g ", "-j RETURN")) for one in additional):
            raise ValueError(f"several statements with verdicts: {rule}")
        statements = [[f"-j {additional_chain}"]]
    # Rules for a single address begin with it, so that a trace finds them fast.
    conditions.sort(key=lambda texts: not (texts and texts[0].startswith("-d ")))
    rules = [" ".join(parts) for parts in product(*conditions, *statements)]
    if rules and max(f" {rules[0]}".count(option) for option in (" -s ", " -d ")) > 1:
        raise ValueError(f"several conditions on an address: {rule}")
    return TranslatedRule(rules, additional)


def _translate_expression(text: str, position: int, sets: Sets) -> tuple[list[str], int]:
    """Return the options for the next expression, and where it ends. Of several texts, a packet matches at most one."""
    for pattern, translate in _EXPRESSIONS:
        found = pattern.match(text, position)
        if found is not None:
            return translate(sets, *found.groups()), found.end() + 1
    raise ValueError(f"unknown expression: {text[position:]}")


# --- fields of packets ---

def _match(sets: Sets, fields: str, negated: str | None, values: str) -> list[str]:
    if values.startswith("@") and sets[values[1:]].is_dynamic:
        if negated or "saddr" not in fields or " . " in fields:
            raise ValueError(f"{fields} {values} cannot be translated")
        return [f"-m recent --rcheck --name {values[1:]} --rsource"]
    elements = _elements(sets, values)
    if not negated:
        return _element_options(fields, elements)
    if any(one.endswith("/0") for one in elements):
        # No packet is outside of this network, so the rule does nothing.
        return []
    if len(elements) == 1:
        return [f"! {_option(fields, next(iter(elements)))}"]
    networks = [ip_network(one) if "-" not in one else None for one in elements]
    ranges = [one if network is None else f"{network[0]}-{network[-1]}" for one, network in zip(elements, networks)]
    return [" ".join(f"-m iprange ! {_ADDRESS_RANGES[_OPTIONS[fields]]} {one}" for one in ranges)]


def _verdict_map(sets: Sets, fields: str, values: str) -> list[str]:
    elements = _elements(sets, values)
    return [f"{options} {_mapped_verdict(rest)}"
            for options, rest in zip(_element_options(fields, elements), elements.values())]


def _elements(sets: Sets, values: str) -> Mapping[str, str]:
    """Return the elements of a set or map, or a single value, as in :class:`NftSet`."""
    if values.startswith("@"):
        return sets[values[1:]].elements
    pairs = (one.partition(" : ") for one in values.strip("{ }").split(", "))
    return {key: f": {value}" for key, _colon, value in pairs}


def _element_options(fields: str, keys: Mapping[str, str]) -> list[str]:
    names = fields.split(" . ")
    order = sorted(range(len(names)), key=lambda index: "daddr" not in names[index])
    return [" ".join([_option(names[index], parts[index]) for index in order])
            for parts in (key.split(" . ") for key in keys)]


def _option(field: str, value: str) -> str:
    option = _OPTIONS[field]
    if option in _ADDRESS_RANGES:
        if "-" in value:
            return f"-m iprange {_ADDRESS_RANGES[option]} {value}"
        return f"{option} {value}" if "/" in value else f"{option} {value}/{128 if ':' in value else 32}"
    return f"{option} {value}".replace('*"', '+"') if field.endswith("ifname") else f"{option} {value}"


def _mapped_verdict(rest: str) -> str:
    """Return the target for what follows the key of an element: its comment, a colon and a verdict."""
    comment = _ELEMENT_COMMENT.match(rest)
    if comment is None:
        return _verdict(rest[2:])
    return f'-m comment --comment "{comment[1]}" {_verdict(rest[comment.end() + 2:])}'


# --- verdicts and statements ---

def _verdict(text: str) -> str:
    action, _blank, chain = text.partition(" ")
    return {"accept": "-j ACCEPT", "drop": "-j DROP", "return": "-j RETURN", "jump": f"-j {chain}",
            "goto": f"-g {chain}"}[action]


def _random(count: str, targets: Sequence[str]) -> list[str]:
    """Return options that choose one of the targets at random."""
    if len(targets) != int(count):
        raise ValueError(f"{len(targets)} of {count} random numbers have a target")
    return [f"-m statistic --mode random --probability {1 / left:.10f} {target}" if left > 1 else target
            for left, target in zip(range(len(targets), 0, -1), targets)]


def _random_chain(sets: Sets, count: str, values: str) -> list[str]:
    return _random(count, [_mapped_verdict(rest) for rest in _elements(sets, values).values()])


def _random_endpoint(sets: Sets, count: str, values: str) -> list[str]:
    return _random(count, [_translate_to(*rest[2:].split(" . ")) for rest in _elements(sets, values).values()])


def _translate_to(address: str, port: str) -> str:
    return f"-j DNAT --to-destination {f'[{address}]' if ':' in address else address}:{port}"


_Translate = Callable[..., "list[str]"]
_PATTERNS: Mapping[str, _Translate] = {
    rf"{_FIELDS} vmap {_MAP}": _verdict_map,
    rf"{_FIELDS} (!= )?{_VALUES}": _match,
    r"fib ([sd])addr type local": lambda _sets, side: [
        f"-m addrtype --{'src' if side == 's' else 'dst'}-type LOCAL"],
    r"ct state (\w+)": lambda _sets, state: [f"-m conntrack --ctstate {state.upper()}"],
    r"ct status dnat": lambda _sets: ["-m conntrack --ctstate DNAT"],
    r"meta mark & (\w+) (!=|==) 0x00000000": lambda _sets, bits, comparison: [
        f"-m mark {'! ' if comparison == '!=' else ''}--mark 0x0/{bits}"],
    r"meta mark set meta mark ([|^]) (\w+)": lambda _sets, operator, bits: [
        f"-j MARK --set-xmark {bits}/{bits if operator == '|' else '0x0'}"],
    r"update @(\S+) \{ ip6? saddr \}": lambda _sets, name: [f"-m recent --set --name {name} --rsource"],
    r"masquerade( fully-random)?": lambda _sets, random: [f"-j MASQUERADE{' --random-fully' if random else ''}"],
    r"reject(?: with icmp(?:v6)? port-unreachable)?": lambda _sets: ["-j REJECT"],
    r"(accept|drop|return|(?:jump|goto) \S+)": lambda _sets, verdict: [_verdict(verdict)],
    r"dnat to (\S+)": lambda _sets, endpoint: [f"-j DNAT --to-destination {endpoint}"],
    rf"{_RANDOM} vmap {_MAP}": _random_chain,
    rf"dnat ip6? (?:addr \. port )?to {_RANDOM} map {_MAP}": _random_endpoint,
}
_EXPRESSIONS = [(re.compile(rf"{pattern}(?= |$)"), translate) for pattern, translate in _PATTERNS.items()]
