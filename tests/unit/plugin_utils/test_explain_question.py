# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How ``explain`` looks up source, port and frontend."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question, look_up
from support.builders import Object, endpoint, endpoint_slice, kubernetes_node, service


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
    ({"name": "../web"}, "service: '../web' is not NAMESPACE/NAME"),
    ({"name": "shop/web"}, "service: the cluster has no Service shop/web"),
    ({"name": "default/web:81"}, "has no port '81'. It has: http 80/tcp, dns 53/udp"),
    ({"name": "default/headless"}, "Service default/headless: spec.clusterIP: 'None'"),
    ({"frontend": "external_ip"}, "frontend: default/web:http has no frontend 'external_ip'"),
    ({"frontend": "fd00::10"}, "source: pod shop/cart has no ipv6 address"),
    ({"via": "n3"}, "via: the cluster has no Node 'n3'"),
    ({"via": "n2"}, "via: pod shop/cart does not use n2"),
])
def test_bad_input_is_named(options: dict[str, str], message: str) -> None:
    with pytest.raises(ValueError, match=re.escape(message)):
        _ask(**options)
