# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the saved files of a node. The name of a file tells the node, and its content tells the command."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ..files.content import InputError, InputFile, is_special, read_text
from ..files.terminal import is_terminal_line
from ..netfilter.model import IPV6
from ..netfilter.saved import ip_text
from ..netfilter.saved.commands import ListCommand, commands_in
from ..netfilter.saved.ipsets import read_ipsets
from .all_parts import PARTS
from .part import SavedFile
from .saved_network import NETWORK_FILES

IPSETS = SavedFile("ipset-save", "ipset save", read_ipsets)
#: All but those of iptables.
FILES = tuple(dict.fromkeys((IPSETS, *(file for part in PARTS for file in part.files), *NETWORK_FILES)))
#: The suffixes of a node's files, with the commands that print their content.
COMMANDS = {**{f"{tool}{backend}-save": f"{tool}{backend}-save" for tool in ("iptables", "ip6tables")
               for backend in ("", "-nft", "-legacy")}, **{file.suffix: file.command for file in FILES}}
#: The suffix of a node in an archive of the playbook ``collect``.
COLLECTED = "nodenet-state"
#: Stands for the files that seem to be of a node, but whose command is unknown.
UNKNOWN = "unknown"
#: The files of a node by suffix. There can be one for each table or address family.
NodeFiles = Mapping[str, Sequence[InputFile]]

ENDING = r"(?:\.(?:json|txt|log|out)){0,2}(?:\.gz)?"
_SUFFIXES = {suffix.removesuffix(".json"): suffix for suffix in (*COMMANDS, COLLECTED)}
_SUBJECT = (r"ip6?tables|ipset|ipvs(?:adm)?|nft(?:ables)?|sysctl|wg|wireguard|bridge|fdb|arp|ip(?:v?[46])?|ruleset"
            r"|(?:ip(?:v?[46])?)?(?:addr(?:esse?)?|route|rule|link|neigh(?:bou?r)?|nexthop)")
_OPTION = r"save|show|list|table|all|main|nat|filter|mangle|raw|legacy|net|br|brief|v?[46]|[adjlnorstvx]{1,4}"
_documented = re.compile(rf"(?P<node>.+)\.(?P<words>{'|'.join(_SUFFIXES)}){ENDING}").fullmatch
#: Only known words can follow the node. Otherwise, node1 would get the files of node1.example.org and of node1-b.
_usual = re.compile(rf"(?P<node>.{{1,253}}?)[._-](?P<words>(?:{_SUBJECT})s?(?:[ ._-]+(?:(?:{_SUBJECT})s?|{_OPTION}))"
                    rf"{{0,7}}){ENDING}", re.IGNORECASE).fullmatch
_with_selector = re.compile(r"(?P<start>.+(?:route|neigh|fdb|link|addr)[a-z]{0,5}(?:[ ._-](?:show|list))?)[ ._-]"
                            rf"(?:table[ ._-](?P<table>[a-z0-9]+)|dev[ ._-](?P<dev>[\w.-]{{1,15}}?)){ENDING}").fullmatch
#: Words in the name of a file, and in the suffixes that they announce.
_TOPICS = tuple(map(re.compile, (
    "route", "neigh|arp", "fdb", "addr", "link", "nexthop", "rule|tables|nft", "ipset", "ipvs", "sysctl",
    "wg|wireguard")))
#: So many characters at the beginning of a file tell its command.
_HEAD = 1 << 14


def _json(*keys: str) -> str:
    """Return the pattern for a list that has these keys, and no objects of Kubernetes."""
    return r'(?=\[\s*\{)(?![\s\S]*"(?:apiVersion|metadata)")' + "".join(rf'(?=[\s\S]*"{key}"\s*:)' for key in keys)


#: What the content begins with. The first match counts.
_SIGNS: Sequence[tuple[str, Callable[[str], object]]] = (
    *((suffix, re.compile(pattern).match) for suffix, pattern in {
        "iptables-save": r"\*[a-z]+\n|-P [A-Z]+ |Chain [A-Z]+ \(policy ",
        "nft": r'table \w+ \S+ \{|\{\s*"nftables"', "ipset-save": r"create \S+ \w+:|Name: \S+\nType: ",
        "ipvsadm-save": r"-A -|IP Virtual Server ", "wg-show": r"interface: ", "sysctl": r"\w+\.\S+ = |sysctl: ",
        "bridge-link.json": r"\d+: \S+ <[^\n\\]* cost \d|(?![\s\S]*link_type)" + _json("ifindex", "cost"),
        "ip-addr": r"\d+: \S+(?:: <[\s\S]*)?\s+inet6? |" + _json("ifname", "addr_info")
                   + rf"|{ip_text.BRIEF_LINK}(?![^\n]*<)",
        "ip-link.json": rf"\d+: \S+: <|{ip_text.BRIEF_LINK}|{_json('ifindex')}|{_json('operstate')}",
        "ip-rule.json": _json("priority", "src"),
        "bridge-fdb.json": _json("mac", "state"), "ip-neigh.json": _json("dst", "state"),
        "ip-route.json": _json("dst", "flags"), "ip-nexthop.json": _json("id", "flags")}.items()),
    ("ip-neigh.json", re.compile(_json("dst", "(?:lladdr|proxy)")).match),
    ("ip-rule.json", ip_text.RULES.begins), ("bridge-fdb.json", ip_text.FDB.begins),
    ("ip-nexthop.json", ip_text.HOP_OBJECTS.begins),
    ("ip-neigh.json", lambda text: ip_text.NEIGHBOURS.begins(text.partition("\n")[0])),
    ("ip-route.json", lambda text: ip_text.ROUTES.begins(text.partition("\n")[0])))


