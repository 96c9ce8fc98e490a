# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The destination of ``explain`` is a name, which the source resolves."""

from __future__ import annotations

import os
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.nodes import proxy_params
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.resolving import NameLookup
from support.drivers.controller import Controller
from support.drivers.explain import read_state
from support.drivers.probes import run_request
from support.harness.waiting import wait_until
from support.networks.pod_programs import add_pod, run_program
from support.networks.pod_programs import ask as ask_about_address

pytestmark = pytest.mark.slow
#: The domain lan.example has a wildcard.
SERVER = r"""
import re, socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("", 53))
names = {b"web2.default.svc.cluster.local": "10.96.0.2", b"api.example.com": "10.244.2.10"}
while True:
    query, client = server.recvfrom(512)
    end = query.index(0, 12)
    name = re.sub(b"[\1-\37]", b".", query[13:end])
    address = "10.244.2.99" if name.endswith(b".lan.example") else names.get(name)
    answer = b"\xc0\14\0\1\0\1\0\0\0\5\0\4" + socket.inet_aton(address) if address and query[end + 2] == 1 else b""
    server.sendto(query[:2] + bytes([0x85, 0x80 if address else 0x83, 0, 1, 0, bool(answer), 0, 0, 0, 0])
                  + query[12:end + 5] + answer, client)
"""
FORWARDER = """
import socket
server, upstream = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
server.bind(("", 53))
while True:
    query, client = server.recvfrom(512)
    upstream.sendto(query, ("10.244.2.10", 53))
    server.sendto(upstream.recv(512), client)
"""
RESOLV = "nameserver 10.244.2.10\noptions ndots:5\nsearch default.svc.cluster.local svc.cluster.local"


@pytest.fixture
def cluster(start_cluster):
    created = start_cluster(count=2)
    created.start("server2", sys.executable, "-Sc", SERVER)
    wait_until(lambda: ":53 " in created.hosts["server2"].exec("ss", "-lun"), "the DNS listens")
    created.etc = run_program(created, "client1", add_pod(created, "cart", "10.244.1.20"), resolv=RESOLV,
                              hosts="10.244.1.10 alias  # by hostAliases\n")
    return created


def ask(cluster, destination):
    names = parse_names("default/cart", destination)
    lookup = NameLookup(names, look_up(names, cluster.items), cluster.items)
    follower = lookup.follower(run_request(cluster.nodes["node1"], lookup.request._replace(duration=0)),
                               lambda resolved: look_up(resolved, cluster.items))
    while follower.waiting:
        node = follower.waiting[0]
        follower.enter(node, read_state(cluster.nodes[node], follower.question), proxy_params({}))
    answer = answer_of(follower)
    return answer.word, "\n".join(format_answer(answer, 1000))


def test_a_name_gets_the_address_that_the_c_library_gets(cluster):
    for more, destination, word, part in [
            ("", "web2:80", "yes", "web2, which is default/web2:http"), ("", "WEB2.default:80", "yes", "10.96.0.2"),
            ("", "alias:8080", "yes", "by /etc/hosts"), ("", "api.example.com:8080", "yes", "10.244.2.10"),
            ("", "nowhere:80", "no", "NXDOMAIN"),
            (" lan.example", "api.example.com:8080", "no", "its search domain lan.example answers for any name"),
            (" lan.example", "api.example.com.:8080", "yes", "as api.example.com to"),
            (" lan.example\noptions ndots:2", "api.example.com:8080", "yes", "as api.example.com to")]:
        (cluster.etc / "resolv.conf").write_text(f"{RESOLV}{more}\n")
        real = cluster.hosts["client1"].exec("sh", "-ec", f"mount --bind {cluster.etc} /etc; getent ahostsv4 "
                                             f"{destination.partition(':')[0].lower()} || echo none").split()[0]
        answer, text = ask(cluster, destination)
        assert (answer, part in text, f" to {real}" in text) == (word, True, real != "none"), text


def test_a_query_without_a_reply_is_followed(cluster):
    cluster.run("node2", "iptables -I FORWARD -p udp --dport 53 -j DROP")
    word, text = ask(cluster, "web2:80")
    assert word == "no" and all(part in text for part in ("to resolve web2", "--dport 53 -j DROP", "dns-silent")), text


def add_failing_server(cluster, every):
    """Let the pod ask a server that answers one of ``every`` queries with SERVFAIL."""
    program = "numbers = iter(range(1, 100_000))" + SERVER.replace(
        "0x80 if address", f"0x82 if query[end + 2] != 28 and next(numbers) % {every} == 0 else 0x80 if address")
    cluster.start("server1", sys.executable, "-Sc", program)
    wait_until(lambda: ":53 " in cluster.hosts["server1"].exec("ss", "-lun"), "the DNS listens")
    (cluster.etc / "resolv.conf").write_text("nameserver 10.244.1.10\n")


@pytest.mark.parametrize(("every", "word"), [(7, "partly"), (1, "no")])
def test_lookups_that_get_servfail_are_no_yes(cluster, every, word):
    add_failing_server(cluster, every)
    answer, text = ask(cluster, "api.example.com:8080")
    assert answer == word and "of 20 lookups of api.example.com at 10.244.1.10 fail: SERVFAIL" in text, text
    assert "upstream server" in text and "wrong-name" not in text, text


def test_queries_that_get_servfail_at_times_do_not_agree(cluster):
    add_failing_server(cluster, 7)
    word, text = ask_about_address(cluster, "10.244.1.10:53/udp", "default/cart")
    assert (word, "SERVFAIL" in text, "That agrees" in text) == ("partly", True, False), text


def test_what_a_dns_forwards_is_no_part_of_the_path(cluster):
    cluster.start("server1", sys.executable, "-Sc", FORWARDER)
    wait_until(lambda: ":53 " in cluster.hosts["server1"].exec("ss", "-lun"), "the DNS listens")
    word, text = ask_about_address(cluster, "10.244.1.10:53/udp", "default/cart")
    assert (word, "10.244.1.10:53 > 10.244.1.20" in text, "10.244.2.10" in text) == ("yes", True, False), text


def test_a_pipe_in_the_container_does_not_block(cluster):
    (cluster.etc / "hosts").unlink()
    os.mkfifo(cluster.etc / "hosts")
    assert ask(cluster, "web2:80")[0] == "yes"


def test_explain_resolves_a_name_only_for_a_source_in_the_cluster(cluster):
    controller = Controller(cluster.folder, cluster.nodes, nodenet_cluster_file=str(cluster.write_items()),
                            source="default/cart", destination="web2:80")
    run = controller.run("explain", nodenet_connect=True).ok()
    assert "as web2.default.svc.cluster.local to 10.96.0.2" in run.flat and "Real connection: connected" in run.flat
    controller.run("explain", source="192.0.2.254").failed("only for a source in the")
