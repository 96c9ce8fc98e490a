# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs each recipe and the runbook as written, over SSH, and checks the outcome with packets.

The lab has no Felix and none of Calico's kinds, so the variants with an IPPool or a FelixConfiguration do not run.
"""

from __future__ import annotations

import re

import pytest
from lab import readme
from lab.network import OUTSIDE, node_address
from lab.objects import SERVER_PORT
from lab.pages import follow_blocks, section_of
from lab.readme_site import EXPORT, FOLLOW, REVIEW, UNDO, WRITE
from support.harness.manual_page import blocks_of
from support.harness.waiting import wait_until
from support.packets.traffic import Reply, run_server

_FILES = "/var/lib/nodenet /run/nodenet-code /etc/sysctl.d/*nodenet* /etc/modules-load.d/nodenet*"


def recipe(heading):
    return blocks_of(section_of("guide/recipes.md", heading))


def files_on(site, name):
    return site.nodes[name].run("bash", "-c", f"ls -d {_FILES}; find /etc/systemd/system -name 'nodenet*'").stdout


@pytest.fixture
def calico_site(site):
    follow_blocks(site, recipe("Add Calico's rules"))
    site.set_up()
    return site


def test_review_and_write_are_the_commands_of_the_first_write():
    [commands] = recipe("")
    assert commands.text.splitlines() == [REVIEW, WRITE]


def test_the_inventory_without_kube_proxy_writes_and_undoes(site):
    site.review_and_write()
    site.assert_services_work()
    assert "2 nodes: 2 rolled back" in site.type(UNDO).ok().stdout
    assert not site.rules("node1") and not site.rules("node2")


def test_the_runbook(site):
    site.set_up()
    site.set_endpoints("web1", "10.244.2.10")
    _reviewed, written = follow_blocks(site, blocks_of(section_of("runbook.md", "Review")
                                                       + section_of("runbook.md", "Write")))
    assert "2 nodes: 2 changed" in written.stdout and "2 nodes: 2 ok" in written.stdout
    assert site.reply("pod1", "10.96.0.81", 80).server == "server2"
    follow_blocks(site, blocks_of(section_of("runbook.md", "Roll back or remove")))
    assert site.reply("pod2", "10.96.0.81", 80).server == "server1"


def test_write_beside_felix(site):
    site.start_smtp(1, is_shown=True)
    for name in ("node1", "node2"):
        site.on_console(name, "cp /bin/sleep /var/calico-node; systemd-run -pType=exec /var/calico-node inf")
    site.cleanup.callback(site.type, "ansible-playbook -i inventory.yml metal.nodenet.remove")
    follow_blocks(site, recipe("Write beside Felix"))
    site.review_and_write()
    with run_server(site.network["server1"], "smtp", 25):
        assert site.reply("client", "192.0.2.25", 25) == Reply("smtp", OUTSIDE)
    assert not site.rules("node1") and not site.rules("node2")


def test_move_a_floating_ip(calico_site):
    site = calico_site
    [route] = re.findall(r"(?m)^ip route .*", section_of("guide/recipes.md", "Move a floating IP"))
    follow_blocks(site, recipe("Move a floating IP"))
    site.start_smtp(1, is_shown=True)
    site.review_and_write()
    for number in (1, 2):
        site.start_smtp(number, is_shown=True)
        site.change("client", route.replace(node_address(1), node_address(number)), "ip route delete 198.51.100.10")
        assert site.reply("client", "198.51.100.10") == Reply(f"server{number}", OUTSIDE)
        wait_until(lambda other=f"node{3 - number}": "198.51.100.10" not in site.rules(other), "the old rule is gone")


def test_give_a_pod_its_own_address(calico_site):
    site = calico_site
    site.start_smtp(1, is_shown=True)
    site.change("server1", "ip route replace default via 10.244.1.1 src 10.244.1.30",
                "ip route replace default via 10.244.1.1")
    # A new disk does not end an announcement.
    site.cleanup.callback(site.type, "ansible-playbook -i inventory.yml metal.nodenet.remove")
    follow_blocks(site, recipe("Give a pod its own address"))
    site.review_and_write()
    with run_server(site.network["server1"], "smtp", 25):
        assert site.reply("client", "192.0.2.26", 25) == Reply("smtp", OUTSIDE)
    assert site.probe("client", "192.0.2.26", SERVER_PORT) is site.probe("client", "192.0.2.26", 22) is None
    assert site.reply("server1", OUTSIDE) == Reply("outside", "192.0.2.26")
    assert site.reply("pod1", OUTSIDE) == Reply("outside", node_address(1))


def test_add_a_pool_and_undo_that(calico_site):
    site = calico_site
    site.add("pod1", "address 10.245.1.20/32 dev eth0")
    site.change("pod1", "ip route replace default via 10.244.1.1 src 10.245.1.20",
                "ip route replace default via 10.244.1.1")
    site.add("node1", "route 10.245.1.0/24 dev cni0")
    site.add("node2", f"route 10.245.1.0/24 via {node_address(1)}")
    assert site.probe("pod1", OUTSIDE, SERVER_PORT) is None
    follow_blocks(site, recipe("Add a pool"))
    site.review_and_write()
    assert site.reply("pod1", OUTSIDE) == Reply("outside", node_address(1))
    assert site.reply("pod1", "10.244.2.10") == site.reply("pod1", "10.96.0.82", 80) == Reply("server2", "10.245.1.20")

    refused, _written = follow_blocks(site, recipe("Undo a change"))
    refused.failed("LOSS - pool 10.245.0.0/16")
    assert site.probe("pod1", OUTSIDE, SERVER_PORT) is None
    assert site.reply("pod2", OUTSIDE) == Reply("outside", node_address(2))


def test_give_a_group_its_own_nat_address(site):
    group, add_addresses = recipe("Give a group its own NAT address")
    site.add_third_node()
    site.add_calico()
    site.set_up()
    follow_blocks(site, [group])
    site.type(REVIEW).failed("LOSS", "192.0.2.21")
    for number in (1, 2):
        site.cleanup.callback(site.network[f"node{number}"].status, "ip", "address", "delete",
                              f"192.0.2.2{number}/24", "dev", "eth0")
    follow_blocks(site, [add_addresses])
    site.review_and_write()
    assert [site.reply(f"pod{number}", OUTSIDE).client for number in (1, 2, 3)] == [
        "192.0.2.21", "192.0.2.22", node_address(3)]


def test_block_a_range(calico_site):
    site = calico_site
    site.add("client", "address 10.96.9.9/32 dev lo")
    site.add("node1", f"route 10.96.0.0/12 via {OUTSIDE}")
    assert site.reply("pod1", "10.96.9.9").server == "outside"
    # A range that connections use would be a loss.
    site.network["node1"].exec("conntrack", "--flush")
    follow_blocks(site, recipe("Block a range"))
    site.review_and_write()
    assert site.probe("pod1", "10.96.9.9", SERVER_PORT) is None
    site.assert_services_work()


def test_give_a_namespace_its_own_source_address_and_exempt_a_network(site):
    partner, office = "198.51.100.200", "198.51.100.70"
    site.add_calico()
    site.set_up()
    for address in (partner, office):
        site.add("client", f"address {address}/32 dev eth0")
    for number in (1, 2):
        site.add(f"node{number}", f"route 198.51.100.0/24 via {OUTSIDE}")
        site.add("client", f"route 10.244.{number}.0/24 via {node_address(number)}")
    site.cleanup.callback(site.type, "ansible-playbook -i inventory.yml metal.nodenet.remove")
    site.show_pod("shop/cart", "pod1", "10.244.1.20")
    follow_blocks(site, [*recipe("Give a namespace its own source address"),
                         *recipe("Exempt a network from masquerading")])
    site.review_and_write()
    assert [site.reply("pod1", server).client for server in (partner, office, OUTSIDE)] == [
        "192.0.2.21", "10.244.1.20", node_address(1)]
    assert [site.reply("pod2", server).client for server in (partner, office)] == [node_address(2), "10.244.2.20"]


def test_open_a_node_port_only_to_the_office(site):
    office = "198.51.100.70"
    site.set_up()
    site.cleanup.callback(site.type, "ansible-playbook -i inventory.yml metal.nodenet.remove -e 'nodenet_accept=*'")
    follow_blocks(site, recipe("Open a node port only to the office"))
    site.review_and_write()
    assert site.probe("client", node_address(1), 30081) is None
    site.add("client", f"address {office}/32 dev eth0")
    site.add("client", f"route {node_address(1)} dev eth0 src {office}")
    site.add("node1", f"route {office} via {OUTSIDE}")
    assert site.reply("client", node_address(1), 30081).server == "server1"
    assert site.probe("client", node_address(1), 30082) is None
    assert site.reply("pod2", node_address(1), 30082).server == "server2"


def test_add_a_node_to_followed_ones(site):
    add, install_follower = recipe("Add a node")
    site.set_up()
    site.type(FOLLOW).ok()
    site.join(3)
    follow_blocks(site, [add])
    reviewed, _written = site.review_and_write()
    assert "+ node node3: first rules" in reviewed.flat
    site.assert_services_work(1, 2, 3)
    follow_blocks(site, [install_follower])
    site.assert_follows(1, 2, 3, server=3)


def test_retire_a_node(site):
    site.set_endpoints("web1", "10.244.3.10")
    site.add_third_node()
    site.set_up()
    site.set_endpoints("web1", "10.244.1.10")
    site.type(EXPORT).ok()
    site.review_and_write()
    listing, removal = recipe("Retire a node")
    assert "LOSS" in follow_blocks(site, [listing])[0].stdout
    site.assert_services_work(3)
    site.network["node3"].exec("conntrack", "--delete", "--dst", "10.96.0.82")
    follow_blocks(site, [removal])
    assert not site.rules("node3") and not files_on(site, "node3")
    assert "2 nodes: 2 ok" in site.type(f"{EXPORT}; {UNDO.replace('rollback', 'verify')}").ok().stdout
    assert site.reply("pod2", "10.96.0.81", 80).server == "server1"


def test_retire_a_service(site):
    site.set_up()
    assert site.reply("pod2", "10.96.0.89", 80).server == "server1"
    refused, _written = follow_blocks(site, recipe("Retire a Service"))
    refused.failed("LOSS - Service default/old")
    assert not site.probe("pod2", "10.96.0.89", 80)
    site.assert_services_work()


def test_block_a_client_in_an_emergency(site):
    [block] = recipe("Block a client in an emergency")
    site.set_up()
    site.add("client", "address 198.51.100.200/32 dev eth0")
    site.add("client", f"route {node_address(1)} dev eth0 src 198.51.100.200")
    site.add("node1", f"route 198.51.100.200 via {OUTSIDE}")
    assert site.reply("client", node_address(1), 30081).server == "server1"
    with (site.network["node1"].listen(node_address(1), 9000) as server,
          site.network["client"].connect(node_address(1), 9000) as client, server.accept()[0] as peer):
        follow_blocks(site, [block])
        client.sendall(b"x")
        peer.settimeout(1)
        with pytest.raises(TimeoutError):
            peer.recv(1)
    assert "2 nodes: 2 unchanged" in site.review_and_write()[1].stdout
    assert site.probe("client", node_address(1), 30081) is None
    site.type(block.text.replace("DROP", "DROP state=absent")).ok()
    assert site.reply("client", node_address(1), 30081).server == "server1"


def test_get_back_a_node_that_is_locked_out(site):
    [commands] = recipe("Get back a node that is locked out")
    log_in = f"ssh -o ControlPath=none -o ConnectTimeout=10 {readme.USER}@{node_address(1)} true"
    site.add_calico()
    site.set("host_vars/node1/test.yml", calico_nat_floating_ip_mappings=[
        {"external": node_address(1), "internal": "10.244.1.10"}])
    unprotected = "-e 'nodenet_accept=*' -e node_probe_expectations=false -e nodenet_commit_confirm=false"
    site.type(REVIEW.replace("--check", unprotected))
    site.boot(1)
    site.type(log_in).failed("Connection refused")

    site.on_console("node1", commands.text)
    site.set("host_vars/node1/test.yml", calico_nat_floating_ip_mappings=[])
    site.accept(site.type(REVIEW).failed("LOSS - floating IP"))
    site.on_console("node1", commands.text.replace("-I", "-D"))
    site.type(log_in).ok()
    site.assert_services_work()


def test_remove_all_rules(calico_site):
    site = calico_site
    site.type(FOLLOW).ok()
    follow_blocks(site, recipe("Remove all rules"))
    for name in ("node1", "node2"):
        assert not site.rules(name) and not files_on(site, name)
        assert not site.on_console(name, "ipset list -name; systemctl list-units --no-legend 'nodenet*'")
    assert not site.probe("pod1", "10.96.0.82", 80)


def test_remove_the_files_of_a_review_beside_kube_proxy(site):
    for name in ("node1", "node2"):
        site.proxies[name].start()
    site.type(REVIEW).ok()
    rules = site.rules("node1")
    assert files_on(site, "node1")
    follow_blocks(site, recipe("Remove all rules"))
    assert not files_on(site, "node1") and site.rules("node1") == rules
    site.assert_follows(1, 2, server=2)
