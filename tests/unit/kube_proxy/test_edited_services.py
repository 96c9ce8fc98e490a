# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which differences between old rules and present Services no option can explain."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.edited_services import (
    are_edits_of_services,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.outline import Change
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from support.samples.builders import service

WEB, DNS, EXTERNAL = "10.96.0.20", "10.96.0.10", "198.51.100.1"
CLUSTER = read_cluster([service("web", clusterIP=WEB, externalIPs=[EXTERNAL]), service("dns", clusterIP=DNS)],
                       PROXY_VERSIONS["1.36"])


def frontend(sign, name, address, port=80):
    return Change("ipv4 nftables", f"default/{name}:http", sign, f"frontend {address} port {port}/tcp")


def line(subject, text):
    return Change("ipv4 nftables", subject, "-", text)


DELETED = frontend("-", "old", "10.96.0.30")
OTHER_PORT = [frontend("-", "web", WEB, 81), frontend("+", "web", WEB)]


@pytest.mark.parametrize(("changes", "expected"), [
    pytest.param([DELETED, line("cluster-ips", "set cluster-ips: 10.96.0.30")], True, id="deleted"),
    pytest.param([frontend("+", "web", WEB), frontend("+", "web", EXTERNAL)], True, id="created"),
    pytest.param([*OTHER_PORT, frontend("-", "web", EXTERNAL, 81), frontend("+", "web", EXTERNAL)], True, id="port"),
    pytest.param([frontend("-", "web", EXTERNAL)], False, id="narrower limit"),
    pytest.param([frontend("+", "web", EXTERNAL)], False, id="wider limit"),
    pytest.param([*OTHER_PORT, frontend("+", "web", EXTERNAL)], False, id="port and wider limit"),
    pytest.param([DELETED, line("default/dns:http", "chain service-dns: jump mark")], False, id="another Service"),
    pytest.param([DELETED, line("nodeport-ips", "set nodeport-ips: 192.0.2.1")], False, id="a general set"),
    pytest.param([DELETED, line("cluster-ips", f"set cluster-ips: {DNS}")], False, id="another cluster IP"),
    pytest.param([frontend("+", "web", WEB), frontend("+", "dns", DNS)], False, id="no Service is left to compare")])
def test_only_changed_frontends_that_no_option_explains_are_edits(changes, expected):
    assert are_edits_of_services(changes, CLUSTER) == expected
