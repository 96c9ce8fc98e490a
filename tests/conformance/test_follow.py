# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows each recorded cluster to its second state, event by event. The result is the second recording."""

from __future__ import annotations

import random
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from conformance.cases import Case, all_cases
from conformance.saved_rules import sorted_rules
from conformance.test_kernel import module_arguments
from fuzz.budget import sample
from support.fakes.cluster_api import cluster_api
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import node


def _parameters() -> list[Any]:
    """Return the newest recording of each cluster that changes, with both backends."""
    return [pytest.param(case, case.second_versions[-1], backend, id=f"{case.name}-{backend}")
            for case in all_cases() for backend in ("nft", "legacy")
            if case.second_versions and not case.keeps_old_rules]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("case", "version", "backend"), sample(_parameters(), 3))
@pytest.mark.slow
def test_each_cluster_ends_in_its_second_recording(case: Case, version: str, backend: str, tmp_path: Path) -> None:
    with node(backend) as one:
        for name, addresses in case.config["interfaces"].items():
            one.add_interface(name, addresses)
        agent = Agent(one, tmp_path)
        result = one.module(**module_arguments(case, version, tmp_path), **agent.options, backend=backend)
        assert not result.get("failed"), result["msg"]
        with cluster_api(one, tmp_path / "pki") as api:
            api.replace(case.objects())
            write_options(agent, tmp_path / "pki", max_service_loss_percent=100)
            with follower(agent) as program:
                program.wait(lambda: len(api.requests) >= 6)
                second = case.objects(second=True)
                random.Random(case.name).shuffle(second)
                api.replace(second)
                expected = {family: sorted_rules(case.dump(version, family, second=True).read_text())
                            for family in FAMILIES}
                program.wait(lambda: all(sorted_rules(one.save(family)) == expected[family] for family in FAMILIES))
