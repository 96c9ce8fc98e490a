# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Filtered and brief outputs of the real tools never count as complete, with or without their command line."""

from __future__ import annotations

import shutil

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.neighbours import FDB, NEIGHBOURS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.unread import _unsaved_rules
from support.harness.node import node
from support.networks.wired_node import run_ip

#: Without extern_learn, the kernel deletes stale and failed neighbours as soon as all namespaces together have many.
SETUP = """
link set lo up
link add eth0 up type veth peer name far0
link set far0 up
link add cni0 up type bridge
link add pod0 master cni0 up type veth peer name pod1
link set pod1 up
link add flannel.1 up type vxlan id 1 local 192.0.2.11 dev eth0 dstport 8472 nolearning
addr add 192.0.2.11/24 dev eth0
addr add 2001:db8::11/64 dev eth0 nodad
addr add 10.244.1.1/24 dev cni0
addr add 10.9.0.1 peer 10.9.0.2/32 dev eth0
neigh add 10.244.2.0 lladdr 02:00:00:00:00:02 dev flannel.1 nud permanent
neigh add 10.244.1.5 lladdr 02:00:00:00:00:05 dev cni0 nud stale extern_learn
neigh add 10.244.1.6 dev cni0 nud failed extern_learn
neigh add 2001:db8::12 lladdr 02:00:00:00:00:12 dev eth0 nud stale router extern_learn
neigh add proxy 192.0.2.7 dev eth0
route add default via 192.0.2.1
route add 10.244.2.0/24 via 10.244.2.0 dev flannel.1 onlink
route add default via 192.0.2.2 table 6 proto dhcp
route add 10.244.1.0/24 dev cni0 table 6
route add blackhole 10.244.2.0/25 table 6
rule add from 192.0.2.99 table 6
link show eth0
link show pod0
link show cni0
"""
WHOLE = {"ip-link": "ip -d link", "ip-addr": "ip -d addr", "ip-route": "ip route show table all", "ip-rule": "ip rule",
         "ip-6-rule": "ip -6 rule", "ip-neigh": "ip neigh", "bridge-fdb": "bridge fdb",
         "sysctl": "sysctl -a -r '^net'", "iptables": "iptables-nft-save", "nft": "nft list ruleset",
         "ipset": "ipset save"}
PARTIAL = {
    "ip-route": ["ip route show table 6", "ip -j route show table 6", "ip -d r s t 6", "ip route show table local",
                 "ip route show dev eth0", "ip route show table all dev eth0", "ip route show table all proto kernel",
                 "ip route show via 192.0.2.1", "ip route show proto boot", "ip route get 10.244.2.5",
                 "ip -6 route get 2001:db8::12", "ip route | grep eth0", "ip route show table all | grep eth0"],
    "ip-rule": ["ip rule show table 6", "ip -j rule show from 192.0.2.99", "ip rule | head -2"],
    "ip-neigh": ["ip neigh show dev cni0", "ip -j neigh show dev cni0", "ip -s neigh show dev eth0",
                 "ip -br neigh show dev cni0", "ip -6 neigh", "ip neigh show nud stale", "ip neigh show proxy",
                 "ip neigh show 10.244.1.5", "ip neigh | grep cni0"],
    "bridge-fdb": ["bridge fdb show dev pod0", "bridge -j fdb show dev eth0", "bridge fdb show br cni0"]}
LINES = pytest.mark.parametrize("line", ["", "{}\n", "root@node:~# {}\n"], ids=["alone", "command", "prompt"])


@pytest.fixture(scope="module", name="host")
def host_fixture():
    with node() as host:
        host.exec("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=1")
        run_ip(host, SETUP.strip().splitlines())
        host.exec("sh", "-ec", "bridge fdb add 02:00:00:00:00:02 dev flannel.1 dst 192.0.2.12; ipset create a hash:ip; "
                  "iptables-nft -t nat -N KUBE-SERVICES; iptables-nft -P FORWARD ACCEPT; "
                  "nft 'add table inet own; add chain inet own a; add rule inet own a ip length 5 drop'")
        yield host


@pytest.fixture(scope="module", name="whole")
def whole_fixture(host, tmp_path_factory):
    folder = tmp_path_factory.mktemp("whole")
    host.exec("sh", "-ec", "\n".join(f"{command} > {folder}/node-{name}.txt" for name, command in WHOLE.items()))
    return folder


@pytest.fixture(name="save")
def save_fixture(host, whole, tmp_path):
    """Return a function that adds, replaces or removes files, and reads all of them."""
    shutil.copytree(whole, tmp_path, dirs_exist_ok=True)

    def save(files, line=""):
        for name, commands in files.items():
            path = tmp_path / f"node-{name}.txt"
            path.unlink(missing_ok=True)
            if commands:
                path.write_text("".join(line.format(command) + host.exec("sh", "-ec", command)
                                        for command in commands.split("\n")))
        state = SavedState(str(tmp_path / "node"), skips_bad_files=True)
        state.read_all()
        return state

    return save


def values_of(state):
    network = state.read(NETWORK)
    return network.links, network.routes, network.rules, state.read(NEIGHBOURS), state.read(FDB)


