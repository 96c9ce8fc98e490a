# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real iptables and ipset commands accept what modules write for hostile objects."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.sets import ipset_restore_input, plan_sets
from fuzz import clusters
from fuzz.budget import counted, fuzzed
from fuzz.hostile import expanded, mutated
from fuzz.runs import Output, module_params
from fuzz.test_objects import from_file, kube
from hypothesis import given
from hypothesis import strategies as st
from support.harness.node import LOCK, Node, node
from support.samples.builders import VERSIONS


@pytest.fixture(scope="module", params=["nft", "legacy"])
def one(request: pytest.FixtureRequest) -> Iterator[Node]:
    """An empty node."""
    with node(request.param) as empty:
        yield empty


def check(one: Node, output: Output) -> None:
    """Check that ``iptables-restore --test`` accepts the output of a run. It changes nothing."""
    for family, text in output.texts.items():
        one.exec(one.tool(family, "-restore"), *LOCK, "--noflush", "--test", text=text)


@fuzzed(0.2)
@given(drawn=mutated(st.just(clusters.services("shop", 1) + [clusters.node(clusters.NODE, 11)])),
       layout=st.sampled_from(VERSIONS))
@counted
def test_iptables_restore_accepts_the_rules_for_hostile_services(one: Node, drawn: list[Any], layout: str) -> None:
    output = kube(expanded(drawn), layout)
    if isinstance(output, Output):
        check(one, output)


@fuzzed(0.2)
@given(drawn=st.lists(mutated(st.sampled_from(clusters.calico())), min_size=1, max_size=4),
       name=st.sampled_from(("calico_masq", "floating_ip", "service_loop_block")))
@counted
def test_iptables_and_ipset_accept_the_output_for_calico_objects(one: Node, drawn: list[Any], name: str) -> None:
    more = {"calico_masq": {"allow_empty": True}, "floating_ip": {"node_name": clusters.NODE}}.get(name, {})
    params = module_params(name, cluster="/cluster.json", **more)
    assert params is not None
    output = from_file(name, params, expanded(drawn))
    if isinstance(output, Output):
        try:
            for family, desired in output.desired.items():
                one.exec("ipset", "restore", text=ipset_restore_input(plan_sets({}, desired), family))
            check(one, output)
        finally:
            one.exec("ipset", "destroy")
