# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parses a rule as ``nft list`` prints it. A condition that is not known is assumed; such an action ends the trace."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial

from ...netfilter.model import IPV4
from ...netfilter.nftables.listing import element_text, parse_elements
from ...netfilter.nftables.model import NFT_FAMILIES, NftSet
from ...netfilter.nftables.observers import without_observers
from ...netfilter.nftables.spelling import without_comment
from ..model.actions import (
    keep_source,
    masquerade,
    redirect,
    set_zone,
    translate_destination,
    translate_source,
    untrack,
)
from ..model.host import Host
from ..model.packets import PROTOCOL, Branch
from ..model.ranges import ANY, intersect, single
from ..model.rules import (
    ACCEPT,
    CONTINUE,
    DNAT,
    DROP,
    GOTO,
    JUMP,
    NO_MATCH,
    REJECT,
    RETURN,
    SNAT,
    UNKNOWN,
    Condition,
    Rule,
    RuleVerdict,
    Statement,
    ending_with,
)
from ..model.splits import Split, always, assume, in_field, negate, never
from ..model.values import address_and_port, address_range, number_range
from .nftables_keys import MARK_EXPRESSION, TRANSPORTS, Key, mark_value, read_key, requirements
from .nftables_sets import Lookup

_QUOTED = r'"[^"]*"'
_BRACES = rf'\{{(?:[^{{}}"]|{_QUOTED})*\}}'
#: A named set, which an expanded rule restricts to some elements, or an anonymous one.
_SET = rf"@[^\s,]+(?: {_BRACES})?|{_BRACES}"
_WORD = rf"{_BRACES}|{_QUOTED}|\S+"
_VERDICTS = {"accept": ACCEPT, "drop": DROP, "return": RETURN, "continue": CONTINUE, "jump": JUMP, "goto": GOTO}
_OPERATOR = r"[!=]=|[<>]=?|!"
#: Actions that take packets out of their usual way.
_UNKNOWN_ACTIONS = r"queue|tproxy|synproxy|fwd|xt target|#.*"
#: Words that end an expression that is not known.
_NEXT = re.compile("|".join([*_VERDICTS, *TRANSPORTS, _UNKNOWN_ACTIONS, "reject|[sd]nat|masquerade|redirect|notrack",
                             "ip6?|th|meta|ct|fib|[io]if(?:name)?|limit|add|update|numgen|xt|flow|meter|dup"]))
#: What can be set without an effect on the way of a packet.
_HARMLESS = re.compile(r"tcp option .*|meta (?:priority|secmark)|ip6? (?:dscp|ecn|flowlabel|ttl|hoplimit)"
                       r"|udp checksum|ct (?:helper|timeout|event|label|secmark|expectation)")
#: The next router discards such packets, and a trace does not know whether there is one.
_LAST_HOP = re.compile(r"ip6? (?:ttl|hoplimit) [01]")
_NAT_FLAGS = r"(?:random|fully-random|persistent)(?:,\S+)?"


@cache
def _whole_words(pattern: str) -> re.Pattern[str]:
    return re.compile(rf"(?:{pattern})(?= |$)")


