# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A tool that runs on a private copy of the tables reads and writes the same as on the node."""

from __future__ import annotations

import errno
import gzip
import json
import random
import re
import socket
import struct
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import contention, private_copy
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.contention import CopyError, Scope
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.raw_table import TableReader
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import Netlink
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPTABLES_TABLES
from support import calico
from support.builders import endpoint_slice, service
from support.foreign import load_foreign
from support.node import node

RECORDINGS = Path(__file__).parents[1] / "conformance/calico_clusters"
#: What a firewall can have besides the rules of kube-proxy and Felix.
FIREWALL = """table inet site {
    counter seen { }
    set ranges { type ipv4_addr; flags interval; elements = { 10.0.0.0/24, 10.0.1.0/24, 192.0.2.7, 255.0.0.0/8 } }
    set pairs { type ipv4_addr . inet_service; flags interval; elements = { 10.0.0.0/24 . 80-90, 10.1.0.0/16 . 22 } }
    set clients { type ipv4_addr; flags dynamic; size 100; }
    map ports { type inet_service : verdict; elements = { 22 comment "ssh" : jump admin, 23 : drop } }
    chain admin { ip saddr @ranges counter name seen accept; add @clients { ip saddr } limit rate 3/minute log; }
    chain input {
        type filter hook input priority 10; policy accept; comment "the firewall";
        ct state { established, related } accept; tcp dport vmap @ports
        ip saddr . tcp dport @pairs reject with tcp reset;
        udp dport { 53, 1000-2000 } meta mark set 7 comment "marked";
    }
}"""


def inside(host, action):
    """Return the JSON result of a function that runs on a node."""
    return json.loads(host._fork(lambda: print(json.dumps(action())), None, 0)[1])


def listing(text):
    """Return the lines without comments, and without the counters of chains, which the node's own packets change."""
    return [re.sub(r"\[\d+:\d+\]$", "", line) for line in text.splitlines() if not line.startswith("#")]


def copied(host, argv, scopes):
    return listing(inside(host, lambda: private_copy.read_copy(argv, None, scopes).stdout))


@pytest.fixture
def only_copies(monkeypatch):
    """Let each module behave as on a node where no tool finishes."""
    def starve(argv, *_arguments):
        raise contention.BusyError("starved", argv)

    monkeypatch.setattr(contention, "_run_directly", starve)
    monkeypatch.setattr(contention._activity, "is_busy", lambda: True)


def test_the_rules_of_felix_kube_proxy_and_a_firewall_are_saved_alike(nft_node):
    rules = (RECORDINGS / "healthy/node1.iptables-save").read_text()
    # The index of each later set has a gap before it.
    sets = (RECORDINGS / "healthy/node1.ipset-save").read_text()
    nft_node.exec("ipset", "restore", text=f"create gap hash:ip\n{sets}destroy gap\n")
    if not all(nft_node.status("nfacct", "add", name) == 0 for name in set(re.findall(r"nfacct-name +(\S+)", rules))):
        rules = re.sub(r"-m nfacct --nfacct-name +\S+ ", "", rules)  # Not each kernel has nfacct.
    nft_node.load("ipv4", rules)
    load_foreign(nft_node)
    nft_node.iptables("-A", "FOREIGN", "!", "-p", "udp", "-j", "REJECT")
    nft_node.iptables("-A", "FOREIGN", "-p", "tcp", "-j", "REJECT", "--reject-with", "tcp-reset", family="ipv6")
    assert "--match-set" in nft_node.save("ipv4")
    for tool, family in (("iptables-nft-save", "ip"), ("ip6tables-nft-save", "ip6")):
        assert copied(nft_node, [tool], [Scope(family, table) for table in IPTABLES_TABLES]) == listing(
            nft_node.exec(tool))


def test_the_tables_of_kube_proxy_felix_and_a_firewall_are_listed_alike(nft_node):
    ruleset = gzip.decompress((RECORDINGS / "healthy-nftables/node1.nft.gz").read_bytes()).decode()
    tables = re.findall(r"(?ms)^table ip (?:calico|kube-proxy) \{\n.*?^\}\n", ruleset)
    assert len(tables) == 2
    nft_node.exec("nft", "-f", "-", text="".join(tables) + FIREWALL)
    for family, name in (("ip", "calico"), ("ip", "kube-proxy"), ("inet", "site")):
        argv = ["nft", "list", "table", family, name]
        assert sorted(copied(nft_node, argv, [Scope(family, name)])) == sorted(listing(nft_node.exec(*argv)))
    argv = ["nft", "list", "chain", "inet", "site", "input"]
    assert copied(nft_node, argv, [Scope("inet", "site", ["input"])]) == listing(nft_node.exec(*argv))


