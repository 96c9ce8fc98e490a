# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ties the sysctl ``route_localnet`` to the rule that makes it safe.

Node ports on 127.0.0.1 need the sysctl. But it lets other hosts reach the node's loopback addresses, unless the DROP in
KUBE-FIREWALL stops them. So the collection has it on only while it is wanted, and the node has both that DROP and such
node ports. Each write of iptables rules runs in :func:`tied_to_rules`, whoever starts it and whatever it undoes.

The role ``prerequisites`` decides whether it is wanted. A runtime file has that, and says by its presence that the
value is the collection's. No file of sysctl.d sets it, because these apply before the rules exist. After a boot,
:func:`resume` finds the wish in the state directory.

Only ``conf.all`` is ever changed. The CNI's portmap, Calico and Docker set the values of their own links.
"""

from __future__ import annotations

import json
import os
import re
import stat
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property

from ...netfilter.backend_names import LEGACY, NFT
from ...netfilter.errors import BackendError, NetfilterError
from ...netfilter.kernel.backend import find_tools
from ...netfilter.kernel.native_rules import has_chain
from ...netfilter.kernel.nft import nft_tables
from ...netfilter.kernel.programs import PROXY_PROGRAMS, describe, running_programs
from ...netfilter.kernel.table_names import legacy_tables
from ...netfilter.model import IPV4, Tables
from ...netfilter.plan.tables import FamilyPlan
from ...node_state.parts.sysctls import read_sysctl
from ...runtime_files import read_runtime_file, runtime_path, write_runtime_file
from ...state_dir import LOCALNET, StateDir, read_text, write_atomically
from ...stored.formats import RUNTIME_RECORD
from ...sysctl_files import DEFAULT_FILE, files_that_set, path_of, without_line

NAME = "net.ipv4.conf.all.route_localnet"
PATH = f"/proc/sys/{path_of(NAME)}"
#: Releases up to 0.13 have written this line into their file for the boot.
OLD_LINE = f"{NAME}=1"

_RECORD = "route-localnet"
_FIREWALL, _SERVICES = "KUBE-FIREWALL", "KUBE-SERVICES"
_LOCK_TIMEOUT = 10


def accepts_localhost(rule: str) -> bool:
    """Return whether a rule is the jump to the node ports for all local addresses, or for one of loopback."""
    # IPVS mode jumps to KUBE-NODE-PORT. iptables prints a match of addresses, also a negated one, before any -m.
    return rule.endswith(" -j KUBE-NODEPORTS") and rule.startswith(("-m ", "-d 127."))


def _drops_localnet(rule: str) -> bool:
    return "-d 127.0.0.0/8" in rule and rule.endswith("-j DROP")


def _jumps_to_firewall(rule: str) -> bool:
    return rule == f"-j {_FIREWALL}"


#: Finds the rules that the sysctl is tied to, by table and chain.
_TIED = {("filter", "INPUT"): _jumps_to_firewall, ("filter", _FIREWALL): _drops_localnet,
         ("nat", _SERVICES): accepts_localhost}


class LoopbackRules:
    """What the IPv4 rules of a node do with loopback addresses. Members raise ``NetfilterError``."""

    def __init__(self, backends: Callable[[str, str], Sequence[Callable[[str], Sequence[str]]]]) -> None:
        """``backends``: takes a table and a chain. Returns a reader of that table's chains for each backend with it."""
        self._backends = backends

    @classmethod
    def of_node(cls) -> LoopbackRules:
        """Return the rules of this node. Each chain is read only if it is needed."""
        return cls(_readers_of_node)

    @classmethod
    def of_tables(cls, backends: Sequence[Tables]) -> LoopbackRules:
        """Return the rules in the tables of some backends."""
        def reader(tables: Tables, table: str) -> Callable[[str], Sequence[str]]:
            return lambda chain: tables[table].chains.get(chain, ())

        return cls(lambda table, chain: [reader(tables, table) for tables in backends
                                         if table in tables and chain in tables[table].chains])

    @cached_property
    def has_drop(self) -> bool:
        """Whether packets of other hosts to loopback addresses are dropped."""
        return any(any(map(_drops_localnet, read(_FIREWALL))) and any(map(_jumps_to_firewall, read("INPUT")))
                   for read in self._backends("filter", _FIREWALL))

    @cached_property
    def services(self) -> list[str]:
        """The rules of KUBE-SERVICES."""
        return [rule for read in self._backends("nat", _SERVICES) for rule in read(_SERVICES)]

    @property
    def has_node_ports(self) -> bool:
        """Whether node ports are translated on loopback addresses."""
        return any(map(accepts_localhost, self.services))

    @property
    def allow_sysctl(self) -> bool:
        """Whether the sysctl is both safe and of use."""
        return self.has_drop and self.has_node_ports


