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
import subprocess
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import private_copy
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.raw_table import TableReader
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.scope import Scope
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.tool_input import (
    parse_restore_input,
    parse_script,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import Ipset
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import Netlink
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPTABLES_TABLES
from fuzz.budget import sample_size
from support.drivers import calico
from support.fakes.busy import through_copies
from support.fakes.foreign import load_foreign
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

RECORDINGS = Path(__file__).parents[3] / "conformance/calico_clusters"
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


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize("content", [
    "chain c { tcp flags syn tcp option maxseg size set rt mtu; tcp option maxseg size set 1400; }",
    "chain c { reset tcp option sack-perm; }",
    'chain c { osf name "Linux"; }',
    "chain c { iif eth0 drop; oif { lo, eth0-far } drop; fib daddr oif eth0; }",
    "chain c { type filter hook ingress device eth0 priority 0; }",
    "chain c { ip saddr 192.0.2.1 jump { counter; tcp dport { 1, 2 } drop; }; }",
    "flowtable f { hook ingress priority 0; devices = { eth0 }; counter; }; chain c { flow add @f; }"])
def test_what_the_kernel_does_not_take_back_as_it_sends_it_is_listed_alike(nft_node, content):
    command = ["ip", "netns", "exec", nft_node.name, "nft", f"table inet site {{ {content}; }}"]
    loaded = subprocess.run(command, capture_output=True, text=True, check=False)
    if "Could not process rule" in loaded.stderr:
        pytest.skip("this kernel does not have it")
    assert loaded.returncode == 0, loaded.stderr
    argv = ["nft", "list", "table", "inet", "site"]
    assert copied(nft_node, argv, [Scope("inet", "site")]) == listing(nft_node.exec(*argv))


def test_an_element_that_a_packet_has_prolonged_beyond_its_timeout_is_copied(nft_node):
    nft_node.exec("nft", "table ip site { set seen { type ipv4_addr; flags dynamic, timeout; elements = { 127.0.0.1 "
                  "timeout 10m }; }; chain c { type filter hook output priority 0; update @seen { ip daddr timeout 1h "
                  "}; }; }")
    with nft_node.new_socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.sendto(b"", ("127.0.0.1", 9))
    assert "{ 127.0.0.1 " in "".join(copied(nft_node, ["nft", "list", "table", "ip", "site"], [Scope("ip", "site")]))


@pytest.mark.slow
@pytest.mark.parametrize("is_replaced", [False, True])
def test_an_ipset_that_is_destroyed_during_a_read_gives_no_error_and_no_wrong_name(nft_node, monkeypatch, is_replaced):
    nft_node.exec("ipset", "create", "old", "hash:ip")
    nft_node.iptables("-A", "INPUT", "-m", "set", "--match-set", "old", "src", "-j", "DROP")
    dump, changed = Netlink.dump, []

    def destroy_once(link, kind, body):
        if kind >> 8 == 6 and not changed:  # The list of ipsets.
            changed.append(nft_node.iptables("-F", "INPUT"))
            Ipset().destroy("old")
            if is_replaced:
                nft_node.exec("ipset", "create", "with-the-same-index", "hash:ip")
        return dump(link, kind, body)

    monkeypatch.setattr(Netlink, "dump", destroy_once)
    assert copied(nft_node, ["iptables-nft-save"], [Scope("ip", "filter")]) == listing(
        nft_node.exec("iptables-nft-save"))
    assert not calico.rules(nft_node, "filter")


@pytest.mark.slow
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


def write_while(host, monkeypatch, change, text):
    """Write an input of iptables-restore or nft through a copy, while the node changes. Return the error's class."""
    record = private_copy._record

    def record_and_change(*arguments):
        messages = record(*arguments)
        host.exec("nft", change)
        return messages

    def write():
        try:
            if text.startswith("*"):
                private_copy.write_through_copy(["iptables-nft-restore", "--noflush"], text,
                                                parse_restore_input("ip", text))
            else:
                private_copy.write_through_copy(["nft", "-f", "-"], text, parse_script(text))
        except ToolError as error:
            return type(error).__name__
        return None

    monkeypatch.setattr(private_copy, "_record", record_and_change)
    return inside(host, write)


@pytest.mark.parametrize(("change", "error", "expected"), [
    ("add rule ip filter INPUT counter drop", None, ["-s 192.0.2.1/32", "-s 192.0.2.2/32", "-j DROP", "-j RETURN"]),
    ("delete rule ip filter INPUT handle 2", None, ["-s 192.0.2.1/32", "-j RETURN"]),
    ("delete rule ip filter INPUT handle 3", "BusyError", ["-s 192.0.2.2/32"]),
    # In the new table, a foreign rule has the handle of the one that was to be deleted.
    ("flush ruleset; add table ip filter; add chain ip filter INPUT { type filter hook input priority 0; }; "
     "add rule ip filter INPUT counter drop; add rule ip filter INPUT counter drop", "BusyError", ["-j DROP"] * 2)])
def test_a_write_is_refused_only_if_a_change_of_its_chain_outdates_it(nft_node, monkeypatch, change, error, expected):
    nft_node.iptables("-A", "INPUT", "-s", "192.0.2.2")
    nft_node.iptables("-A", "INPUT", "-j", "ACCEPT")
    text = "*filter\n-D INPUT -j ACCEPT\n-I INPUT 1 -s 192.0.2.1\n-A INPUT -j RETURN\nCOMMIT\n"
    assert write_while(nft_node, monkeypatch, change, text) == error
    assert calico.rules(nft_node, "filter") == [f"-A INPUT {rule}" for rule in expected]


@pytest.mark.slow
@pytest.mark.parametrize(("script", "change"), [
    ("delete table ip site\n", "add set ip site foreign { type ipv4_addr; }"),
    ("flush chain ip site c\ndelete chain ip site c\n", "add rule ip site c drop comment foreign"),
    ("add element ip site s { 10.1.0.0/16 }\n", "add element ip site s { 10.2.0.0/16 comment foreign }")])
def test_a_write_does_not_delete_what_is_added_while_the_tool_runs(nft_node, monkeypatch, script, change):
    nft_node.exec("nft", "table ip site { chain c { accept; }; set s { type ipv4_addr; flags interval; }; }")
    assert write_while(nft_node, monkeypatch, change, script) == "BusyError"
    assert "foreign" in nft_node.exec("nft", "list", "ruleset")


@pytest.mark.parametrize(("extra", "subject"), [
    ("add chain ip calico extra", "chain extra"), ("add set ip calico extra { type ipv4_addr; }", "set extra"),
    ("add counter ip calico extra", "object extra"), ("delete table ip calico", "table calico"),
    ("flush chain ip calico nat-cali-POSTROUTING", "rules in chain nat-cali-POSTROUTING")])
def test_what_the_input_does_not_ask_for_is_refused(nft_node, shims, extra, subject):
    assert calico.changed(nft_node, module=calico.floating_ip, dataplane="nftables", **calico.FLOATING)
    nft_node.exec("nft", "add rule ip calico nat-cali-POSTROUTING ip saddr 192.0.2.1 return")
    before = nft_node.exec("nft", "list", "ruleset")
    shims.add("nft", f'$REAL "$@" || exit\n[ "$1" != -f ] || $REAL "{extra}"')
    with through_copies():
        result = nft_node.module(module=calico.calico_masq, dataplane="nftables", environment=shims.environment,
                                 **calico.MASQ)
    assert f"they concern {subject} in table ip calico" in result["msg"]
    assert nft_node.exec("nft", "list", "ruleset") == before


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


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("seed", range(1, 1 + sample_size(1, 3)))
@pytest.mark.slow
def test_the_modules_write_the_same_through_copies(mode, seed):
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
    with through_copies():
        assert list(states()) == direct


def test_a_dump_that_ends_with_an_error_is_no_empty_list():
    # The kernel reports that it has no diagnostics for this protocol in the last message of the dump.
    with Netlink(4) as link, pytest.raises(OSError, match="No such file") as raised:
        link.dump(20, struct.pack("=BBxxI48x", socket.AF_INET, socket.IPPROTO_IGMP, 0xFFF))
    assert raised.value.errno == errno.ENOENT