def test_a_table_that_names_an_interface_by_its_index_is_not_read_from_a_copy(nft_node):
    nft_node.exec("nft", "add table inet site; add chain inet site input; add rule inet site input iif eth0 drop")

    def read():
        with pytest.raises(CopyError, match="iif"):
            private_copy.read_copy(["nft", "list", "table", "inet", "site"], None, [Scope("inet", "site")])

    nft_node.run_inside(read)


def test_what_changes_during_a_read_is_read_again(nft_node, monkeypatch):
    nft_node.exec("nft", "add table ip site; add chain ip site a; add chain ip site z; add rule ip site a jump z")
    read_chain, changed = TableReader._with_rules, []

    def change_once(reader, fields):
        chain = read_chain(reader, fields)
        if not changed:
            changed.append(nft_node.exec("nft", "flush chain ip site a; delete chain ip site z; add chain ip site new; "
                                         "add set ip site ports { type inet_service; elements = { 80 } }; "
                                         "add rule ip site a tcp dport @ports jump new"))
        return chain

    monkeypatch.setattr(TableReader, "_with_rules", change_once)
    argv = ["nft", "list", "table", "ip", "site"]
    assert copied(nft_node, argv, [Scope("ip", "site")]) == listing(nft_node.exec(*argv))
    assert "jump new" in nft_node.exec(*argv)


@pytest.mark.parametrize("change", ["add rule ip filter INPUT counter drop",
                                    "flush ruleset; add table ip filter; add chain ip filter INPUT { type filter hook "
                                    "input priority 0; }; add rule ip filter INPUT counter drop"])
def test_a_write_starts_again_if_its_chain_changes_meanwhile(nft_node, monkeypatch, change):
    nft_node.iptables("-A", "INPUT", "-j", "ACCEPT")
    record, changed = private_copy._record, []

    def change_once(*arguments):
        messages = record(*arguments)
        if not changed:
            changed.append(nft_node.exec("nft", change))
        return messages

    def write():
        try:
            return private_copy.write_through_copy(
                ["iptables-nft-restore", "--noflush"], "*filter\n-D INPUT -j ACCEPT\n-A INPUT -j RETURN\nCOMMIT\n",
                [Scope("ip", "filter", ["INPUT"])])
        except ToolError:
            return 0

    monkeypatch.setattr(private_copy, "_record", change_once)
    # In the new table, the foreign rule has the handle of the one that was to be deleted.
    is_written = inside(nft_node, write)
    assert is_written == ("flush" not in change)
    assert calico.rules(nft_node, "filter") == ["-A INPUT -j DROP", *(["-A INPUT -j RETURN"] if is_written else [])]


def random_cluster(chance):
    names = chance.sample("abcde", chance.randint(1, 4))
    return {"services": [service(name, clusterIP=f"10.96.0.{ord(name)}",
                                 sessionAffinity=chance.choice(["None", "ClientIP"])) for name in names],
            "endpoint_slices": [endpoint_slice(*(f"10.244.1.{host}" for host in chance.sample(range(1, 6),
                                                                                              chance.randint(0, 3))),
                                               name=name, service_name=name) for name in names]}


def content(host):
    """Return the rules of a node. The order of chains and of elements has no meaning."""
    return calico.everything(host), sorted(re.split(r"\n\n|\n(?=\}|table)|(?<=\{)\n(?=\t\w)",
                                                    host.exec("nft", "--stateless", "list", "ruleset")))


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in (2, 3))])
def test_the_modules_write_the_same_through_copies(mode, seed, request):
    chance = random.Random(seed)
    runs = [{"node_name": "node1", "mode": mode, **random_cluster(chance)} for _run in range(3)]
    runs += [{"module": module, "dataplane": mode, **arguments} for module, arguments in calico.MODULES.items()]
    runs += [{"module": calico.calico_masq, "dataplane": mode,
              "pools": [{"cidr": "10.244.0.0/15", "masquerade": True}]}]
    runs += [{"module": module, "state": "absent"} for module in chance.sample(list(calico.MODULES), 4)]
    runs += [{"state": "absent"}]

    def states():
        with node() as host:
            load_foreign(host)
            firewall = host.exec("nft", "--handle", "list", "chain", "ip", "filter", "FOREIGN")
            for arguments in runs:
                result = host.module(**arguments)
                assert not result.get("failed"), result["msg"]
                yield result["changed"], content(host)
            assert host.exec("nft", "--handle", "list", "chain", "ip", "filter", "FOREIGN") == firewall

    direct = list(states())
    request.getfixturevalue("only_copies")
    assert list(states()) == direct


def test_a_dump_that_ends_with_an_error_is_no_empty_list():
    # The kernel reports that it has no diagnostics for this protocol in the last message of the dump.
    with Netlink(4) as link, pytest.raises(OSError, match="No such file") as raised:
        link.dump(20, struct.pack("=BBxxI48x", socket.AF_INET, socket.IPPROTO_IGMP, 0xFFF))
    assert raised.value.errno == errno.ENOENT