def _readers_of_node(table: str, chain: str) -> list[Callable[[str], Sequence[str]]]:
    backends = [NFT] if f"ip {table}" in nft_tables() and has_chain(IPV4, table, chain) else []
    # Asking the legacy backend for a table would create that table.
    if table in legacy_tables(IPV4):
        backends.append(LEGACY)
    tools = find_tools(IPV4, _LOCK_TIMEOUT).by_backend if backends else {}
    if NFT in backends and NFT not in tools:
        raise BackendError("the node has service rules of iptables-nft, but not that command", missing=True)

    def reader(backend: str) -> Callable[[str], Sequence[str]]:
        return lambda name: tools[backend].rules_of(table, name) or ()

    return [reader(backend) for backend in backends if backend in tools]


def lacks_services(rules: LoopbackRules) -> bool:
    """Return whether this node has no service rules in either mode. Raises ``NetfilterError``."""
    return not rules.services and "ip kube-proxy" not in nft_tables()


def is_on() -> bool:
    """Return whether the sysctl is 1."""
    return read_sysctl(path_of(NAME)) not in ("", "0")


def is_wanted() -> bool:
    """Return whether the sysctl is to be on whenever the rules allow it."""
    return bool(read_runtime_file(_RECORD).get("is_wanted"))


def is_ours(own_file: str = DEFAULT_FILE) -> bool:
    """Return whether this or an earlier release has set the sysctl. ``own_file``: the one for the boot."""
    return bool(read_runtime_file(_RECORD)) or OLD_LINE in (read_text(own_file) or "").splitlines()


def record(wanted: bool) -> None:
    """Note whether the sysctl is wanted. If not, the collection has no claim to its value any more."""
    write_runtime_file(_RECORD, {"is_wanted": True} if wanted else {})


def claim_if_open() -> None:
    """Count a value without the DROP as the collection's, before a run writes a DROP that would hide it."""
    with suppress(NetfilterError):
        if is_on() and not read_runtime_file(_RECORD) and not LoopbackRules.of_node().has_drop:
            write_runtime_file(_RECORD, {"is_wanted": False})


def record_for_rollback(wanted: bool) -> tuple[str, str]:
    """Return path and text of the record with which :func:`settle` restores this wish."""
    return runtime_path(_RECORD), json.dumps(RUNTIME_RECORD.stamp({"is_wanted": wanted}))


def switch(on: bool) -> None:
    """Set the sysctl. Raises ``OSError``."""
    with open(PATH, "w", encoding="ascii") as file:
        file.write(str(int(on)))


def other_user(own_file: str = DEFAULT_FILE) -> str:
    """Return why the sysctl must stay on for somebody else; empty if nothing shows that. Raises ``NetfilterError``."""
    if not os.access(PATH, os.W_OK):
        return "it is set from outside of this container"
    if files := files_that_set(NAME, "1", (own_file, OLD_LINE)):
        return f"{files[0]} sets it"
    if programs := running_programs(PROXY_PROGRAMS):
        rules = LoopbackRules.of_node()
        # A kube-proxy that has only just started has set the sysctl, and has no rules yet.
        if rules.has_node_ports or lacks_services(rules):
            return describe(programs)
    return foreign_translation()