class SavedName(NamedTuple):
    """The name of a file, such as ``node1.ip-route.json`` or ``node1_ip_route.txt``."""

    node: str
    #: What follows the node, in lower case and without the ending.
    words: str
    #: Set if the manual has this name.
    suffix: str = UNKNOWN
    #: Such as ``table 7`` for ``node1-ip-route-table-7.txt``.
    selector: tuple[str, ...] = ()

    def contradicts(self, suffix: str) -> bool:
        """Return whether the name announces another command than the one with this suffix."""
        topics = [topic for topic in _TOPICS if topic.search(self.words)]
        return bool(topics) and not any(topic.search(suffix) for topic in topics)

    def suffix_for(self, path: str) -> str:
        """Return the key of ``COMMANDS`` for a file with this name; ``UNKNOWN`` if there is none."""
        named = self.suffix
        # The parsers of rules accept more forms than a sign can tell.
        if named != UNKNOWN and not named.startswith(("ip-", "bridge-")):
            return named
        try:
            head = ip_text.plain_text(read_text(path)[:_HEAD])
        except InputError:
            return named
        lines = map(str.strip, head.split("\n"))
        content = "\n".join(line for line in lines if line and line[0] != "#" and not is_terminal_line(line))
        command = next(iter(commands_in(head)), ListCommand(""))
        suffix = next((suffix for suffix, matches in _SIGNS if matches(content)), _SUFFIXES.get(command.subject, named))
        return self._variant(suffix, head, "6" in self.words or command.family == IPV6)

    def _variant(self, suffix: str, head: str, is_ipv6: bool) -> str:
        """Choose among the commands whose outputs have the same form."""
        if suffix == "iptables-save":
            tool = "ip6tables" if is_ipv6 or "by ip6tables" in head else "iptables"
            backends = re.findall("legacy|nft", self.words) or re.findall(r"tables-(legacy|nft) +-", head)
            return "-".join([tool, *backends[:1], "save"])
        if suffix == "ip-rule.json" and (is_ipv6 or re.search(r'(?:from |to |"(?:src|dst)": ?")[0-9a-f]*:', head)):
            return "ip6-rule.json"
        return self.suffix if (self.suffix, suffix) == ("ip-addresses.json", "ip-addr") else suffix


def split_name(name: str, only_documented: bool = False) -> SavedName | None:
    """Return None unless the name of a file is that of a node and a command."""
    if match := _documented(name):
        return SavedName(match["node"], match["words"], _SUFFIXES[match["words"]])
    if only_documented:
        return None
    usual, selecting = _usual(name), _with_selector(name)
    # In ``route-table-6``, the number is not the address family.
    if selecting and (not usual or selecting["table"] in ("4", "6")) and (match := _usual(selecting["start"])):
        keyword = "table" if selecting["table"] else "dev"
        return SavedName(match["node"], match["words"].lower(), selector=(keyword, selecting[keyword]))
    return SavedName(usual["node"], usual["words"].lower()) if usual else None


def find_node_files(path: str, readable: Callable[[InputFile], InputFile] = lambda file: file) -> NodeFiles:
    """Return the files whose paths begin with this one. ``readable`` can decrypt a file."""
    folder, node = os.path.split(path)
    names: dict[str, SavedName | None] = {}
    with suppress(OSError):
        names = {name: split_name(name) for name in sorted(os.listdir(folder or ".")) if is_named_after(node, name)}
    others = {parts.node for parts in names.values() if parts and len(parts.node) > len(node)}
    files: dict[str, list[InputFile]] = {}
    for name, parts in names.items():
        file = InputFile(os.path.join(folder, name), os.path.join(folder, name))
        if os.path.isdir(file.path):
            continue
        if parts and parts.node == node and not is_special(file.path):
            file = readable(file)
            files.setdefault(parts.suffix_for(file.path), []).append(file)
        elif not any(is_named_after(other, name) for other in others):
            files.setdefault(UNKNOWN, []).append(file)
    return files


def is_named_after(node: str, name: str) -> bool:
    """Return whether a file seems to have the output of a command on a node, rather than its Node object."""
    start, rest = name[:len(node)], name[len(node):]
    return start.lower() == node.lower() and rest.startswith((".", "_", "-")) and rest not in (".json", ".yaml", ".yml")
