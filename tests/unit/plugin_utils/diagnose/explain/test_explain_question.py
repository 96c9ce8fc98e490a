# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How ``explain`` looks up source, port and frontend."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import Question, look_up
from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, service


def _pod(name: str, address: str, phase: str = "Running", **spec: bool) -> Object:
    return {"kind": "Pod", "metadata": {"namespace": "shop", "name": name}, "spec": {"nodeName": "n1", **spec},
            "status": {"phase": phase, "podIP": address}}


ITEMS = [
    *({**kubernetes_node(f"n{n}", addresses=[{"type": "InternalIP", "address": f"192.0.2.{n}"}]),
       "spec": {"podCIDR": f"10.244.{n}.0/24"}} for n in (1, 2)),
    service(ports=[{"name": "http", "port": 80, "nodePort": 30080}, {"name": "dns", "port": 53, "protocol": "UDP"}],
            lb=["203.0.113.5"], clusterIPs=["10.96.0.10", "fd00::10"], ipFamilies=["IPv4", "IPv6"]),
    service("headless", clusterIP="None"),
    endpoint_slice({**endpoint("10.244.2.5", node="n2"), "targetRef": {"kind": "Pod", "name": "web-1"}}),
    _pod("done", "10.244.2.9", "Succeeded"), _pod("cart", "10.244.2.9"), _pod("six", "fd01::9"),
    _pod("agent", "192.0.2.1", hostNetwork=True), _pod("new", "", "Pending"),
    service("meshed", clusterIP="10.96.0.11", labels={"service.kubernetes.io/service-proxy-name": "other"}),
    service("alias", type="ExternalName", externalName="db.example.com"), service("db", clusterIP="None"),
    endpoint_slice(endpoint("10.244.1.6", node="n1"), endpoint("10.244.2.6", node="n2"),
                   endpoint("10.244.2.7", node="n2", ready=False), name="db-a", service_name="db"),
    {"kind": "Pod", "metadata": {"name": "web", "annotations": {FLOATING_IPS_ANNOTATION: '["203.0.113.7"]'}},
     "status": {"podIP": "10.244.1.7"}, "spec": {"nodeName": "n1", "containers": [{"ports": [
         {"name": "http", "containerPort": 8080, "hostPort": 8000}, {"containerPort": 5353, "protocol": "UDP"}]}]}},
]


def _ask(source: str = "shop/cart", name: str = "default/web", frontend: str = "", via: str = "") -> Question:
    return look_up(parse_names(source, name), ITEMS, frontend, via)


@pytest.mark.parametrize(("source", "expected"), [
    ("shop/cart", ("pod shop/cart", "n1", "10.244.2.9")),
    # The Pod decides, not the pod CIDR, which Calico ignores.
    ("10.244.2.9", ("pod shop/cart", "n1", "10.244.2.9")),
    ("default/web-1", ("pod default/web-1", "n2", "10.244.2.5")),
    ("shop/agent", ("pod shop/agent", "n1", "")),
    ("n2", ("node n2", "n2", "")),
    ("192.0.2.1", ("node n1", "n1", "192.0.2.1")),
    ("10.244.2.77", ("10.244.2.77", "n2", "10.244.2.77")),
    ("198.51.100.7", ("198.51.100.7", "", "198.51.100.7")),
])
def test_sources(source: str, expected: tuple[str, str, str]) -> None:
    question = _ask(source)
    assert (question.source.title, question.source.node, question.address) == expected