def foreign_translation() -> str:
    """Return which NAT rules of another program need the sysctl; empty if none do. Raises ``NetfilterError``."""
    from ...node_state.from_kernel import KernelState
    from ..node_rules import read_node_rules

    node = KernelState(_LOCK_TIMEOUT, read_only=True)
    # A program that translates the connections of loopback addresses usually sets the value of its own link.
    links = {*os.listdir("/proc/sys/net/ipv4/conf")} - {"all", "default", "lo"}
    needs = ["--to-destination 127."]
    if not any(read_sysctl(f"net/ipv4/conf/{link}/route_localnet") == "1" for link in links):
        needs.append("-s 127.")
    for name, table in read_node_rules(node, IPV4).iptables.items():
        for chain, rules in table.chains.items() if name.startswith("nat") else ():
            if not chain.startswith("KUBE-") and any(
                    need in rule and f"! {need}" not in rule for rule in rules for need in needs):
                return f"a rule in chain {chain} of table nat needs it"
    for family, name in node.native_tables(IPV4):
        # Without nft, a table cannot be read.
        with suppress(NetfilterError):
            if name not in ("kube-proxy", "calico") and re.search(r"\bdnat\b.* to .*\b127\.",
                                                                  node.table_text(family, name) or ""):
                return f"a rule in table {family} {name} needs it"
    return ""


def open_warning(user: str) -> str:
    """Return the warning about a sysctl that stays on without the DROP. ``user``: the result of :func:`other_user`."""
    return (f"{NAME} stays on, because {user}. Without the DROP in {_FIREWALL}, other hosts of the network can reach "
            "this node's listeners on 127.0.0.1. Drop their packets to 127.0.0.0/8 with a rule of your own")


@contextmanager
def tied_to_rules(plan: FamilyPlan) -> Iterator[None]:
    """Switch the sysctl off before the block writes a plan that takes its rules away, and on when they are back.

    Raises ``NetfilterError`` before the block.
    """
    changes = dict(_tied_changes(plan)) if plan.family == IPV4 else {}
    lost = {chain for chain, is_kept in changes.items() if not is_kept}
    # A value that nobody needs any more, such as that of a stopped kube-proxy, must not outlast the DROP either.
    if lost and is_on() and (lost != {_SERVICES} or is_ours()) and not other_user():
        _switch_off_for_write()
    try:
        yield
    finally:
        if changes:
            settle()


def _tied_changes(plan: FamilyPlan) -> Iterator[tuple[str, bool]]:
    """Yield each chain that gains or loses its rule of ``_TIED``, and whether it has that afterwards."""
    for table in plan.tables:
        chains = [*((write.chain.name, write.before or (), write.chain.rules) for write in table.writes),
                  *((name, rules, ()) for name, rules in table.removals.items()),
                  *((edit.parent, edit.before, edit.after) for edit in table.edits)]
        for name, before, after in chains:
            is_tied = _TIED.get((table.table, name))
            if is_tied and any(map(is_tied, before)) != any(map(is_tied, after)):
                yield name, any(map(is_tied, after))


def _switch_off_for_write() -> None:
    if not read_runtime_file(_RECORD) and LoopbackRules.of_node().allow_sysctl:
        # If the write is undone, node ports on localhost must work again.
        record(wanted=True)
    try:
        switch(False)
    except OSError as error:
        raise NetfilterError(f"{NAME} cannot be switched off: {error.strerror}. Without the DROP in {_FIREWALL}, "
                             "other hosts would reach this node's 127.0.0.1") from None
    # Only the role knows another file.
    with suppress(OSError, NetfilterError):
        text = read_text(DEFAULT_FILE) or ""
        if (new := without_line(text, OLD_LINE)) != text:
            write_atomically(os.path.realpath(DEFAULT_FILE), new.encode("utf-8", "surrogateescape"),
                             stat.S_IMODE(os.stat(DEFAULT_FILE).st_mode))


def settle() -> None:
    """Give the sysctl the value that follows from the wish and the rules, if it is the collection's.

    After an error it stays as it is. The role reports that, and so does an audit if the node is open.
    """
    if not read_runtime_file(_RECORD):
        return
    rules, wanted = LoopbackRules.of_node(), is_wanted()
    with suppress(OSError, NetfilterError):
        if not is_on():
            if wanted and rules.allow_sysctl:
                switch(True)
        elif not (wanted and rules.has_drop) and not other_user():
            switch(False)
        if not wanted:
            record(wanted=False)


def resume(state_dir: StateDir) -> None:
    """Do what :func:`settle` does, also after a boot. The caller holds the lock."""
    if state_dir.exists(LOCALNET) and not read_runtime_file(_RECORD):
        record(wanted=True)
    settle()
