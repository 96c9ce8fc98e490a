# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the output of ``nft -j list ruleset`` to the text that nft prints without ``-j``."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ...files.content import InputError
from ...messages import one_line, printable
from ..nftables.model import DORMANT, MAP, SET
from ..nftables.spelling import duration

_OPERATORS = ("&", "|", "^", "<<", ">>")
_INTERFACES = ("iif", "oif", "iifname", "oifname")
#: Prints a constant. Its spelling depends on what it is compared with.
_Spell = Callable[[Any], str]


def listing_of_json(text: str, start: int, skipped: list[int]) -> str:
    """Return the tables of the document at a position. ``skipped`` receives other lines. Raises ``InputError``."""
    try:
        document, end = json.JSONDecoder().raw_decode(text, start)
        tables = _tables(document["nftables"])
    except json.JSONDecodeError as error:
        raise InputError(f"the JSON is damaged or incomplete: {error.msg}", error.lineno) from None
    except RecursionError:
        raise InputError("is nested too deeply") from None
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        raise InputError(f"is not the output of nft -j list ruleset: {one_line(repr(error))}") from None
    if "{" in text[:start] + text[end:]:
        raise InputError("has more than one rule set")
    around = text[:start] + "\n" * text.count("\n", start, end) + text[end:]
    skipped += [number for number, line in enumerate(around.split("\n"), 1) if line.strip()]
    return "\n".join(printable(line) for name, objects in tables.items() for line in (
        f"table {name} {{", *objects.pop(""),
        *(part for head, lines in objects.items() for part in (f"{head} {{", *lines, "}")), "}"))


def _tables(entries: list[Any]) -> dict[str, dict[str, list[str]]]:
    """Return the lines of each set and chain by table. Those of the table itself have no name."""
    objects = [pair for entry in entries for pair in entry.items()]
    # Older versions of nft omit the flag dynamic in JSON.
    updated = {(one["family"], one["table"], part["set"]["set"]) for kind, one in objects if kind == "rule"
               for part in one["expr"] if isinstance(part, dict) and "set" in part}
    tables: dict[str, dict[str, list[str]]] = {}
    for kind, one in objects:
        if kind == "table":
            tables[f"{one['family']} {one['name']}"] = {"": [DORMANT] * ("dormant" in _listed(one.get("flags")))}
        elif kind != "metainfo":
            table = tables[f"{one['family']} {one['table']}"]
            if kind == "rule":
                table[f"chain {one['chain']}"].append(" ".join([*map(_statement, one["expr"]), *_comment(one)]))
            elif kind == "chain":
                table[f"chain {one['name']}"] = [*_comment(one), *([_hook(one)] if "hook" in one else ())]
            elif kind in (SET, MAP):
                table[f"{kind} {one['name']}"] = list(_set(one, (one["family"], one["table"], f"@{one['name']}")
                                                           in updated))
    return tables


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [] if value is None else [value]


def _comment(one: Mapping[str, Any]) -> list[str]:
    return ["comment " + _quoted(one["comment"])] if "comment" in one else []


def _quoted(value: Any) -> str:
    return '"' + str(value).replace('"', "'") + '"'


def _hook(chain: Mapping[str, Any]) -> str:
    devices = ", ".join(map(_quoted, _listed(chain.get("dev"))))
    place = f" devices = {{ {devices} }}" if "," in devices else f" device {devices}" if devices else ""
    return f"type {chain['type']} hook {chain['hook']}{place} priority {chain['prio']}; policy {chain['policy']};"


def _set(one: Mapping[str, Any], is_updated: bool) -> Iterator[str]:
    key = one["type"]
    head = f"typeof {_value(key['typeof'])}" if isinstance(key, dict) else f"type {' . '.join(_listed(key))}"
    yield head + (f" : {one['map']}" if "map" in one else "")
    flags = {*_listed(one.get("flags")), *["dynamic"] * is_updated}
    if flags and (flags != {"timeout"} or "timeout" not in one):
        yield f"flags {','.join(sorted(flags))}"
    if "timeout" in one:
        yield f"timeout {duration(one['timeout'])}"
    yield from _comment(one)
    if one.get("elem"):
        yield f"elements = {_value({'set': one['elem']}, _quoted if key == 'ifname' else str)}"


def _spelling(key: str) -> _Spell:
    if key in _INTERFACES:
        return _quoted
    if re.match(r"(?:meta|ct) mark(?! \.)", key):
        return lambda value: f"{value:#010x}" if isinstance(value, int) else str(value)
    return str


