# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parse rules and decide whether two rule texts mean the same.

The same rule has many spellings: people, the input of ``iptables-restore`` and the versions 1.8.7 to 1.8.11 of
``iptables-save`` differ in the order of options, implied matches, port names, defaults, mark arithmetic and rounded
probabilities. :func:`meanings` maps all spellings of a rule to the same value. Parsing is slow, so callers compare the
texts first.
"""

from __future__ import annotations

import functools
import re
import socket
from typing import NamedTuple

from ..model import IPV4
from .addresses import host_cidr, parse_address, parse_network
from .options import PORT_OPTIONS, PORT_PROTOCOLS, Option, normalise_match, normalise_target
from .text import split_words


class Match(NamedTuple):
    """One ``-m`` of a rule, or its target."""

    name: str
    options: frozenset[Option]


class Meaning(NamedTuple):
    """The normalised form of a rule."""

    #: Addresses, interfaces and the protocol.
    head: frozenset[Option]
    #: Sorted, except that nothing moves across a stateful match.
    matches: tuple[Match, ...]
    target: Match | None
    #: Names of the packet counters (``-m nfacct``) that the rule increases.
    counters: frozenset[str]


#: Options of the rule itself, by all their names.
_HEAD = {
    "-s": "-s", "--source": "-s", "--src": "-s", "-d": "-d", "--destination": "-d", "--dst": "-d",
    "-i": "-i", "--in-interface": "-i", "-o": "-o", "--out-interface": "-o",
    "-p": "-p", "--protocol": "-p", "--proto": "-p", "-f": "-f", "--fragment": "-f",
}
_PROTOCOLS = {"6": "tcp", "17": "udp", "132": "sctp", "1": "icmp", "58": "ipv6-icmp", "icmpv6": "ipv6-icmp",
              "icmp6": "ipv6-icmp", "33": "dccp", "136": "udplite", "50": "esp", "51": "ah", "0": "all"}
#: The name of a protocol's match where it differs from that of the protocol.
_PROTOCOL_MATCH = {"ipv6-icmp": "icmp6"}
#: Options that load the match of the rule's protocol without ``-m``.
_IMPLIED = frozenset(PORT_OPTIONS) | {
    "--tcp-flags", "--syn", "--tcp-option", "--icmp-type", "--icmpv6-type", "--chunk-types"}
#: Options with exactly one value, which may look like an option.
_ONE_VALUE = frozenset({"--comment", "--log-prefix", "--nflog-prefix", "--string", "--hex-string", "--name",
                        "--nfacct-name", "--set-name", "--probability"})
#: Matches whose result depends on earlier packets. The matches before them decide which packets they see.
_STATEFUL = frozenset({"limit", "hashlimit", "recent", "statistic", "quota", "connlimit", "connbytes", "nfacct",
                       "rateest"})
#: Felix's rule id. It identifies a rule and has no effect.
_rule_id = re.compile(r"cali:[A-Za-z0-9_-]{16}").fullmatch


@functools.lru_cache(maxsize=65536)
def meanings(rule: str, family: str) -> tuple[Meaning, ...]:
    """Parse a rule (the text after ``-A CHAIN ``). The result has one item for each pair of source and destination.

    Raises ``ValueError`` if the text is not a rule.
    """
    parsed = _parse(rule)
    ipv4 = family == IPV4
    matches = [Match(name, normalise_match(name, options, ipv4)) for name, options in parsed.matches]
    counters = frozenset(value for match in matches if match.name == "nfacct"
                         for _name, _negated, values in match.options for value in values)
    sorted_matches = _sort([match for match in matches if not _is_ignored(match)])
    target = None
    if parsed.target:
        name, options = parsed.target
        target = Match(name, normalise_target(name, options, ipv4))
    return tuple(Meaning(head, sorted_matches, target, counters) for head in _heads(parsed.head))


def same_rule(one: str, other: str, family: str) -> bool:
    """Return True if two rule texts mean the same. An invalid text equals only itself."""
    return one == other or meaning_or_text(one, family) == meaning_or_text(other, family)


def meaning_or_text(rule: str, family: str) -> tuple[Meaning, ...] | str:
    """Return a value that is equal for all spellings of a rule. For an invalid rule, that is its text."""
    try:
        return meanings(rule, family)
    except ValueError:
        return rule


class _Parsed(NamedTuple):
    head: list[Option]
    matches: list[tuple[str, list[Option]]]
    target: tuple[str, list[Option]] | None


def _parse(rule: str) -> _Parsed:
    """Assign the options of a rule to its head, its matches and its target."""
    head: list[Option] = []
    matches: list[tuple[str, list[Option]]] = []
    target: tuple[str, list[Option]] | None = None
    #: The options of the last match or target.
    last: list[Option] | None = None
    implied: list[Option] = []
    implied_position = 0
    words = split_words(rule)
    index = 0
    negated = False
    while index < len(words):
        word, quoted = words[index]
        index += 1
        if word == "!" and not quoted:
            negated = True
            continue
        if word in ("-m", "--match", "-j", "--jump", "-g", "--goto"):
            if index >= len(words):
                raise ValueError(f"{word} without a name in rule {rule!r}")
            name = words[index][0]
            index += 1
            # iptables-save prints the target last, but iptables also accepts matches after it.
            last = []
            if word in ("-m", "--match"):
                matches.append((name, last))
            else:
                target = ("goto " + name if word in ("-g", "--goto") else name, last)
            negated = False
            continue
        values, index, value_negated = _values(word, words, index)
        option = (_HEAD.get(word, word), negated or value_negated, values)
        negated = False
        if word in _HEAD:
            head.append(option)
        elif word in _IMPLIED:
            # The first of these options loads the match.
            implied_position = implied_position if implied else len(matches)
            implied.append(option)
        elif last is not None:
            last.append(option)
        else:
            raise ValueError(f"option {word} belongs to no match in rule {rule!r}")
    _add_implied(implied, implied_position, head, matches)
    return _Parsed(head, matches, target)


def _values(option: str, words: list[tuple[str, bool]], index: int) -> tuple[tuple[str, ...], int, bool]:
    """Read the values of an option from ``index`` on.

    Returns the values, the index of the next word, and True for the old form of negation, ``-s ! 192.0.2.1``.
    """
    if option in _ONE_VALUE and index < len(words):
        return (words[index][0],), index + 1, False
    values: list[str] = []
    negated = False
    while index < len(words):
        value, quoted = words[index]
        if not quoted and value == "!":
            if values or option not in _HEAD or index + 1 >= len(words) or words[index + 1][0].startswith("-"):
                break
            negated = True
        elif not quoted and value.startswith("-") and len(value) > 1 and not value[1].isdigit():
            break
        else:
            values.append(value)
        index += 1
    return tuple(values), index, negated


def _add_implied(implied: list[Option], position: int, head: list[Option],
                 matches: list[tuple[str, list[Option]]]) -> None:
    """Add options such as ``--dport`` to the match of the rule's protocol. Create the match if it is not named."""
    if not implied:
        return
    protocol = next((_protocol(values[0]) for name, _negated, values in head if name == "-p" and values), "")
    name = _PROTOCOL_MATCH.get(protocol, protocol)
    for match, options in matches:
        if match == name or (not name and match in PORT_PROTOCOLS):
            options.extend(implied)
            return
    if not name:
        raise ValueError(f"option {implied[0][0]} without a protocol")
    matches.insert(position, (name, list(implied)))


