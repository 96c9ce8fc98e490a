# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saved files of links, routes and neighbours give what the kernel gives, or leave it unknown."""

from __future__ import annotations

import gzip
import json
import os
import shutil
from functools import partial
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import SaveFormatError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import (
    FdbEntry,
    Neighbour,
    table_name,
)
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts import neighbours
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.neighbours import FDB, NEIGHBOURS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.saved_network import NETWORK_FILES, NETWORK_PARTS
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import COLLECTED_NODE
from support.drivers.explain import read_state
from support.drivers.saved_networks import save_network, without_json
from support.drivers.traces import trace_state
from support.generators.saved_forms import EDITS, SURROUNDINGS
from support.harness.node import node
from support.networks.wired_node import run_ip

SETUP = """
link add eth0 up type veth peer name far0
link set far0 up
link add dark0 up type veth peer name dark1
link add cni0 up type bridge nf_call_iptables 1
link add pod0 mtu 1450 master cni0 up type veth peer name pod1
link set pod1 up
link set pod0 type bridge_slave hairpin on
link add flannel.1 address 02:00:00:00:00:01 up type vxlan id 1 local 192.0.2.11 dev eth0 dstport 8472 nolearning
link add group0 type vxlan id 3 group 239.1.1.1 dev eth0 dstport 4789
link add six0 type vxlan id 4 local 2001:db8::11 remote 2001:db8::12 dstport 4790
link add meta0 type vxlan external dstport 4791
link add mv0 link eth0 type macvlan
link set far0 promisc on
addr add 192.0.2.11/24 dev eth0
addr add 10.9.0.1 peer 10.9.0.2/32 dev eth0
addr add 2001:db8::11/64 dev eth0 nodad
addr add 198.51.100.11/24 dev dark0
addr add 10.244.1.1/24 dev cni0
neigh add 10.244.2.0 lladdr 02:00:00:00:00:02 dev flannel.1 nud permanent
neigh add 2001:db8::12 lladdr 02:00:00:00:00:12 dev eth0 nud stale
nexthop add id 1 via 192.0.2.12 dev eth0
nexthop add id 2 via 192.0.2.13 dev eth0
nexthop add id 3 group 1/2
nexthop add id 4 blackhole
route add default via 192.0.2.1
route add ::/0 via 2001:db8::1 expires 9999 pref high
route add 10.244.2.0/24 via 10.244.2.0 dev flannel.1 onlink mtu lock 1400 advmss 1300 proto bird
route add 10.1.0.0/16 nhid 1 proto 80
route add 10.2.0.0/16 nhid 3
route add 10.3.0.0/16 nhid 4
route add 10.4.0.0/16 tos 0x10 via 192.0.2.12
route add 10.5.0.0/16 encap ip id 1 dst 192.0.2.99 dev eth0
route add 10.6.0.0/16 via inet6 fe80::1 dev eth0 realm 5 metric 7 src 192.0.2.11
route add 10.7.0.0/16 nexthop via 192.0.2.12 nexthop via 198.51.100.12
route add unreachable 2001:db8:1::/64
route add 2001:db8:2::/64 from 2001:db8:3::/64 dev eth0
route add throw 10.8.0.0/16 table 1000
route add local 198.18.1.0/24 dev lo
rule add pref 1 not from 10.0.0.0/8 to 192.0.2.1 fwmark 5/0xff iif eth0 oif gone ipproto tcp sport 1-5 dport 80 table 7
rule add pref 2 uidrange 1-2 tos 0x10 table main suppress_prefixlength 0
rule add pref 3 goto 32766
rule add pref 4 fwmark 7 prohibit
rule add pref 5 l3mdev
rule add pref 6 nop
rule add pref 7 realms 5 suppress_ifgroup 3 table 1000
rule add pref 8 fwmark 0/0xff table 9
"""
PACKET = {"source": "10.244.1.5", "destination": "10.244.2.5", "destination_port": 80}


@pytest.fixture(scope="module", name="host")
def host_fixture():
    with node() as host:
        host.exec("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=1", "net.ipv4.ip_forward=1")
        run_ip(host, SETUP.strip().splitlines())
        host.exec("sh", "-ec", "bridge fdb add 02:00:00:00:00:02 dev flannel.1 dst 192.0.2.12; "
                  "bridge fdb add 02:00:00:00:00:03 dev flannel.1 dst 192.0.2.13 port 99 vni 7 via eth0; "
                  "ip -6 rule add from 2001:db8:5::/48 table 5; sysctl -qw net.ipv4.conf.flannel/1.rp_filter=2")
        # This makes the kernel apply the changes of carriers, which it otherwise delays.
        run_ip(host, [f"link show {name}" for name in ("eth0", "dark0", "pod0", "cni0")])
        yield host


