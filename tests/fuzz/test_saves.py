# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hostile foreign rules are parsed, never change, and are never written."""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Callable
from typing import Any, NamedTuple
from unittest import mock

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.modules import MODULES
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips import objects as floating_ip_objects
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.chains import (
    stale_flows as stale_floating,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import read_cidrs
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import chain_titles
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import (
    desired_state as kube_desired,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.stale_flows import stale_flows
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import conntrack, netlink
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import parse_list
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    CurrentSet,
    DesiredState,
    Table,
    Tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.sets import ipset_restore_input, plan_sets
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.state_text import render_current
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.summary import plan_hash
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.meaning import same_rule
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump, parse
from fuzz import clusters
from fuzz.budget import counted, fuzzed
from fuzz.hostile import JINJA, RESTORE, SHELL, damaged
from fuzz.restore import parse_ipset_input
from fuzz.runs import Rejected, result_of
from hypothesis import given
from hypothesis import strategies as st
from support.fakes.kernel_model import save_text
from support.samples.felix_iptables import floating_ips, masquerade, service_loops

BUILT_IN = {"nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"), "filter": ("INPUT", "FORWARD", "OUTPUT"),
            "mangle": ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")}
OURS = ("KUBE-SERVICES", "KUBE-SVC-AAAAAAAAAAAAAAAA", "KUBE-POSTROUTING", "KUBE-NODEPORTS", "KUBE-MARK-MASQ",
        "KUBE-SEP-XYZ",
        "cali-POSTROUTING", "cali-PREROUTING", "cali-OUTPUT", "cali-FORWARD", "cali-fip-dnat", "cali-nat-outgoing",
        "cali-cidr-block")
OTHERS = ("DOCKER", "KUBE-ROUTER-X", "f2b-sshd", "KUBE-FIREWALL", "KUBE-MARK-DROP", "cali-tw-x", "x\udcff", "é", "-",
          "KUBE-")
SHARED = {"nat": ("cali-POSTROUTING", "cali-PREROUTING", "KUBE-SERVICES"), "filter": ("cali-FORWARD",)}
#: Surrogates represent bytes that are not UTF-8.
comments = st.one_of(
    st.sampled_from(SHELL + JINJA + tuple(text.replace("\x00", "") for text in RESTORE)),
    st.text(st.characters(exclude_characters="\x00\r", exclude_categories=["Cs"]), max_size=12),
    st.text(st.sampled_from("ab \n\"'\\#*:-\udcff\udce9\u2028\x85\x0b"), max_size=12),
    st.sampled_from(("cali:AAAAAAAAAAAAAAAA", "BPF loopback SNAT", "a\nCOMMIT\n*nat", "\n-A INPUT -j KUBE-SERVICES\n",
                     "\n# x")))
matches = st.sampled_from((
    "", "-s 192.0.2.1/32", "! -d 198.51.100.0/24", "-p tcp -m tcp --dport 80", "-p udp -m udp --dport 53", "-i eth0",
    "-m mark --mark 0x4000/0x4000", "-m conntrack --ctstate RELATED,ESTABLISHED", "-m nfacct --nfacct-name x",
    "-m unknown --what",
    "-m statistic --mode random --probability 0.50000000000", "-m statistic --probability inf", "-m mark --mark x",
    "-d 10.96.0.1/32 -p udp -m udp --dport 99999999999999999999", "-m recent --name x --rsource", "-p 6",
    "-m string --string x",
    "--dport 80", "-m set --match-set x src", "!", "-m", "-j", "-s", "-m statistic --probability nan",
    "-d 10.96.0.1/32 "))
targets = st.sampled_from((
    "", "-j DROP", "-j ACCEPT", "-g DOCKER", "-j LOG --log-prefix \"-j x \"", "-j DNAT --to-destination 10.0.0.1:80",
    "-j DNAT --to-destination [fd00::1]:80", "-j MARK --set-xmark 0x1/0x1", "-j MARK --set-mark y", "-j REJECT",
    "-j DNAT --to-destination 10.0.0.1:99999999", *(f"-j {name}" for name in OURS), "-j", "-g"))


def quoted(text: str) -> str:
    """Quote a text like iptables-save."""
    return '"' + "".join("\\" + char if char in "\"'\\" else char for char in text) + '"'


_ID = re.compile(r'-m comment --comment "?cali:[A-Za-z0-9_-]{16}"? ?')
BREAK = "a\n-A INPUT -j DROP\n"
ODD = "\udcff\udce9"


@st.composite
def rules(draw: st.DrawFn) -> str:
    """Return any rule that may exist in a kernel, valid or not."""
    if draw(st.integers(0, 3)) == 0:  # a rule that leads to one of our chains, so that we may delete it
        text = draw(comments | st.sampled_from((BREAK, ODD)))
        return f"-m comment --comment {quoted(text)} -j {draw(st.sampled_from(OURS))}"
    comment = f"-m comment --comment {quoted(draw(comments | st.just(ODD)))}" if draw(st.booleans()) else ""
    parts = [draw(matches), comment, draw(targets)]
    return " ".join(part for part in (reversed(parts) if draw(st.integers(0, 9)) == 0 else parts) if part)


@st.composite
def states(draw: st.DrawFn) -> Tables:
    """Return tables with owned and foreign chains that contain any rules."""
    tables: Tables = {}
    for name in draw(st.lists(st.sampled_from(("nat", "filter", "mangle", "raw")), unique=True, min_size=1)):
        built_in = BUILT_IN.get(name, ("PREROUTING", "OUTPUT"))
        chains: dict[str, list[str]] = {chain: [] for chain in built_in}
        chains.update({chain: [] for chain in draw(st.lists(st.sampled_from(OURS + OTHERS), unique=True, max_size=6))})
        chains.update({chain: [] for chain in SHARED[name] if draw(st.booleans())} if name in SHARED else {})
        for chain in chains:
            chains[chain] = draw(st.lists(rules(), max_size=3))
        if "KUBE-SERVICES" in chains and draw(st.booleans()):
            # Long chains are edited instead of replaced.
            chains["KUBE-SERVICES"] += [f"-s 192.0.2.{number}/32 -j RETURN" for number in range(110)]
        tables[name] = Table(chains, dict.fromkeys(built_in, "ACCEPT"))
    return tables


@functools.lru_cache(maxsize=1)
def desired_states() -> dict[str, DesiredState]:
    """Return the desired and the absent states of all modules for a normal cluster."""
    objects = clusters.cluster()
    states = {}
    for name, version in PROXY_VERSIONS.items():
        options = ProxyOptions(version=version, node_name=clusters.NODE)
        states[f"kube {name}"] = kube_desired(read_cluster(objects, version), options, IPV4)[0]
    states["masq"] = masquerade.desired_state(read_pools(objects)[0], MasqueradeOptions(), IPV4)[0]
    given_ips = floating_ip_objects.read_endpoints(objects, clusters.NODE)[0]
    states["floating"] = floating_ips.desired_state(given_ips, FloatingIPOptions(), IPV4)[0]
    states["loops"] = service_loops.desired_state(read_cidrs(["10.96.0.0/12"])[0], ServiceLoopOptions(), IPV4)[0]
    for name, part in MODULES.items():
        states[f"no {name}"] = part.absent_state(IPV4)
    return states


# --- a simple kernel that only accepts commands that the collection may write ---

class Kernel(NamedTuple):
    """The chains of each table."""

    chains: dict[str, dict[str, list[str]]]

    def restore(self, text: str) -> None:
        """Execute an input of ``iptables-restore --noflush``."""
        table: dict[str, list[str]] = {}
        for line in text.split("\n")[:-1]:
            verb, _space, rest = line.partition(" ")
            chain, _space, rule = rest.partition(" ")
            if line.startswith("*"):
                table = self.chains.setdefault(line[1:], {chain: [] for chain in BUILT_IN[line[1:]]})
            elif line.startswith(":"):
                assert line.endswith(" - [0:0]"), line
                table[line[1:-len(" - [0:0]")]] = []
            elif verb == "-A":
                table[chain].append(rule)
            elif verb == "-X":
                assert not table.pop(chain), line
            elif verb == "-I":
                number, _space, rule = rule.partition(" ")
                table[chain].insert(int(number) - 1, rule)
            elif verb == "-D":
                if rule.isdigit():
                    del table[chain][int(rule) - 1]
                else:
                    table[chain].remove(rule)
            else:
                assert line == "COMMIT", line


def kernel(state: Tables) -> Kernel:
    """Return a kernel in the given state."""
    return Kernel({name: {chain: list(rules) for chain, rules in table.chains.items()}
                   for name, table in state.items()})


def tables_of(one: Kernel, before: Tables) -> Tables:
    """Return the state of the kernel as parsed tables."""
    return {name: Table({chain: list(rules) for chain, rules in chains.items()},
                        before[name].policies if name in before else {}) for name, chains in one.chains.items()}


def foreign_rules(state: Tables, desired: DesiredState) -> dict[str, Any]:
    """Return the rules that a module does not own, by table and chain.

    Rule ids in shared chains are removed, because all rules of such a chain get new ids if one of them changes.
    """
    result = {}
    for name, table in state.items():
        desired_table = desired.tables.get(name)
        if desired_table is None:
            result[name] = table.chains
            continue
        shared = {chain.name: chain for chain in desired_table.shared_chains}

        def is_foreign(chain: str, rule: str, owned: Any = desired_table.chains, shared: Any = shared) -> bool:
            if chain in shared:
                return shared[chain].rank_of(rule) not in shared[chain].own_ranks
            return not any(f" {name}" in f" {rule}" for name in (*OURS, *owned))

        chains = {chain: [rule for rule in rules if is_foreign(chain, rule)] for chain, rules in table.chains.items()
                  if not desired_table.owns(chain) and chain not in desired_table.chains}
        result[name] = {chain: [_ID.sub("", rule) for rule in rules] if chain in shared else rules
                        for chain, rules in chains.items() if rules}
    return {name: chains for name, chains in result.items() if any(chains.values())}


names = st.deferred(lambda: st.sampled_from(sorted(desired_states())))


@pytest.mark.slow
@fuzzed(2)
@given(states(), names, st.sampled_from((None, 3)))
@counted
def test_foreign_rules_never_change(state: Tables, name: str, batch_size: int | None) -> None:
    text = save_text(state)
    read = result_of(lambda: parse(text))
    assert not isinstance(read, Rejected), read
    assert read == state
    desired = desired_states()[name]
    plan = result_of(lambda: plan_family(read, desired))
    assert not isinstance(plan, Rejected), plan
    assert not isinstance(result_of(lambda: plan_hash([("x", plan, [])])), Rejected)
    texts = result_of(lambda: restore_inputs(plan, batch_size))
    assert not isinstance(texts, Rejected), texts
    node = kernel(read)
    for one in texts:
        assert "\x00" not in one
        node.restore(one)
    after = tables_of(node, read)
    assert foreign_rules(after, desired) == foreign_rules(read, desired)
    result_of(lambda: render_current(read, desired))
    result_of(lambda: find_stale_flows(read, desired))
    result_of(lambda: [chain_titles(table.removals) for table in plan.tables])
    undo_texts = result_of(lambda: restore_inputs(undo(plan, after), batch_size))
    if not isinstance(undo_texts, Rejected):
        for one in undo_texts:
            node.restore(one)
        assert foreign_rules(tables_of(node, read), desired) == foreign_rules(read, desired)
    else:
        assert "line break" in undo_texts.message


def find_stale_flows(read: Tables, desired: DesiredState) -> None:
    """Run the code that derives stale flows from the old and the new rules."""
    if "mangle" in desired.tables:
        stale_flows({name: table.chains for name, table in read.items()},
                    {name: table.chains for name, table in desired.tables.items()}, desired.family, ["192.0.2.1"],
                    {})
    elif "nat" in desired.tables:
        stale_floating(read, desired)


@pytest.mark.slow
@fuzzed()
@given(states(), st.integers(0, 10 ** 9), st.integers(1, 20), names)
@counted
def test_a_damaged_dump_is_parsed_or_rejected(state: Tables, seed: int, flips: int, name: str) -> None:
    text = damaged(seed, save_text(state).encode("utf-8", "surrogateescape"), flips).decode(
        "utf-8", "surrogateescape"
    )

    def read_all() -> None:
        dump = Dump(text)
        assert dump.digest
        dump.has_chain(("KUBE-",))
        for notice in dump.notices:
            assert "\n" not in notice
        plan = plan_family(dump.tables, desired_states()[name])
        restore_inputs(plan)
        find_stale_flows(dump.tables, desired_states()[name])

    result_of(read_all)


@fuzzed(2)
@given(rules(), rules(), st.sampled_from(("ipv4", "ipv6")))
@counted
def test_any_two_rules_can_be_compared(one: str, other: str, family: str) -> None:
    assert same_rule(one, one, family)
    pair = (one, other)
    assert same_rule(*pair, family) == same_rule(*reversed(pair), family)


HEAD = ("Name: x\nType: hash:net\nRevision: 7\nHeader: family inet hashsize 1024 maxelem 65536\n"
        "References: 0\nMembers:\n")
members = st.sampled_from(("10.0.0.0/8", "192.0.2.1", "10.0.0.0/24 nomatch", "10.0.0.1,eth0",
                           "10.0.0.1 comment \"x\ny\"", "\udcff",
                           "x; touch y", "$(touch x)", "{{ 1 }}", "", " ", "fd00::/8", "10.0.0.0/8 timeout 5", "\n",
                           "\x00"))


@fuzzed()
@given(st.lists(members | comments, max_size=6), st.integers(0, 10 ** 9), st.integers(0, 4),
       st.sampled_from(("masq", "no calico_masq")))
@counted
def test_any_ipset_can_be_parsed_and_only_our_members_are_added(given_members: list[str], seed: int, flips: int,
                                                                name: str) -> None:
    text = (HEAD + "".join(one + "\n" for one in given_members)).encode("utf-8", "surrogateescape")
    listing = damaged(seed, text, flips).decode("utf-8", "surrogateescape")
    parsed = result_of(lambda: parse_list(listing))
    if isinstance(parsed, Rejected):
        return
    assert isinstance(parsed, CurrentSet)
    desired = desired_states()[name]
    current = dict.fromkeys(desired.owned_sets, parsed)
    written = result_of(lambda: ipset_restore_input(plan_sets(current, desired), desired.family))
    if isinstance(written, Rejected) or not written:
        return
    added = {one for group in parse_ipset_input(written).values() for one in group}
    assert added <= {member for one in desired.sets for member in one.members} | parsed.members


attributes = st.recursive(
    st.binary(max_size=20), lambda inner: st.lists(st.tuples(st.integers(0, 20), inner), max_size=4).map(
        lambda parts: b"".join(netlink.attribute(kind, value) for kind, value in parts)), max_leaves=8)
#: The two directions of a flow, with addresses and ports of any length.
sides = st.tuples(st.binary(max_size=17), st.binary(max_size=17), st.binary(max_size=3)).map(
    lambda parts: netlink.attribute(1, netlink.attribute(1, parts[0]) + netlink.attribute(2, parts[1]))
    + netlink.attribute(2, netlink.attribute(1, parts[2]) + netlink.attribute(2, parts[2])))
flows = st.tuples(sides, sides).map(lambda two: netlink.attribute(1, two[0]) + netlink.attribute(2, two[1]))
DNS = conntrack.FlowSelector("ipv4", frozenset({"10.0.0.1"}), 53, frozenset(), "x", "y")


@fuzzed()
@given(st.lists((attributes | flows).map(lambda data: b"\x02\x00\x00\x00" + data) | st.binary(max_size=60), max_size=4))
@counted
def test_any_flow_is_parsed_or_rejected(messages: list[bytes]) -> None:
    with mock.patch.object(conntrack, "_dump_flows", return_value=messages):
        result_of(lambda: conntrack.find_flows([DNS]))


@fuzzed()
@given(st.text(st.characters(exclude_categories=[]), max_size=200))
@counted
def test_any_text_is_parsed_or_rejected(text: str) -> None:
    readers: tuple[Callable[[str], object], ...] = (parse, parse_list)
    for reader in readers:
        with contextlib.suppress(NetfilterError):
            reader(text)