@pytest.mark.parametrize(("options", "title"), [
    ({}, "cluster IP 10.96.0.10:80/tcp"),
    ({"name": "default/web:dns"}, "cluster IP 10.96.0.10:53/udp"),
    ({"name": "default/web:53/udp"}, "cluster IP 10.96.0.10:53/udp"),
    ({"source": "shop/six"}, "cluster IP [fd00::10]:80/tcp"),
    ({"frontend": "node_port"}, "node port 192.0.2.1:30080/tcp"),
    ({"source": "n2", "name": "127.0.0.1:30080"}, "node port 127.0.0.1:30080/tcp"),
    ({"source": "shop/agent", "name": "localhost:30080"}, "node port 127.0.0.1:30080/tcp"),
    ({"source": "n2", "name": "[::1]:30080"}, "node port [::1]:30080/tcp"),
    ({"frontend": "192.0.2.2"}, "node port 192.0.2.2:30080/tcp"),
    ({"source": "198.51.100.7"}, "load balancer IP 203.0.113.5:80/tcp"),
    ({"source": "198.51.100.7", "frontend": "node_port"}, "node port 192.0.2.2:30080/tcp"),
])
def test_frontends(options: dict[str, str], title: str) -> None:
    assert _ask(**options).frontend.title == title


@pytest.mark.parametrize(("options", "message"), [
    ({"source": ""}, "source: '' is not a pod"),
    ({"source": "10.0.0.0/8"}, "source: '10.0.0.0/8' is not a pod"),
    ({"source": "127.0.0.1"}, "source: 127.0.0.1 does not identify a host"),
    ({"source": "cart"}, "source: the cluster has no Node 'cart'"),
    ({"source": "shop/gone"}, "source: no Pod and no endpoint has the name 'shop/gone'"),
    ({"source": "shop/new"}, "Pod shop/new: status.phase: 'Pending'"),
    ({"source": "shop/done"}, "Pod shop/done: status.phase: 'Succeeded'"),
    ({"name": "../web"}, "destination: '../web' is not NAMESPACE/NAME"),
    ({"name": "shop/web"}, "destination: the cluster has no Service shop/web"),
    ({"name": "default/web:81"}, "has no port '81'. It has: http 80/tcp, dns 53/udp"),
    ({"name": "default/headless:x"}, "default/headless has no port 'x'"),
    ({"frontend": "external_ip"}, "frontend: default/web:http has no frontend 'external_ip'"),
    ({"frontend": "fd00::10"}, "source: pod shop/cart has no ipv6 address"),
    ({"via": "n3"}, "via: the cluster has no Node 'n3'"),
    ({"via": "n2"}, "via: pod shop/cart does not use n2"),
])
def test_bad_input_is_named(options: dict[str, str], message: str) -> None:
    with pytest.raises(ValueError, match=re.escape(message)):
        _ask(**options)


@pytest.mark.parametrize(("source", "destination", "title", "endpoints"), [
    ("shop/cart", "service/default/web:dns", "default/web:dns at its cluster IP 10.96.0.10:53/udp", []),
    ("shop/cart", "10.96.0.10:53/UDP", "default/web:dns at its cluster IP 10.96.0.10:53/udp", []),
    ("shop/six", "[fd00:0::10]:53/udp", "default/web:dns at its cluster IP [fd00::10]:53/udp", []),
    ("shop/cart", "192.0.2.2:30080", "default/web:http at its node port 192.0.2.2:30080/tcp", ["10.244.2.5:8080"]),
    ("198.51.100.7", "203.0.113.5:80", "default/web:http at its load balancer IP 203.0.113.5:80/tcp",
     ["10.244.2.5:8080"]),
    ("shop/cart", "default/db", "the endpoints of the headless Service default/db:http",
     ["10.244.1.6:80", "10.244.2.6:80"]),
    ("shop/cart", "default/db:9/udp", "the endpoints of the headless Service default/db",
     ["10.244.1.6:9", "10.244.2.6:9"]),
    ("shop/cart", "pod/default/web:http", "pod default/web at 10.244.1.7:8080/tcp", ["10.244.1.7:8080"]),
    ("shop/cart", "pod/default/web:5353", "pod default/web at 10.244.1.7:5353/udp", ["10.244.1.7:5353"]),
    ("shop/cart", "default/web-1:81/udp", "pod default/web-1 at 10.244.2.5:81/udp", ["10.244.2.5:81"]),
    ("shop/cart", "shop/agent:9100", "pod shop/agent at 192.0.2.1:9100/tcp", ["192.0.2.1:9100"]),
    ("n2", "10.244.2.9:80", "pod shop/cart at 10.244.2.9:80/tcp", ["10.244.2.9:80"]),
    ("n2", "10.244.1.99:80", "a pod at 10.244.1.99:80/tcp", ["10.244.1.99:80"]),
    ("n2", "192.0.2.1:8000", "pod default/web at its host port 192.0.2.1:8000/tcp", ["10.244.1.7:8080"]),
    ("n2", "203.0.113.7:25", "pod default/web at its floating IP 203.0.113.7:25/tcp", ["10.244.1.7:25"]),
    ("n1", "192.0.2.2:8000", "node n2 at 192.0.2.2:8000/tcp", ["192.0.2.2:8000"]),
    ("n1", "10.96.0.10:81", "the unused service address 10.96.0.10:81/tcp", ["10.96.0.10:81"]),
    ("n1", "198.51.100.7:443", "a host outside the cluster at 198.51.100.7:443/tcp", ["198.51.100.7:443"]),
])
def test_destinations(source, destination, title, endpoints):
    question = _ask(source, destination)
    assert (question.destination.title, sorted(question.endpoints)) == (title, endpoints)


