# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An address is in effect only if its replies come back. The review and the audit say why they do not."""

from __future__ import annotations

import ctypes
import json
import os
import socket
import struct
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.entry_effects import effect_findings
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.all_cnis import CNIS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.judge import EBPF_LINKS
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import BY_CAUSE, Gate
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.entry_effects import reason_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.all_checks import findings_across
from support.drivers.planning import ForkedModules, changes_of
from support.harness.node import node

POOLS = ["10.244.0.0/16", "fd00:244::/56"]
PUBLIC, PUBLIC_V6, FLOATING = "203.0.113.140", "2001:db8:1::140", "203.0.113.150"


class Nodes:
    """Two dual-stack nodes with one pod each. Their default routes use eth0."""

    def __init__(self, stack, folder):
        self.hosts, self._folder = {f"node{number}": stack.enter_context(node()) for number in (1, 2)}, folder
        for number, host in enumerate(self.hosts.values(), 1):
            host.add_interface("eth0", [f"192.0.2.1{number}/24", f"2001:db8::1{number}/64"])
            host.add_interface("cali1", [])
            host.exec("sh", "-ec", f"""sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
                ip route replace default via 192.0.2.1; ip route replace default via 2001:db8::1
                ip route add 10.244.{number}.10 dev cali1; ip route add fd00:244::{number}:10 dev cali1
                nft 'table inet cni {{ chain out {{ type nat hook postrouting priority 110; oif eth0 masquerade; }}; }}'
                """)
        self.first = self.hosts["node1"]

    def modules(self, host, options):
        usual = {"state_dir": str(self._folder / host), "remember": True}
        return ForkedModules(self.hosts[host], {name: {**usual, **own} for name, own in options.items()})

    def write(self, **by_host):
        for host, options in by_host.items():
            self.modules(host, options).results(check=False)

    def review(self, **by_host):
        """Return whether the run is refused, and the reasons of all missing effects. The summary must have them."""
        fleet = judge_fleet([changes_of(self.modules(host, options).plan(), host, Gate([BY_CAUSE]))
                             for host, options in by_host.items()])
        summary = " ".join(word for line, _is_red in terminal_lines(fleet.entries) for word in line.split())
        reasons = list(map(reason_of, fleet.verdict.missing_effects))
        assert all(reason in summary for reason in reasons), summary
        return bool(fleet.verdict.refused), " ".join(reasons)

    def audit(self):
        """Return the findings about effects, of each node and across them."""
        summaries, texts, path = {}, [], self._folder / "audit.json"

        def read():
            summary = {}
            findings = effect_findings(KernelState(), [], None, summary)
            path.write_text(json.dumps([summary, [finding.evidence for finding in findings]]))

        for name, host in self.hosts.items():
            host.run_inside(read)
            summary, own = json.loads(path.read_text())
            summaries[name] = {**summary, "node": name}
            texts += own
        return " ".join([*texts, *(finding.evidence for own in findings_across(summaries).values() for finding in own)])


@pytest.fixture
def nodes(tmp_path):
    with ExitStack() as stack:
        yield Nodes(stack, tmp_path)


def egress(address, **keys):
    return {"egress_nat": {"entries": [{"from": POOLS[":" in address], "address": address, **keys}],
                           "pod_networks": POOLS}}


KEEP = egress("keep", to=["198.51.100.0/24"])


def pool(address):
    return {"calico_masq": {"pools": [{"cidr": POOLS[0], "masquerade": True}], "nat_outgoing_address": address}}


def floating(address, number=1, **keys):
    pod = f"fd00:244::{number}:10" if ":" in address else f"10.244.{number}.10"
    return {"floating_ip": {"mappings": [{"external": address, "internal": pod, **keys}], "pod_networks": POOLS}}


NO_MAPPINGS = {"floating_ip": {"mappings": [], "allow_empty": True}}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("options", "address"), [
    (egress(PUBLIC), PUBLIC), (pool(PUBLIC), PUBLIC), (floating(FLOATING, announce=True, outgoing=True), FLOATING)],
    ids=["egress", "pool", "outgoing"])