def _value(value: Any, spell: _Spell = str) -> str:
    """Return the text of an expression."""
    if isinstance(value, bool):
        return "exists" if value else "missing"
    if isinstance(value, list):
        return ",".join(_value(one, spell) for one in value)
    if not isinstance(value, dict):
        return value if str(value).startswith("@") else spell(value)
    [(kind, body)] = value.items()
    if kind in _OPERATORS:
        first = _value(body[0], spell)
        rest = [" | ".join(_value(part, _spelling(first)) for part in _listed(one)) for one in body[1:]]
        return f" {kind} ".join([first, *(f"({one})" if " | " in one else one for one in rest)])
    if kind == "set":
        return "{ " + ", ".join(f"{_value(one[0], spell)} : {_value(one[1])}" if isinstance(one, list)
                                else _value(one, spell) for one in _listed(body)) + " }"
    if kind in ("concat", "range"):
        return (" . " if kind == "concat" else "-").join(_value(one, spell) for one in body)
    if kind == "elem":
        return " ".join([_value(body["val"], spell), *(f"{name} {duration(body[name]) or '0s'}" for name in (
            "timeout", "expires") if name in body), *_comment(body)])
    if kind in ("map", "vmap"):
        key = _value(body["key"])
        return f"{key} {kind} {_value(body['data'], _spelling(key))}"
    if kind in _EXPRESSIONS:
        return _EXPRESSIONS[kind](body)
    # A trace says that its result depends on an expression that it does not know.
    return str(kind) if body is None else f"{kind} {_quoted(json.dumps(body))}"


def _fields(body: Mapping[str, Any], *names: str) -> str:
    return " ".join(str(body[name]) for name in names if name in body)


_EXPRESSIONS: dict[str, Callable[[Any], str]] = {
    "payload": lambda one: _fields(one, "protocol", "field") or f"@{one['base']},{one['offset']},{one['len']}",
    "meta": lambda one: one["key"] if one["key"] in _INTERFACES else f"meta {one['key']}",
    "ct": lambda one: f"ct {_fields(one, 'dir', 'family', 'key')}",
    "rt": lambda one: f"rt {_fields(one, 'family', 'key')}",
    "exthdr": lambda one: "exthdr " * ("field" not in one) + _fields(one, "name", "field"),
    "tcp option": lambda one: f"tcp option {_fields(one, 'name', 'field')}",
    "prefix": lambda one: f"{_value(one['addr'])}/{one['len']}",
    "fib": lambda one: f"fib {' . '.join(_listed(one['flags']))} {one['result']}",
    "numgen": lambda one: f"numgen {one['mode']} mod {one['mod']}" + f" offset {one.get('offset')}" * bool(
        one.get("offset")),
    "jump": lambda one: f"jump {one['target']}",
    "goto": lambda one: f"goto {one['target']}",
}


def _statement(statement: Any) -> str:
    if isinstance(statement, str):
        # nft prints the text of a statement that has no form in JSON.
        return statement
    [(kind, body)] = statement.items()
    if kind in ("dnat", "snat", "masquerade", "redirect"):
        return _translation(kind, body or {})
    return _STATEMENTS[kind](body or {}) if kind in _STATEMENTS else _value(statement)


def _match(body: Mapping[str, Any]) -> str:
    left, operator = _value(body["left"]), body["op"]
    right = _value(body["right"], _spelling(left))
    # For flags, == compares all bits, and no operator means any of them.
    is_explicit = right[0] not in "{@" and (left in ("ct state", "ct status", "tcp flags") or any(
        f" {one} " in left for one in _OPERATORS))
    return f"{left} {right}" if operator == "in" or (operator == "==" and not is_explicit) else (
        f"{left} {operator} {right}")


def _translation(kind: str, body: Mapping[str, Any]) -> str:
    target = _value(body.get("addr", ""))
    if "port" in body:
        target = f"{f'[{target}]' if ':' in target and ' ' not in target else target}:{_value(body['port'])}"
    return " ".join(filter(None, [kind, body.get("family"), "prefix" * ("prefix" in _listed(body.get("type_flags"))),
                                  target and f"to {target}", ",".join(_listed(body.get("flags")))]))


def _reject(body: Mapping[str, Any]) -> str:
    answer = _fields(body, "type", "expr")
    # With -n, nft has the number of the default answer, port-unreachable.
    return "reject" if answer in ("", "icmp 3", "icmpv6 4") else f"reject with {answer}"


def _limit(body: Any) -> str:
    if isinstance(body, str):
        return f"limit name {_quoted(body)}"
    burst = f" burst {body['burst']} {body.get('burst_unit', 'packets')}" if body.get("burst", 5) != 5 else ""
    return f"limit rate {'over ' * bool(body.get('inv'))}{_fields(body, 'rate', 'rate_unit')}/{body['per']}{burst}"


def _update(head: str, key: Any, body: Mapping[str, Any]) -> str:
    return f"{head} {{ {' '.join([_value(key), *map(_statement, _listed(body.get('stmt')))])} }}"


_STATEMENTS: dict[str, Callable[[Any], str]] = {
    "match": _match,
    "mangle": lambda one: f"{_value(one['key'])} set {_value(one['value'], _spelling(_value(one['key'])))}",
    "counter": lambda one: f"counter name {_quoted(one)}" if isinstance(one, str) else "counter packets 0 bytes 0",
    "log": lambda one: f"log prefix {_quoted(one['prefix'])}" if "prefix" in one else "log",
    "reject": _reject,
    "limit": _limit,
    "set": lambda one: _update(f"{one['op']} {one['set']}", one["elem"], one),
    "meter": lambda one: _update(f"meter {one['name']}", one["key"], one),
    "flow": lambda one: f"flow {one['op']} {one['flowtable']}",
    "ct helper": lambda one: f"ct helper set {_value(one, _quoted)}",
    # Older versions do not say which extension of iptables it is, so it can be a target.
    "xt": lambda one: f"xt {one.get('type', 'target')} {_quoted(one.get('name', 'unknown'))}",
}