class RuleParser:
    """Reads one rule from left to right. Raises ``ValueError`` and ``LookupError``."""

    def __init__(self, rule: str, sets: Mapping[str, NftSet], host: Host, bridge: bool) -> None:
        self._text, self._position = without_comment(without_observers(rule)), 0
        self._sets, self._host, self._bridge = sets, host, bridge

    def rule(self) -> Rule:
        """Return the rule."""
        statements = []
        while self._position < len(self._text):
            statements.append(self._action() or self._expression())
        return Rule((), tuple(statements), bool(statements))

    def _take(self, pattern: str) -> str:
        """Return the next words and go past them, if they match."""
        found = _whole_words(pattern).match(self._text, self._position)
        if found is None:
            return ""
        self._position = found.end() + 1
        return found[0]

    # --- actions ---

    def _action(self) -> Statement | None:
        if text := self._take(r"accept|drop|return|continue|(?:jump|goto) \S+"):
            return _verdict(text)
        if text := self._take(r"reject(?: with .*)?"):
            other_family = (" icmpv6 " if self._host.family == IPV4 else " icmp ") in text
            applies = never if other_family else in_field(PROTOCOL, single(6)) if "tcp reset" in text else always
            return Rule((Condition(text, applies),), (ending_with(REJECT),)).run
        if self._take(rf"snat (?:ip6? )?to {NFT_FAMILIES[self._host.family]} saddr$"):
            return keep_source
        if text := self._take(r"[sd]nat|masquerade|redirect"):
            return self._translation(text)
        if text := self._take(r"(?:meta mark|ct mark|ct zone) set"):
            return self._with_value(partial(_assignment, text), MARK_EXPRESSION + r"(?! map| \.)|\d\w*")
        if self._take("notrack"):
            return untrack
        if text := self._take(rf"(?:(?:add|update|delete) @\S+|meter \S+(?: size \d+)?) {_BRACES}"):
            return _set_update(text)
        if self._take(r'flow (?:add|offload) @\S+|dup to \S+(?: device \S+)?|xt match "?comment"?'):
            return ending_with(CONTINUE)
        return ending_with(UNKNOWN) if self._take(rf"(?:{_UNKNOWN_ACTIONS})(?: .*)?") else None

    def _translation(self, kind: str) -> Statement:
        host, random = self._host, bool(re.search(r"[ ,](?:fully-)?random(?:,\S+)?$", self._text))

        def build(text: str) -> Statement:
            address, dot, port_text = text.partition(" . ")
            if kind in (DNAT, SNAT):
                addresses, port = (address_range(address), number_range(port_text)) if dot else address_and_port(text)
                return (partial(translate_destination, destination=addresses, port=port) if kind == DNAT else
                        partial(translate_source, text=text, addresses=addresses, port=port, random=random))
            port = number_range(text.lstrip(":"))
            return (partial(redirect, host=host, port=port) if kind == "redirect" else
                    partial(masquerade, host=host, port=port, random=random))

        if self._take("ip6?") not in ("", NFT_FAMILIES[host.family]):
            self._take(".*")
            return ending_with(NO_MATCH, "another address family")
        statement = self._with_value(build, rf"\S+(?=$| {_NAT_FLAGS}$)") if self._take(
            r"(?:addr \. port )?to") else build("")
        self._take(_NAT_FLAGS)
        return ending_with(UNKNOWN) if self._take(".+") else statement

    def _with_value(self, build: Callable[[str], Statement], pattern: str) -> Statement:
        """Return the statement for a value that matches the pattern, or for each value of a map."""
        if text := self._take(pattern):
            return build(text)
        keys = self._keys()
        if not self._take("map"):
            self._take(".*")
            return ending_with(UNKNOWN)
        return self._lookup(keys, self._take(_SET), build)

    # --- conditions ---

    def _expression(self) -> Statement:
        start = self._position
        keys = self._keys()
        if self._take("vmap"):
            return self._lookup(keys, self._take(_SET), _verdict)
        if self._take("set"):
            value = self._take(rf"rt mtu|{_WORD}")
            is_harmless = _HARMLESS.fullmatch(keys[0].text) and not _LAST_HOP.fullmatch(f"{keys[0].text} {value}")
            return self._requiring(keys, ending_with(CONTINUE if is_harmless else UNKNOWN))
        operator = self._take(_OPERATOR)
        if values := self._take(_SET):
            return self._lookup(keys, values, None, operator == "!=")
        key = keys[-1]
        is_known = key.numbers or key.named
        value = self._take(rf"(?:{_WORD})(?: [.|/] (?:{_WORD}))*") if is_known or operator else self._unknown_words()
        text = self._text[start:self._position - 1]
        if len(keys) > 1 and is_known:
            return self._lookup(keys, f"{{ {value} }}", None, operator == "!=")
        return self._requiring(keys, None, Condition(text, _comparison(key, operator, value) if is_known
                                                     else assume(text)))

    def _keys(self) -> list[Key]:
        """Read an expression, or several that are concatenated."""
        keys: list[Key] = []
        while not keys or self._take(r"\."):
            key = read_key(self._text, self._position, self._host, self._bridge)
            if key is None:
                first = self._take(rf"jhash .*? mod \d+|ct (?:original|reply) ip6?|ct status \S+ \S+|{_WORD}")
                if not first:
                    raise ValueError(self._text)
                key = Key(f"{first} {self._unknown_words()}".rstrip())
            else:
                self._position += len(key.text) + 1
            keys.append(key)
        return keys

    def _unknown_words(self) -> str:
        return " ".join(iter(partial(
            self._take, rf"(?!(?:{_NEXT.pattern}|v?map|set|\.|{_OPERATOR}|{_SET})(?: |$))(?:{_WORD})"), ""))

    def _requiring(self, keys: Sequence[Key], statement: Statement | None, *conditions: Condition) -> Statement:
        required = [Condition(key.text, one) for key in keys for one in requirements(key, self._host.family)]
        return Rule((*required, *conditions), (statement,) if statement else ()).run

    def _lookup(self, keys: Sequence[Key], values: str, build: Callable[[str], Statement] | None,
                negated: bool = False) -> Statement:
        """Return a condition on a set, or with ``build``, the statements for the values of a map."""
        name, brace, listed = values.partition("{")
        name, fields = name.strip(), " . ".join(key.text for key in keys)
        lookup = Lookup(keys, parse_elements(listed[:-1]) if brace else self._sets[name[1:]].elements)
        text = f"{fields} {'!= ' * negated}{name or values}"
        is_dynamic = bool(name) and name[1:] in self._sets and self._sets[name[1:]].is_dynamic

        def run(branch: Branch) -> list[RuleVerdict]:
            if is_dynamic and not build and (branch.any_history or _entry(name, fields, branch) in branch.recent):
                found, rest = [("", branch)], [branch] * branch.any_history
            else:
                found, rest = (lookup.find if build else lookup.contains)(branch)
            if negated:
                found, rest = [("", one) for one in rest], [one for _element, one in found]
            verdicts = [RuleVerdict(NO_MATCH, one, text) for one in rest]
            for element, part in found:
                shown = ((values, f"{name} {{ {element_text(element, lookup.elements[element])} }}".lstrip()),
                         ) if element and part.steps is not None else ()
                verdicts += [one._replace(elements=shown) for one in _of_value(build, lookup, element)(part)]
            return verdicts

        return self._requiring(keys, run)