@pytest.fixture(scope="module", name="complete")
def complete_fixture(host, tmp_path_factory):
    folder = tmp_path_factory.mktemp("complete")
    host.exec("sh", "-ec", f"iptables-nft -P FORWARD ACCEPT; iptables-nft-save > {folder}/node.iptables-save")
    return save_network(host, folder / "node")


@pytest.fixture(name="path")
def path_fixture(complete, tmp_path):
    shutil.copytree(Path(complete).parent, tmp_path, dirs_exist_ok=True)
    return str(tmp_path / "node")


def values_of(state):
    network = state.read(NETWORK)
    network = network._replace(sysctls={name: value for name, value in network.sysctls.items() if "count" not in name})
    return {**network._asdict(), **{part.key: state.read(part) for part in NETWORK_PARTS if part is not NETWORK}}


@pytest.mark.parametrize("compat_mode", [0, 1])
@pytest.mark.parametrize("commands", [{}, without_json()], ids=["json", "text"])
def test_files_and_kernel_give_equal_values(host, tmp_path, compat_mode, commands):
    host.exec("sysctl", "-qw", f"net.ipv4.nexthop_compat_mode={compat_mode}")
    saved, live = SavedState(save_network(host, tmp_path / "node", **commands)), read_state(host)
    for name, value in values_of(live).items():
        assert values_of(saved)[name] == value, name
    assert not saved.warnings
    links, routes = live.read(NETWORK).links, {route.network: route for route in live.read(NETWORK).routes["ipv4"]}
    tunnel = links["flannel.1"]
    assert (tunnel.vni, tunnel.port, tunnel.local, tunnel.lower, tunnel.learning, tunnel.mtu, tunnel.mac) == (
        1, 8472, "192.0.2.11", "eth0", False, 1450, "02:00:00:00:00:01")
    assert (links["six0"].remote, links["meta0"].external, links["mv0"].lower) == ("2001:db8::12", True, "eth0")
    assert (links["pod0"].hairpin, links["pod0"].port_state, links["far0"].promiscuous) == (True, "forwarding", True)
    assert [(links[name].up, links[name].carrier) for name in ("eth0", "dark0", "dark1")] == [
        (True, True), (True, False), (False, False)]
    assert routes["10.244.2.0/24"][7:10] == (1400, 12, True)
    assert routes["198.51.100.0/24"].linkdown
    assert list(routes["10.2.0.0/16"].next_hops) == [("192.0.2.12", "eth0"), ("192.0.2.13", "eth0")]
    assert {network: route.selector or route.others[0] for network, route in routes.items()
            if route.selector or route.others} == {"10.4.0.0/16": "tos 0x10", "10.5.0.0/16": "encap"}
    assert Neighbour("10.244.2.0", "02:00:00:00:00:02", "flannel.1", "permanent") in live.read(NEIGHBOURS)
    assert FdbEntry("02:00:00:00:00:03", "flannel.1", "192.0.2.13", True, 99, 7, "eth0") in live.read(FDB)


@pytest.mark.seeded(cases=6)
@pytest.mark.parametrize("changed", [
    {"ip_link": None}, {"ip_addresses": "ip -j addr"}, {"bridge_link": None},
    {"ip_route": "ip -j -p route show table all"}, {"ip_route": "ip -N -d -j route show table all"},
    {"ip_route": "(ip -4 -j route show table all; ip -6 -j route show table all)"}, {"ip_rule": "ip -N -d -j rule"},
    {"ip_link": "ip -s -d -j link", "ip_neigh": "ip -s -j neigh", "bridge_fdb": "bridge -s -j fdb"},
    without_json(ip_link="ip -s -d link", ip_neigh="ip -s -s neigh", bridge_fdb="bridge -s -s -d -t fdb",
                 bridge_link="bridge -s -s -d link", ip_route="ip route show table all"),
    without_json(ip_link="ip -o -d link", ip_addresses="ip -o addr", ip_route="ip -o route show table all"),
    without_json(ip_link=None, ip_addresses="ip -c=always -d addr", ip_route="ip -c=always route show table all"),
    without_json(ip_route="ip -N -d route show table all", ip_rule="ip -N -d rule")],
    ids=lambda changed: str(list(changed.values()))[:90])
@pytest.mark.slow
def test_other_options_give_the_same(host, complete, tmp_path, changed):
    assert values_of(SavedState(save_network(host, tmp_path / "node", **changed))) == values_of(SavedState(complete))


