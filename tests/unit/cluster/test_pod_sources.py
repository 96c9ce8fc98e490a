# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which source addresses pods get, and which of them a filter keeps."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.pod_sources import (
    PodSources,
    nat_addresses,
    sources_of,
)

OLD, NEW = "192.0.2.21", "192.0.2.22"


@pytest.mark.parametrize(("module", "params", "expected"), [
    ("egress_nat", {"entries": [{"address": "2001:DB8:0::1"}, {"address": "keep"}, "text"]}, ["2001:db8::1"]),
    ("egress_nat", {"entries": [{"address": NEW}], "state": "absent"}, []),
    ("floating_ip", {"mappings": [{"external": NEW, "outgoing": "yes"}, {"external": OLD}]}, [NEW]),
    ("calico_masq", {"nat_outgoing_address": NEW}, [NEW]), ("calico_masq", {}, [])])
def test_the_options_of_a_module_have_its_sources(module, params, expected):
    assert sources_of(module, params) == expected


def test_each_felix_configuration_can_have_a_nat_address():
    annotated = {"annotations": {"config.projectcalico.org/NATOutgoingAddress": OLD}}
    assert nat_addresses([{"kind": "FelixConfiguration", "spec": {"natOutgoingAddress": NEW}},
                          {"kind": "FelixConfiguration", "metadata": annotated}]) == [OLD, NEW]


def test_only_a_complete_run_drops_an_address_and_only_its_write_holds_it():
    kept, request = PodSources([OLD], [NEW]), {"listed": [NEW], "is_partial": False, "held": [OLD, NEW]}
    assert kept.after_run(request, is_check=True) == PodSources([NEW], [])
    assert kept.after_run(request, is_check=False) == PodSources([NEW], [OLD])
    assert kept.after_run({**request, "is_partial": True}, is_check=True) == PodSources([OLD, NEW])
    assert PodSources.from_kept(kept.to_kept()).after_run({}, is_check=False) == kept
    with pytest.raises(ValueError, match="kept.sources"):
        PodSources.from_kept({"sources": {"held": ["ten"]}})