def test_a_strict_rp_filter_drops_the_replies_on_a_second_link(nodes, options, address):
    nodes.first.add_interface("eth1", [f"{PUBLIC}/25"])
    nodes.first.exec("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
    cause = f"the replies to {address} arrive on eth1, and are dropped: rp_filter is 1 on eth1"
    is_refused, reasons = nodes.review(node1=options)
    assert is_refused and cause in reasons
    nodes.write(node1=options)
    assert nodes.review(node1=options) == (False, reasons) and cause in nodes.audit()
    nodes.first.exec("sysctl", "-qw", "net.ipv4.conf.eth1.rp_filter=2")
    assert nodes.audit() == ""


def test_replies_to_an_address_outside_the_subnets_arrive_on_the_link_that_announces_it(nodes):
    nodes.first.add_interface("eth1", [f"{PUBLIC}/25"])
    nodes.first.exec("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
    is_refused, reasons = nodes.review(node1=egress("100.64.0.41", announce=True, to=["203.0.113.128/25"]))
    assert is_refused and "to 100.64.0.41 arrive on eth0, and are dropped: rp_filter is 1 on eth0" in reasons


@pytest.mark.slow
def test_a_second_link_is_fine_if_the_requests_leave_on_it(nodes):
    nodes.first.add_interface("eth1", [f"{PUBLIC}/25"])
    nodes.first.exec("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
    assert nodes.review(node1=egress(PUBLIC, to=["203.0.113.128/25"])) == (False, "")
    nodes.first.exec("sh", "-ec", f"ip route add default via 203.0.113.129 table 7; ip route add throw {POOLS[0]} "
                                  f"table 7; ip rule add from {POOLS[0]} lookup 7")
    assert nodes.review(node1=egress(PUBLIC)) == (False, "")


@pytest.mark.slow
def test_a_rule_that_checks_the_reverse_path_drops_the_replies_in_ipv6(nodes):
    nodes.first.add_interface("eth1", [f"{PUBLIC_V6}/64"])
    assert nodes.review(node1=egress(PUBLIC_V6)) == (False, "")
    nodes.first.exec("nft", "table ip6 site { chain in { type filter hook prerouting priority 10; "
                            "fib saddr . iif oif missing drop; }; }")
    is_refused, reasons = nodes.review(node1=egress(PUBLIC_V6))
    assert is_refused and f"the replies to {PUBLIC_V6} arrive on eth1" in reasons


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("entry", "address"), [(egress, "192.0.2.21/24"), (egress, "2001:db8::21/64"),
                                                (pool, "192.0.2.21/24")])
def test_two_nodes_cannot_share_an_address(nodes, entry, address):
    for host in nodes.hosts.values():
        host.ip("addr", "add", address, "dev", "eth0", *(["nodad"] if ":" in address else []))
    address = address.partition("/")[0]
    cause, options = f"node1, node2 each have the address {address}", entry(address)
    for other in (options, NO_MAPPINGS):
        is_refused, reasons = nodes.review(node1=options, node2=other)
        assert is_refused and cause in reasons
    nodes.write(node1=options, node2=options)
    assert not nodes.review(node1=options, node2=options)[0] and cause in nodes.audit()


def test_a_routed_address_on_lo_is_in_effect_and_is_never_refused(nodes):
    for host in nodes.hosts.values():
        host.ip("addr", "add", PUBLIC, "dev", "lo")
        host.exec("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1")
    assert nodes.review(node1=egress(PUBLIC), node2=NO_MAPPINGS) == (False, "")
    is_refused, reasons = nodes.review(node1=egress(PUBLIC), node2=egress(PUBLIC))
    assert not is_refused and "replies reach only one of them" in reasons


def test_a_floating_ip_does_not_move_to_a_node_without_its_subnet(nodes):
    nodes.first.add_interface("eth1", [f"{PUBLIC}/25"])
    nodes.write(node1=floating(FLOATING, announce=True))
    moved = {"node1": NO_MAPPINGS, "node2": floating(FLOATING, 2, announce=True)}
    cause = f"the node has no link in 203.0.113.128/25, as node1 has. It announces {FLOATING} on eth0"
    is_refused, reasons = nodes.review(**moved)
    assert is_refused and cause in reasons
    nodes.write(**moved)
    assert cause in nodes.audit()
    # The router has both subnets on one link.
    nodes.first.exec("sh", "-ec", f"ip link del eth1; ip addr add {PUBLIC}/25 dev eth0")
    assert nodes.audit() == ""


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("entry", "address"), [(floating, "2001:db8::50"), (egress, "2001:db8::50"),
                                                (floating, "192.0.2.50"), (egress, "192.0.2.50")])
def test_an_address_of_the_subnet_on_lo_gets_a_warning_if_the_link_does_not_answer_for_it(nodes, entry, address):
    nodes.first.ip("addr", "add", address, "dev", "lo")
    if ":" not in address:
        assert nodes.review(node1=entry(address)) == (False, "")
        nodes.first.exec("sysctl", "-qw", "net.ipv4.conf.all.arp_ignore=1")
    is_refused, reasons = nodes.review(node1=entry(address))
    assert not is_refused and "is in the subnet of eth0" in reasons
    nodes.first.ip("addr", "add", address, "dev", "eth0", *(["nodad"] if ":" in address else []))
    assert nodes.review(node1=entry(address)) == (False, "")


def test_the_effect_is_unknown_on_a_node_with_an_ebpf_dataplane(nodes):
    assert set(EBPF_LINKS) == {link for cni in CNIS if "eBPF" in cni.hidden_in for link in cni.links}
    nodes.first.ip("link", "add", "cilium_host", "up", "type", "veth", "peer", "name", "cilium_net")
    assert nodes.review(node1=KEEP) == (False, "the eBPF programs of Cilium are not evaluated")


def attach_tcx_program(link):
    """Attach a program that passes each packet on. Return False if the kernel does not allow that."""
    libc, number = ctypes.CDLL(None), {"x86_64": 321, "aarch64": 280}[os.uname().machine]

    def bpf(command, fields):
        return libc.syscall(number, command, ctypes.create_string_buffer(fields, 128), 128)

    # r0 = TCX_NEXT; exit
    code, licence = (ctypes.create_string_buffer(text) for text in (
        struct.pack("=BBhiBBhi", 0xB7, 0, 0, -1, 0x95, 0, 0, 0), b"GPL"))
    program = bpf(5, struct.pack("=IIQQ", 3, 2, ctypes.addressof(code), ctypes.addressof(licence)))
    return program >= 0 and bpf(8, struct.pack("=III", socket.if_nametoindex(link), program, 46)) == 0


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("options", [KEEP, floating(FLOATING)], ids=["egress", "floating IP"])
def test_the_effect_is_unknown_behind_a_tcx_program(nodes, tmp_path, options):
    answer = tmp_path / "attached"
    nodes.first.run_inside(lambda: answer.write_text(str(attach_tcx_program("eth0"))))
    if answer.read_text() != "True":
        pytest.skip("this kernel takes no tcx program")
    is_refused, reasons = nodes.review(node1=options)
    assert not is_refused and "the tcx program of eth0" in reasons