@pytest.mark.parametrize("form", [
    lambda text: f"root@node:~# cat saved\n{text}root@node:~# \n".encode(), lambda text: text.encode("utf-8-sig"),
    lambda text: text.replace("\n", "\r\n").encode("utf-16"), lambda text: gzip.compress(text.encode())])
def test_files_as_people_save_them(complete, path, form):
    for file in (Path(f"{path}.{file.suffix}") for file in NETWORK_FILES):
        file.write_bytes(form(file.read_text()))
    assert values_of(SavedState(path)) == values_of(SavedState(complete))


@pytest.mark.parametrize(("changed", "lacking"), [
    ({"ip_route": "ip -j route"}, "table all"), ({"ip_route": "ip -j route show table local"}, "table all"),
    ({"ip_route": None}, "table all"), ({"ip_route": "true"}, "table all"), ({"ip_rule": None}, "ip -j rule"),
    ({"ip_route": "ip route | grep 10.244", "ip_rule": None}, "table all"),
    ({"ip_link": None, "ip_addresses": "ip -o addr"}, "link"),
    ({"ip_route": "ip -6 -j route show table all"}, "ipv4 routes")], ids=str)
@pytest.mark.slow
def test_a_partial_save_is_not_checked_and_no_outage(host, complete, tmp_path, changed, lacking):
    shutil.copy(f"{complete}.iptables-save", tmp_path)
    state = SavedState(save_network(host, tmp_path / "node", **changed))
    result = trace_state(state, PACKET)
    assert "ipv4" not in state.read(NETWORK).routes
    assert all(end["works"] for end in result["ends"])
    assert any("not checked" in note and lacking in note for note in result["notes"]), result["notes"]


@pytest.mark.slow
@pytest.mark.parametrize("changed", [{"ip_route": "ip -4 -j route show table all"}, {"ip_addresses": "ip -4 -j addr"}],
                         ids=str)
def test_a_family_that_was_not_saved_is_unknown(host, tmp_path, changed):
    network = SavedState(save_network(host, tmp_path / "node", **changed)).read(NETWORK)
    assert (list(network.routes), list(network.notes)) == (["ipv4"], ["ipv6"])


@pytest.mark.seeded(cases=6)
@pytest.mark.parametrize("commands", [{}, without_json()], ids=["json", "text"])
@pytest.mark.parametrize("form", [*EDITS.values(), *(
    lambda text, around=around: text.join(around) for around in SURROUNDINGS.values())], ids=[*EDITS, *SURROUNDINGS])
@pytest.mark.slow
def test_the_content_tells_the_command(host, complete, tmp_path, commands, form):
    save_network(host, tmp_path / "old", **commands)
    for flag, file in zip("adjlnorstvx", list(tmp_path.iterdir())):
        (tmp_path / f"node_ip{'_-6' if '6' in file.name else ''}_-{flag}.log").write_text(form(file.read_text()))
    state = SavedState(str(tmp_path / "node"))
    assert values_of(state) == values_of(SavedState(complete))
    assert all("skipped a prompt" in warning for warning in state.warnings)


@pytest.mark.slow
@pytest.mark.parametrize(("plain", "whole"), ["46", "64"])
def test_all_tables_of_one_family_say_nothing_about_the_other(host, tmp_path, plain, whole):
    command = f"(ip -{plain} -j route; ip -{whole} -j route show table all)"
    state = SavedState(save_network(host, tmp_path / "node", ip_route=command))
    assert state.lacking_network_commands(f"ipv{plain}") == ["ip -d -j route show table all"]
    assert state.lacking_network_commands(f"ipv{whole}") == []
    assert f"ipv{whole}" in state.read(NETWORK).routes
    assert any("table all" in warning for warning in state.warnings)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["node.iptables-legacy-save", "node.wg-show", "node_routes.txt"])
@pytest.mark.parametrize("create", [os.mkfifo, partial(os.symlink, "gone")], ids=["pipe", "broken link"])
def test_what_is_no_regular_file_is_named(path, name, create):
    Path(path).with_name(name).unlink(missing_ok=True)
    create(Path(path).with_name(name))
    state = SavedState(path, skips_bad_files=True)
    state.read_all()
    assert any(name in warning for warning in state.warnings)


def test_two_different_outputs_of_one_command_are_named(path):
    def warnings():
        state = SavedState(path)
        state.read_all()
        return state.warnings

    shutil.copy(f"{path}.ip-route.json", f"{path}_routes.txt")
    assert not warnings()
    edit(f"{path}_routes.txt", lambda routes: routes[1:])
    [warning] = warnings()
    assert "node.ip-route.json, node_routes.txt" in warning and "different times" in warning


