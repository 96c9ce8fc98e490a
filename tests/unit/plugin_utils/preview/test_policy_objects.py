# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What NetworkPolicy objects say about a request, by the rules of the Kubernetes API."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import (
    ContainerPort,
    Pod,
    Policy,
    Workloads,
)
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.engine import Denial
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.policies.objects import (
    PolicyEnd,
    PolicyFlow,
    allowing_policies,
)

TITLE = "NetworkPolicy shop/db"
CART = PolicyEnd("10.244.1.20", Pod("web", "cart", labels={"app": "cart"}))
DB = PolicyEnd("10.244.2.10", Pod("shop", "db", labels={"app": "db"}, ports=[ContainerPort("sql", 5432, "tcp")]))
CARTS, TEAM = {"matchLabels": {"app": "cart"}}, {"matchLabels": {"team": "a"}}


def allowing(rule, denial=None, source=CART, namespaces=None):
    policy = Policy("NetworkPolicy", "shop", "db", {}, {"podSelector": {}, "ingress": [rule]})
    return allowing_policies(Workloads(policies=[policy], namespaces=namespaces or {}),
                             denial or Denial((TITLE,), direction="ingress"), PolicyFlow(source, DB, "tcp", 5432))


@pytest.mark.parametrize(("rule", "expected"), [
    ({}, [TITLE]),
    ({"from": [{"podSelector": CARTS}]}, []),
    ({"from": [{"podSelector": CARTS, "namespaceSelector": {}}]}, [TITLE]),
    ({"from": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "web"}}}]}, [TITLE]),
    ({"from": [{"namespaceSelector": TEAM}]}, None),
    ({"from": [{"namespaceSelector": {}, "podSelector": {"matchExpressions": [
        {"key": "app", "operator": "NotIn", "values": ["cart"]}]}}]}, []),
    ({"from": [{"ipBlock": {"cidr": "10.244.0.0/16"}}]}, [TITLE]),
    ({"from": [{"ipBlock": {"cidr": "10.244.0.0/16", "except": ["10.244.1.0/24"]}}]}, []),
    ({"from": [{"ipBlock": {"cidr": "::/0"}}]}, []),
    ({"from": [{"ipBlock": {"cidr": "wrong"}}]}, None),
    ({"ports": [{"port": "sql"}]}, [TITLE]),
    ({"ports": [{"port": 5000, "endPort": 6000}]}, [TITLE]),
    ({"ports": [{"port": 5432, "protocol": "UDP"}, {"port": 80}]}, [])])
def test_peers_and_ports(rule, expected):
    assert allowing(rule) == expected


def test_what_was_not_read_is_unknown():
    by_team = {"from": [{"namespaceSelector": TEAM}]}
    assert allowing(by_team, namespaces={"web": {"team": "a"}}) == [TITLE]
    assert allowing(by_team, namespaces={"web": {}}) == []
    assert allowing(by_team, source=PolicyEnd("10.244.1.20", None)) is None
    assert allowing(by_team, source=PolicyEnd("192.0.2.11", None, is_host=True)) == []


def test_other_kinds_of_policies_are_not_judged():
    assert allowing({}, Denial(("GlobalNetworkPolicy closed",), is_explicit=True, direction="ingress")) is None
    assert allowing({}, Denial(("GlobalNetworkPolicy closed",), direction="ingress", traits=("tier a",))) is None
    assert allowing({"ports": [{"port": 80}]}, Denial((TITLE, "GlobalNetworkPolicy b"), direction="ingress")) is None
