# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The reader of each module's entries returns those from which its rules were rendered, in both dataplanes."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.entries.existing import listing_of
from ansible_collections.metal.nodenet.plugins.module_utils.felix.entries.kind import Contents
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.entries import FLOATING_IP_ENTRIES
from ansible_collections.metal.nodenet.plugins.module_utils.felix.masquerade.entries import MASQUERADE_ENTRIES
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.entries import SERVICE_LOOP_ENTRIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES

POOLS = (MASQUERADE_ENTRIES, MasqueradeOptions(), {
    cidr: [{"cidr": cidr, "masquerade": masquerade}]
    for cidr, masquerade in (("10.0.0.0/16", True), ("10.1.0.0/16", False), ("fd00::/48", True))})
MAPPINGS = (FLOATING_IP_ENTRIES, FloatingIPOptions(), {
    external: [{"external": external, "internal": internal, "endpoint": None}]
    for external, internal in (("198.51.100.1", "10.0.0.1"), ("2001:db8::1", "fd00::1"))})
RANGES = (SERVICE_LOOP_ENTRIES, ServiceLoopOptions(), {cidr: [cidr] for cidr in ("10.96.0.0/12", "fd01::/108")})


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("version", ["3.31", "3.32.0", "3.33"])
@pytest.mark.parametrize(("module", "settings"), [
    (POOLS, {}), (POOLS, {"nat_port_range": "32768:65535", "interface_filter": "eth+"}),
    (POOLS, {"nat_outgoing_address": "192.0.2.1", "nat_port_range": "1000:2000"}),
    (POOLS, {"exclusions": "pools_and_hosts", "hosts": ["192.0.2.1/32"]}),
    (MAPPINGS, {}), (MAPPINGS, {"metadata_address": "192.0.2.9:8775"}),
    (RANGES, {"action": "drop"}), (RANGES, {"action": "reject"})])
def test_rules_show_entries_and_settings(module, settings, version, dataplane):
    kind, task, entries = module
    contents = Contents(entries, {**settings, "calico_version": version, "dataplane": dataplane})
    shown = kind.parse(listing_of(kind, task, FAMILIES, contents))
    assert shown.entries == entries
    assert settings.items() <= shown.settings.items()


@pytest.mark.parametrize(("module", "feature"), [(POOLS, "MASQFullyRandom=false"), (MAPPINGS, "SNATFullyRandom=false")])
def test_iptables_rules_show_that_ports_are_not_random(module, feature):
    kind, task, entries = module
    listing = listing_of(kind, task, FAMILIES, Contents(entries, {"feature_detect_override": feature}))
    assert kind.parse(listing).settings["feature_detect_override"] == feature