def test_missing_rules_of_ipv6_are_named(path):
    Path(f"{path}.ip6-rule.json").unlink()
    assert "ip -6 -j rule" in SavedState(path).read(NETWORK).notes["ipv6"]


def edit(path, change):
    Path(path).write_text(json.dumps(change(json.loads(Path(path).read_text()))))


def test_a_table_with_a_name_is_looked_up(path):
    edit(f"{path}.ip-rule.json", lambda rules: [{"priority": 0, "src": "all", "table": "vpn"}, *rules[-2:]])
    edit(f"{path}.ip-route.json", lambda routes: [*routes, {"type": "prohibit", "dst": "default", "table": "vpn"}])
    state = SavedState(path)
    assert table_name(state.read(NETWORK).routes["ipv4"][-1].table) == "vpn"
    assert "prohibit 0.0.0.0/0 table vpn" in trace_state(state, {**PACKET, "source": "node"})["summary"][0]


def test_a_pod_that_is_newer_than_the_links_is_unknown(path):
    edit(f"{path}.ip-rule.json", lambda rules: [rules[0], rules[-2]])
    edit(f"{path}.ip-route.json", lambda routes: [*routes, {"dst": "10.244.2.5", "dev": "cali1"}])
    assert [end["result"] for end in trace_state(SavedState(path), PACKET)["ends"]] == ["unknown"]


@pytest.mark.parametrize(("suffix", "text", "problem"), [
    ("ip-link", "1: lo: <LOOPBACK,UP> mtu\n", "line 1: this entry is cut off"),
    ("ip-route", "default via 192.0.2.1\n[...]\n", "line 2: not a line of this command"),
    ("ip-route", "default via gateway\n", "gateway of line 1 is 'gateway'"),
    ("ip-link", '[{"ifindex": 1, "ifname": "lo"', "cut off"), ("ip-link", '[{"ifindex": 1}]', "ifname of entry 1"),
    ("ip-link", '[{"ifindex": 1, "ifname": "lo", "mtu": "big"}]', "mtu of entry 1 is 'big'"),
    ("ip-route", '[{"dst": "10.0.0.0/33"}]', "dst of entry 1 is '10.0.0.0/33'"),
    ("ip-route", '[{"dst": "default"}, 5]', "entry 2 is 5"), ("ip-rule", '[{"a": ' * 9999, "damaged"),
    ("ip-neigh", '[{"dst": "nowhere", "dev": "a", "state": ["STALE"]}]', "not an IP address"),
    ("bridge-fdb", '{"kind": "List"}', "not a line of this command")], ids=lambda value: value[:30])
def test_garbage_gets_an_error_that_names_the_file(path, suffix, text, problem):
    Path(f"{path}.{suffix}.json").write_text(text)
    with pytest.raises(SaveFormatError) as error:
        SavedState(path).has(NETWORK)
    assert f"{path}.{suffix}.json" in str(error.value)
    assert problem in str(error.value)


def test_too_many_neighbours_are_unknown(path, monkeypatch):
    monkeypatch.setattr(neighbours, "MOST_NEIGHBOURS", 1)
    assert [SavedState(path).has(part) for part in (NETWORK, NEIGHBOURS, FDB)] == [True, False, False]


def test_an_archive_of_version_1_has_links_of_unknown_state():
    network = {"links": {"eth0": ["", ["192.0.2.11/24"], {"forwarding": 1}, 0, [], ""]}, "rules": {"ipv4": []},
               "routes": {"ipv4": [[254, "0.0.0.0/0", "unicast", 0, ["eth0"], "192.0.2.1", ""]]}, "sysctls": {}}
    stored = {"version": 1, "states": [{"parts": {}, "errors": {}, "notes": [], "facts": {
        "network": network, "local routes": [["ipv4", "192.0.2.11", "eth0"]]}}]}
    state = CapturedState(COLLECTED_NODE.read(stored, "node")["states"][0])
    link, route = state.read(NETWORK).links["eth0"], state.read(NETWORK).routes["ipv4"][0]
    assert (link.up, link.carrier, link.hairpin, link.is_down, route.linkdown) == (None, None, None, False, None)
    assert not state.has(NEIGHBOURS) and not state.has(FDB)
    [end] = trace_state(state, {"source": "node", "destination": "198.51.100.1", "protocol": "icmp"})["ends"]
    assert end["works"]