def _of_value(build: Callable[[str], Statement] | None, lookup: Lookup, element: str) -> Statement:
    try:
        return build(lookup.value(element)) if build else ending_with(CONTINUE)
    except (ValueError, LookupError):
        return ending_with(UNKNOWN)


def _verdict(text: str) -> Statement:
    action, _blank, chain = text.partition(" ")
    return ending_with(_VERDICTS[action], chain)


def _comparison(key: Key, operator: str, value: str) -> Split:
    if operator[:1] in ("<", ">"):
        if not (key.numbers and key.among):
            return assume(f"{key.text} {operator} {value}")
        below = (0, key.numbers(value)[operator in ("<=", ">")])
        return key.among(intersect(ANY, below if below[1] else ()) if operator[0] == "<" else (below[1], ANY[1]))
    if key.text == "ct status" and operator in ("==", "!="):
        # This compares all bits, also those that the kernel uses for itself. A translation always sets one.
        if value in (DNAT, SNAT):
            return never if operator == "==" else always
        return assume(f"{key.text} {operator} {value}")
    split = key.equals(f"~{value}" if key.text == "tcp flags" and operator in ("", "!") else value)
    return negate(split) if operator in ("!=", "!") else split


def _assignment(target: str, text: str) -> Statement:
    if target == "ct zone set":
        return partial(set_zone, zone=int(text, 0))
    found = re.fullmatch(MARK_EXPRESSION, text)
    value = mark_value(*found.groups()) if found else mark_value("meta", f"& 0 | {text}")

    def assign(branch: Branch) -> list[RuleVerdict]:
        if found and found[1] == "ct" and not branch.is_tracked:
            return [RuleVerdict(NO_MATCH, branch, text)]
        if target == "meta mark set":
            return [RuleVerdict(CONTINUE, branch._replace(mark=value(branch)))]
        return [RuleVerdict(CONTINUE, branch._replace(connection_mark=value(branch)) if branch.is_tracked else branch)]

    return assign


def _entry(name: str, fields: str, branch: Branch) -> str:
    """Return what ``Branch.recent`` has after a rule has added the packets to a set."""
    return f"{name} {fields} {branch.is_reply}"


def _set_update(text: str) -> Statement:
    action, name, rest = text.split(" ", 2)
    if action == "meter" or re.search(r" (?:limit|ct count|quota) ", rest):
        return Rule((Condition(text, assume(text)),), ()).run
    fields = rest.strip("{ }").partition(" timeout ")[0]

    def update(branch: Branch) -> list[RuleVerdict]:
        entry = _entry(name, fields, branch)
        others = [one for one in branch.recent if one != entry]
        return [RuleVerdict(CONTINUE, branch._replace(recent=(*others, *[entry] * (action != "delete"))))]

    return update
