# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run refuses objects that are older than those of the node."""

from __future__ import annotations

import json
import re
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import OLDER_OBJECTS
from support.networks.quick_site import QuickSite
from support.samples.builders import endpoint_slice, service

OLDER, NOT_SHOWN = "older than those of the node's last run", "did not show that these objects are older"
ONE = "--limit=node1"


def export(site, pod, version):
    site.export(pod=pod)
    cluster = site.fleet.read("cluster.json")
    for number, item in enumerate(cluster["items"]):
        item["metadata"].update(uid=f"uid-{number}", resourceVersion=str(100 * version + number))
    site.fleet.write("cluster.json", cluster)


@pytest.fixture(params=["role", "apply"])
def site(request, tmp_path):
    with ExitStack() as stack:
        yield QuickSite(stack, tmp_path, request.param)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
def test_a_pinned_run_goes_back_only_if_its_plan_has_shown_that(site):
    edit = {"nodenet_current_endpoints": True, "kube_nat_masquerade_all": True}
    export(site, pod=5, version=2)
    assert OLDER not in site.review(ONE, **edit).ok().flat
    export(site, pod=6, version=3)
    site.write(ONE, nodenet_dir="colleague").ok()
    export(site, pod=5, version=2)
    assert site.is_refused(NOT_SHOWN, ONE, nodenet_plan=site.plan, **edit)
    site.review(ONE, **edit).failed(OLDER)
    export(site, pod=5, version=1)
    assert site.is_refused(OLDER, ONE, nodenet_plan=site.plan, **edit)
    site.write(ONE, nodenet_plan=site.plan, nodenet_accept="older-objects", **edit).ok()
    assert site.hosts_with("10.244.1.6") == []
    export(site, pod=5, version=9)
    assert not site.write(ONE, nodenet_plan=site.plan, **edit).ok().changed()


@pytest.mark.slow
@pytest.mark.parametrize("site", ["apply"], indirect=True)
def test_a_saved_snapshot_keeps_its_versions_and_a_rollback_restores_those_of_the_node(site):
    site.set(nodenet_commit_confirm=True)
    export(site, pod=6, version=2)
    site.review(ONE).ok()
    export(site, pod=5, version=3)
    site.write(ONE).ok()
    export(site, pod=7, version=1)
    assert OLDER in site.write(ONE, node_refuse=[]).ok().flat
    site.fleet.run("metal.nodenet.rollback", ONE).ok()
    assert site.is_refused(NOT_SHOWN, ONE, nodenet_plan=site.plan, nodenet_planned_input=True)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
def test_a_restored_etcd_needs_one_acceptance_which_covers_no_later_export(site):
    export(site, pod=6, version=8)
    site.write(ONE).ok()
    export(site, pod=7, version=2)
    refused = site.write(ONE).failed(OLDER)
    assert site.hosts_with("10.244.1.7") == []
    accepted = {"nodenet_accept": re.findall(r"nodenet_accept=(\S+)", refused.flat)[-1]}
    site.write(ONE, **accepted).ok()
    export(site, pod=8, version=3)
    site.write(ONE).ok()
    export(site, pod=7, version=2)
    assert site.is_refused(OLDER, ONE, **accepted)


@pytest.mark.parametrize("is_inline", [True, False], ids=["inline", "remote_src"])
def test_the_node_compares_objects_that_the_controller_has_not_read(nft_node, tmp_path, is_inline):
    def is_older(version):
        pods = endpoint_slice(f"10.244.1.{version}")
        pods["metadata"].update(uid="a", resourceVersion=str(version))
        (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": [service(), pods]}))
        objects = ({"services": [service()], "endpoint_slices": [pods]} if is_inline
                   else {"cluster": str(tmp_path / "cluster.json"), "remote_src": True, "allow_empty": True})
        return OLDER_OBJECTS in nft_node.module(**objects, remember=True, state_dir=str(tmp_path / "state"))

    # After one run with a restored etcd, its versions count.
    assert [is_older(version) for version in (8, 9, 5, 6)] == [False, False, True, False]
