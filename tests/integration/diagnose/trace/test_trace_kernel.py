# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through the kernel, and compares the rules that they match with the predicted ones."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest
from fuzz.budget import sample, sample_size
from support.generators.random_rules import HOOKS, POD_NETWORK, SETS, Rules, traffic, traffic_for
from support.packets.kernel_trace import Packet, Tracer
from support.packets.predicted import FAMILY_NAMES, differences, rule_set

_TESTS = Path(__file__).resolve().parents[3]
#: Recordings with most kinds of rules. Of the others, only a sample runs.
_RICHEST = ("files", "s08-load-balancer-ranges", "s09-affinity", "c10-floating-ips")


def _version(text: str) -> list[int]:
    return [int(part) for part in text.split(".") if part.isdigit()]


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("seed", range(sample_size(3, 20)))
@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_random_rules(tracer: Tracer, version: int, seed: int) -> None:
    pick = Random(seed * 10 + version)
    one = tracer.node
    one.exec("ipset", "restore", text=SETS[version])
    tracer.load(FAMILY_NAMES[version], Rules(pick, version).text())
    sent = traffic(version).packets(pick, 500)
    found = differences(rule_set(one, version), sent, tracer.send(sent))
    assert not found, "\n".join(found)


def _recorded_rules() -> Iterator[Any]:
    """Yield the output of iptables-save and of ``ipset save``, which may be missing, for each address family."""
    recordings = [(_TESTS.parent / "molecule/coexistence/files", f"{name}.ip", "firewall.sets")
                  for name in ("docker", "firewall")]
    for folder in [*_TESTS.glob("conformance/cases/[rs]*/"), *_TESTS.glob("conformance/felix/cases/*/")]:
        newest = max((path.name[:-len(".v4.rules")] for path in folder.glob("*.v4.rules")), key=_version)
        recordings.append((folder, newest + ".", f"{newest}.ipset"))
    for folder, name, sets in sorted(recordings):
        for path in sorted(folder.glob(f"{name}v[46]*")):
            yield pytest.param(path, folder / sets, 6 if "v6" in path.name else 4, id=f"{folder.name}-{path.name}")


def _cases() -> list[Any]:
    cases = list(_recorded_rules())
    fixed = [case for case in cases if case.values[0].parent.name in _RICHEST and case.values[2] == 4]
    return [*fixed, *sample([case for case in cases if case not in fixed], 4)]


@pytest.mark.slow
@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize(("path", "sets", "version"), _cases())
def test_recorded_rules(tracer: Tracer, path: Path, sets: Path, version: int) -> None:
    one = tracer.node
    text = path.read_text()
    one.ip(f"-{version}", "route", "add", POD_NETWORK[version], "dev", "cali1")
    if sets.exists():
        members = sets.read_text()
        # Felix's recordings are sorted, so that sets are not created first.
        one.exec("ipset", "restore", text="\n".join(sorted(members.splitlines(), key=lambda line: line[:3] == "add")))
        text += members
    for counter in set(re.findall(r"--nfacct-name +(\S+)", text)):
        one.exec("nfacct", "add", counter)
    tracer.load(FAMILY_NAMES[version], path.read_text())
    pick = Random(version)
    sent = traffic_for(pick, version, text).packets(pick, 200)
    if "-m recent" in text:
        # The trace is that of clients without earlier connections.
        sent = list({packet.source: packet for packet in sent}.values())
    found = differences(rule_set(one, version), sent, tracer.send(sent), out_interfaces=("eth1", "cali1"))
    assert not found, "\n".join(found)


@pytest.mark.slow
def test_states(tracer: Tracer) -> None:
    one = tracer.node
    states = ("NEW", "ESTABLISHED", "RELATED", "INVALID", "UNTRACKED")
    lines = []
    for table, hooks in HOOKS.items():
        lines += [f"*{table}", *(f":{hook} ACCEPT [0:0]" for hook in hooks)]
        for hook in hooks:
            lines += [f"-A {hook} -p udp --dport 69 -j NOTRACK"] * (table == "raw")
            lines += [f"-A {hook} -m conntrack --ctstate {state} -j LOG" for state in states]
            lines += [f"-A {hook} -m connmark ! --mark 1 -j CONNMARK --set-mark 1", f"-A {hook} -m connmark --mark 1"]
        lines.append("COMMIT")
    tracer.load("ipv4", "\n".join([*lines, ""]))
    client, server = "203.0.113.5", "10.244.1.5"
    sent = {
        Packet(client, server, "udp", (1024, 53), "eth0"): "NEW",
        Packet(server, client, "udp", (53, 1024), "eth1"): "ESTABLISHED",
        Packet(client, server, "tcp", (1024, 80), "eth0"): "NEW",
        Packet(server, client, "icmp", (3, 3), "eth1", about=("tcp", 1024, 80)): "RELATED",
        Packet(client, server, "tcp", (1025, 80), "eth0", tcp_flags=0): "INVALID",
        Packet(client, server, "udp", (1024, 69), "eth0"): "NEW",
        Packet("192.0.2.11", "192.0.2.11", "udp", (1024, 69)): "NEW",
        Packet("192.0.2.11", "192.0.2.11", "udp", (1024, 70)): "NEW",
        Packet(client, "192.0.2.255", "udp", (1024, 70), "eth0"): "NEW",
        Packet(client, "255.255.255.255", "udp", (1024, 70), "eth0"): "NEW",
        Packet(client, "224.0.0.1", "udp", (1024, 70), "eth0"): "NEW",
    }
    found = differences(rule_set(one, 4), list(sent), tracer.send(list(sent)), list(sent.values()))
    assert not found, "\n".join(found)