def _protocol(text: str) -> str:
    lower = text.lower()
    return _PROTOCOLS.get(lower, lower)


def _heads(options: list[Option]) -> list[frozenset[Option]]:
    """Normalise the head. Lists of addresses give one head for each pair of source and destination."""
    common: list[Option] = []
    sources: list[Option] = []
    destinations: list[Option] = []
    for name, negated, values in options:
        if name in ("-s", "-d"):
            addresses = sources if name == "-s" else destinations
            for text in values[0].split(",") if values else ():
                addresses.append((name, negated, (_network(text),)))
        elif name == "-p":
            protocol = _protocol(values[0]) if values else ""
            if protocol != "all":
                common.append((name, negated, (protocol,)))
        elif negated or values != ("+",):
            common.append((name, negated, values))
    heads = []
    for source in sources or [None]:  # type: ignore[list-item]
        for destination in destinations or [None]:  # type: ignore[list-item]
            pair = [option for option in (source, destination) if option and not _is_any_address(option)]
            heads.append(frozenset(common + pair))
    return heads


def _network(text: str) -> str:
    """Normalise an address with or without a mask. Host names and masks with gaps stay as they are."""
    address, slash, mask = text.partition("/")
    try:
        if not slash:
            return host_cidr(parse_address(address))
        if "." in mask or ":" in mask:
            packed = socket.inet_pton(socket.AF_INET6 if ":" in mask else socket.AF_INET, mask)
            bits = f"{int.from_bytes(packed, 'big'):0{len(packed) * 8}b}"
            if "01" in bits:
                return text
            mask = str(bits.count("1"))
        return parse_network(f"{address}/{mask}").text
    except (ValueError, OSError):
        return text


def _is_any_address(option: Option) -> bool:
    return not option[1] and option[2][0] in ("0.0.0.0/0", "::/0")


def _is_ignored(match: Match) -> bool:
    """Return True for packet counters, rule ids, and matches that only repeat the protocol."""
    if match.name == "comment":
        return any(_rule_id(value) for option in match.options for value in option[2])
    return match.name == "nfacct" or (not match.options and match.name in PORT_PROTOCOLS)


def _sort(matches: list[Match]) -> tuple[Match, ...]:
    """Sort comments to the front, and the other matches between two stateful ones."""
    result = sorted((match for match in matches if match.name == "comment"), key=_sort_key)
    stateless: list[Match] = []
    for match in matches:
        if match.name in _STATEFUL:
            result += sorted(stateless, key=_sort_key)
            result.append(match)
            stateless = []
        elif match.name != "comment":
            stateless.append(match)
    return tuple(result + sorted(stateless, key=_sort_key))


def _sort_key(match: Match) -> tuple[str, list[Option]]:
    return match.name, sorted(match.options)
