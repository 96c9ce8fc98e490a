# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A program that changes its own rules, ipsets and elements beside ours, and keeps a ledger of them."""

from __future__ import annotations

import json
import os
import random
import re
import select
import socket
import subprocess
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import nf_tables as nf
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import NETLINK_NETFILTER, Netlink
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft_messages import fields_of

from support.harness.node import Node, enter_namespace

#: Each of its rules and sets has this word.
NAME = "neighbour"
CHAINS = ("nat PREROUTING", "nat OUTPUT", "nat POSTROUTING", "filter INPUT", "filter FORWARD", "filter OUTPUT")
_BANS = f"""table ip calico {{
    set {NAME}-bans {{ type ipv4_addr; flags dynamic, timeout; timeout 1h; }}
    chain {NAME}-input {{
        type filter hook input priority -5; ip saddr @{NAME}-bans update @{NAME}-bans {{ ip saddr }} drop;
    }}
    chain {NAME}-forward {{
        type filter hook forward priority -5; tcp flags syn tcp option maxseg size set rt mtu;
    }}
}}"""
_NOTIFICATIONS, _BUFFER_BYTES = 1 << 6, 1 << 26
_MOST_RULES = 12


class Neighbour:
    """Has rules in the built-in chains, each with an ipset, and expiring elements in the table ``ip calico``.

    It also connects to ``frontends`` from changing addresses, which fills the sets of session affinity.
    """

    def __init__(self, host: Node, frontends: tuple[str, ...] = ()) -> None:
        self._host, self._frontends = host, frontends
        #: The numbers of its rules by chain, from top to bottom, and of its ipsets.
        self._rules: dict[str, list[int]] = {chain: [] for chain in CHAINS}
        self._sets: list[int] = []
        #: How many rules it has added or deleted.
        self.changes = 0
        host.exec("nft", "-f", "-", text=_BANS)

    @contextmanager
    def running(self, seed: int) -> Iterator[None]:
        """Make changes during the block. Afterwards, check that the node has exactly what the ledger says."""
        ends, ended = os.pipe()
        report, reported = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                os.close(ended)
                enter_namespace(self._host.name)
                deleted = self._run(random.Random(seed), ends)
                os.write(reported, json.dumps([self._rules, self._sets, self.changes, deleted]).encode())
            except BaseException:
                os.write(reported, traceback.format_exc().encode())
            finally:
                os._exit(0)
        os.close(ends)
        os.close(reported)
        try:
            yield
        finally:
            with suppress(BrokenPipeError):
                os.write(ended, b"x")
            os.close(ended)
            os.waitpid(child, 0)
            text = os.read(report, 1 << 16).decode()
            os.close(report)
        assert text.startswith("["), f"the neighbour has failed: {text}"
        self._rules, self._sets, self.changes, deleted = json.loads(text)
        assert not deleted, "elements of the neighbour were deleted"
        self._check()

    def _check(self) -> None:
        for chain, numbers in self._rules.items():
            table, name = chain.split()
            listing = self._host.iptables("-t", table, "-S", name).splitlines()
            assert [line for line in listing if NAME in line] == [f"-A {name} {_rule(number)}" for number in numbers]
        sets = re.findall(rf"{NAME}-(\d+)", self._host.exec("ipset", "list", "-name"))
        assert sorted(map(int, sets)) == self._sets

    def _run(self, chance: random.Random, ends: int) -> int:
        """Make changes until the pipe has data. Return how often somebody else has deleted some of its elements."""
        deleted = 0
        with Netlink(NETLINK_NETFILTER, _NOTIFICATIONS, _BUFFER_BYTES) as monitor:
            while not select.select([ends], [], [], 0.01)[0]:
                self._change_rule(chance)
                self._ban_and_connect(chance)
            # The kernel does not announce that an element has expired.
            while select.select([monitor._socket], [], [], 0)[0]:
                deleted += sum(kind == nf.DELETE_ELEMENTS and NAME.encode() in fields_of(body)[nf.SET_NAME]
                               for kind, body in monitor.notifications())
        return deleted

    def _change_rule(self, chance: random.Random) -> None:
        self.changes += 1
        existing = [(chain, number) for chain, numbers in self._rules.items() for number in numbers]
        if chance.random() < len(existing) / _MOST_RULES:
            (chain, number), command = chance.choice(existing), "-D"
            self._rules[chain].remove(number)
        else:
            chain, number, command = chance.choice(CHAINS), self.changes, chance.choice(["-I", "-A"])
            self._rules[chain].insert(0 if command == "-I" else len(self._rules[chain]), number)
            self._sets.append(number)
            subprocess.run(["ipset", "create", f"{NAME}-{number}", "hash:ip", "hashsize", "64"], check=True)
        table, name = chain.split()
        subprocess.run(["iptables-nft", "-t", table, command, name, *_rule(number).split()], check=True)
        # The kernel releases a set some time after its rule.
        for unused in set(self._sets).difference(*self._rules.values()):
            destroyed = subprocess.run(["ipset", "destroy", f"{NAME}-{unused}"], capture_output=True, check=False)
            if destroyed.returncode == 0:
                self._sets.remove(unused)

    def _ban_and_connect(self, chance: random.Random) -> None:
        address = f"198.18.{self.changes // 250 % 250}.{self.changes % 250 + 1}"
        element = f"{address} timeout {chance.randint(20, 200)}ms"
        subprocess.run(["nft", f"add element ip calico {NAME}-bans {{ {element} }}"], check=True)
        for frontend in self._frontends:
            with socket.socket() as client:
                client.setblocking(False)
                client.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
                client.bind((f"192.0.2.{self.changes % 200 + 20}", 0))
                client.connect_ex((frontend, 80))


def _rule(number: int) -> str:
    return f"-m set --match-set {NAME}-{number} src -j RETURN"