@pytest.mark.parametrize(("options", "message"), [
    ({"name": ""}, "destination: '' is not NAMESPACE/NAME"),
    ({"name": "10.96.0.10"}, "destination: '10.96.0.10' is not NAMESPACE/NAME"),
    ({"name": "fd00::10:80"}, "or [IPV6-ADDRESS]:PORT"),
    ({"name": "10.96.0.10:65536"}, "destination: the port '65536' is not a number from 1 to 65535"),
    ({"name": "10.96.0.10:53/icmp"}, "destination: the port '53/icmp' is not"),
    ({"name": "0.0.0.0:80"}, "destination: 0.0.0.0 does not identify a host"),
    ({"name": "127.0.0.1:30080"}, "destination: a connection to 127.0.0.1 stays inside pod shop/cart"),
    ({"source": "n2", "name": "localhost:80"}, "destination: no Service has the ipv4 node port 80"),
    ({"name": "10.96.0.11:80"}, "10.96.0.11 is the cluster IP of default/meshed, which gets no rules from kube-proxy"),
    ({"name": "default/meshed"}, "Service default/meshed: spec.clusterIP: '10.96.0.11' gets no rules"),
    ({"name": "default/alias"}, "type ExternalName. It is only an alias in DNS for 'db.example.com'"),
    ({"name": "service/shop/cart:80"}, "the cluster has no Service shop/cart"),
    ({"name": "pod/default/db:80"}, "the cluster has no Pod default/db"),
    ({"name": "pod/default/web"}, "needs a port. Write default/web:PORT with a number, or with one of: http 8080/tcp"),
    ({"name": "default/web-1:http"}, "pod default/web-1 has no port 'http'"),
    ({"name": "shop/new:80"}, "(the destination must be a running pod"),
    ({"name": "shop/cart:80"}, "10.244.2.9 is the address of the source"),
    ({"name": "shop/six:80"}, "source: pod shop/cart has no ipv6 address"),
    ({"name": "192.0.2.2:22", "frontend": "node_port"}, "frontend: 'node_port' selects an address of a Service"),
    ({"name": "192.0.2.2:22", "via": "n2"}, "via: pod shop/cart does not use n2"),
    ({"name": "192.0.2.2:30080", "via": "n1"}, "via: n1 does not have the address 192.0.2.2"),
    ({"name": "198.51.100.8:80", "source": "198.51.100.7"}, "neither 198.51.100.8 nor the source"),
])
def test_a_bad_destination_is_named(options, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        _ask(**options)
