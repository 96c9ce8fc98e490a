# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which clusters get IPv6 forwarding by default."""

from __future__ import annotations

import pytest
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet_options import BEFORE_RULES
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.ipv6 import note_ipv6, objects_have_ipv6
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options, Variables


@pytest.mark.parametrize(("item", "expected"), [
    ({"kind": "Service", "spec": {"clusterIP": "10.96.0.1", "clusterIPs": ["10.96.0.1", "fd00::1"]}}, True),
    ({"kind": "Service", "spec": {"clusterIP": "fd00::1"}}, True),
    ({"kind": "Service", "spec": {"clusterIP": "None", "ipFamilies": ["IPv4", "IPv6"]}}, False),
    ({"kind": "IPPool", "spec": {"cidr": "fd00::/48"}}, True),
    ({"kind": "Node", "spec": {"podCIDRs": ["10.244.1.0/24", "fd00::/64"]}}, True),
    ({"kind": "Node", "status": {"addresses": [{"address": "2001:db8::1"}]}}, False),
    ({"addressType": "IPv6", "endpoints": [{"addresses": ["fd00::5"], "nodeName": "node1"}]}, True),
    ({"addressType": "IPv6", "endpoints": [{"addresses": ["2001:db8::5"]}]}, False)])
def test_which_objects_show_ipv6(item, expected):
    assert objects_have_ipv6([item]) == expected


@pytest.mark.parametrize(("families", "options", "in_clusters", "expected"), [
    ([], {}, [], None), ([], {}, [None], None), ([], {}, [False], False), ([], {}, [False, True], True),
    (["ipv4"], {}, [True], False), (["ipv4", "ipv6"], {}, [], True),
    ([], {"pools": [{"cidr": "fd00::/48"}]}, [False], True),
    ([], {"services": [{"spec": {"clusterIP": "fd00::1"}}]}, [], True)])
def test_variables_and_exports_decide(families, options, in_clusters, expected):
    values, steps = {"node_families": families}, {BEFORE_RULES: Options({}, {}), "module": Options(options, {})}
    note_ipv6(steps, Variables(values, Templar(None, variables=values)), in_clusters)
    assert steps[BEFORE_RULES].values.get("has_ipv6") is expected