@pytest.mark.seeded(cases=28)
@LINES
@pytest.mark.parametrize(("name", "command"), [(name, command) for name in PARTIAL for command in PARTIAL[name]])
def test_a_partial_listing_neither_changes_nor_replaces_the_whole_one(save, name, command, line):
    expected = values_of(save({}))
    beside = save({f"{name}-show": command}, line)
    assert values_of(beside) == expected
    assert not beside.damaged_files()
    assert not any("not read" in warning or "named after" in warning for warning in beside.warnings)

    alone = save({name: None})
    is_known = {"ip-neigh": alone.has(NEIGHBOURS), "bridge-fdb": alone.has(FDB)}
    assert not is_known.get(name, "ipv4" in alone.read(NETWORK).routes)
    assert any(f"node-{name}-show.txt" in warning and "prompt" not in warning for warning in alone.warnings)


@pytest.mark.parametrize("line", ["{}\n", "sudo {}\n", "# {} 2>&1 | tee out.txt\n", "ssh node '/sbin/{}'\n"])
def test_a_file_can_begin_with_its_command(save, line):
    expected, state = values_of(save({})), save(WHOLE, line)
    assert values_of(state) == expected
    assert not state.warnings and not state.lacks_rules("ipv4") and not _unsaved_rules(state, "ipv4")


@pytest.mark.parametrize(("files", "line"), [
    ({"ip-route": "ip route\nip route show table 6"}, "{}\n"),
    ({"ip-route": "ip route", "ip-route-table-6": "ip route show table 6"}, "")])
def test_routes_belong_to_the_table_that_the_command_or_the_name_tells(save, files, line):
    def routes_of(state):
        return {(route.table, route.network, route.gateway) for route in state.read(NETWORK).routes["ipv4"]}

    expected, state = routes_of(save({})), save(files, line)
    assert routes_of(state) == expected
    assert state.lacking_network_commands("ipv4")


@pytest.mark.parametrize(("files", "line"), [
    ({"ip-neigh": "ip neigh show dev flannel.1", "bridge-fdb": "bridge fdb show dev flannel.1"}, "{}\n"),
    ({"ip-neigh": "ip neigh | grep flannel", "bridge-fdb": "bridge -j fdb show brport flannel.1"}, "$ {}\n"),
    ({"ip-neigh-dev-flannel.1": "ip -br n s dev flannel.1", "fdb-dev-flannel.1": "bridge fdb show dev flannel.1"}, ""),
    ({"ip-br-neigh": "ip -br neigh", "bridge-fdb": "bridge fdb | grep flannel.1"}, ""),
    ({"ip-neigh": "ip -j -br neigh", "bridge-fdb": "bridge fdb"}, "")], ids=str)
def test_the_entries_of_the_tunnel_are_enough(save, files, line):
    expected, state = save({}), save({"ip-neigh": None, "bridge-fdb": None, **files}, line)
    assert ("10.244.2.0", "02:00:00:00:00:02", "flannel.1") in [entry[:3] for entry in state.read(NEIGHBOURS)]
    assert values_of(state)[:3] == values_of(expected)[:3] and state.read(FDB) == expected.read(FDB)


@pytest.mark.parametrize("option", ["-br", "-j -br"])
def test_brief_addresses_are_read_and_brief_links_are_named(save, option):
    expected, state = values_of(save({})), save({"ip-addr": f"ip {option} addr", "links": f"ip {option} link"})
    assert values_of(state) == expected
    [warning] = state.warnings
    assert "not used, in: node-links.txt" in warning


@pytest.mark.parametrize("files", [
    {"ip-addr": "ip -d addr show lo\nip -d addr show eth0"}, {"ip-addr": "ip -d addr | head -20"},
    {"ip-addr": None, "ip-link": "ip -d link show up"}, {"ip-route": "ip route show table all | grep -v flannel"},
    {"ip-route": "ip route show table all; ip route show table 6"}, {"ip-rule": "ip -6 rule"},
    {"nft": "nft list table inet own"}, {"nft": "nft list chain inet own a"},
    {"iptables": "iptables-nft-save | grep -v DOCKER"}], ids=str)
def test_a_filter_that_only_the_command_line_shows_prevents_a_yes(save, files):
    state = save(files, "$ {}\n")
    assert state.lacking_network_commands("ipv4") or _unsaved_rules(state, "ipv4")
    assert not state.damaged_files()


def test_a_table_without_its_command_is_not_added_to_the_main_table(save):
    state = save({"ip-route": "ip route", "ip-rule": None, "routes": "ip route show table 6"})
    assert "blackhole" not in {route.type for route in state.read(NETWORK).routes["ipv4"]}


def test_one_set_is_not_taken_for_all(save):
    assert not save({"ipset": "ipset list a"}, "$ {}\n").has_file("ipset-save")


def test_the_output_of_a_second_command_is_not_read_as_routes(save):
    assert values_of(save({})) == values_of(save({"ip-route": "ip route show table all\nip neigh"}, "$ {}\n"))


def test_a_name_that_contradicts_the_content_gets_a_warning(save):
    expected, state = values_of(save({})), save({"ip-neigh": None, "routes": "ip neigh"})
    assert values_of(state) == expected
    [warning] = state.warnings
    assert warning.startswith("node-routes.txt is named after another command, but has the output of ip neigh")
