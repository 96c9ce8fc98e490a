# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files that ``follow``, ``verify`` and ``collect`` of a release have stored open whole."""

from __future__ import annotations

import gzip
import json
import shutil
import tarfile

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.conntrack_settings import ConntrackOptions
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.followed import FollowedObjects, objects_for
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.options import FollowOptions, read_options
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import read_all
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess
from ansible_collections.metal.nodenet.plugins.module_utils.files.content import InputFile
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.saves import find_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.collected import read_collected
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import audit_data, merge_audits
from fuzz.budget import sample
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import PATHS, cluster_api
from support.harness.agent import Agent
from support.harness.commits import PREVIOUS_RELEASE
from support.harness.follower import follower
from support.harness.node import node
from upgrade.record import RELEASES, VARIABLES, unpack

FOLLOWING = sorted(path.parent.name for path in RELEASES.glob("*/following"))
SOME = pytest.mark.parametrize("folder", [PREVIOUS_RELEASE, *sample(sorted({*FOLLOWING} - {PREVIOUS_RELEASE}), 1)],
                               indirect=True)


@pytest.fixture(params=FOLLOWING)
def folder(request, tmp_path):
    unpack(RELEASES / request.param / "following", tmp_path)
    return tmp_path


def contains(current, stored):
    """Return whether JSON data has all values of the stored data. It may have further keys."""
    if isinstance(stored, dict):
        return all(key in current and contains(current[key], value) for key, value in stored.items())
    if isinstance(stored, list):
        return len(current) == len(stored) and all(map(contains, current, stored))
    return current == stored


def as_json(value):
    return json.loads(json.dumps(value))


def test_follow_keeps_its_options(folder):
    files = folder / "state/follow"
    access = ApiAccess(("https://127.0.0.1:6443",), f"{files}/ca.crt", f"{files}/token", "", "", "kubernetes")
    assert read_options(StateDir(str(folder / "state"))) == FollowOptions(
        access, 0.2, 0.5, 40, 90, "127.0.0.1:20256", "127.0.0.1:20249", {"udp": 45}, ConntrackOptions())


def test_follow_gets_all_objects_that_it_has_followed(folder):
    state = StateDir(str(folder / "state"))
    configurations = read_all(state)
    followed = FollowedObjects(state, pytest.fail).read(configurations)
    assert followed == json.loads((folder / "state/follow/followed.json").read_text())["items"]
    [services] = [applied for applied in configurations if applied.module == "kube_nat_chains"]
    assert "10.244.1.2" in str(objects_for(services, followed)["EndpointSlice"])


@pytest.mark.slow
@pytest.mark.seeded
@SOME
def test_follow_repairs_a_flush_with_the_objects_that_it_has_followed(folder):
    with node() as host, cluster_api(host, folder / "pki") as api:
        for name in ("ca.crt", "token"):
            shutil.copy(folder / "pki" / name, folder / "state/follow")
        api.errors = dict.fromkeys(PATHS, 503)
        agent = Agent(host, folder)
        agent.ok("restore")
        with follower(agent) as program:
            program.wait_for_log("error 503")
            host.iptables("-t", "nat", "-F")
            # The last-applied configuration has the endpoint 10.244.1.1. Only followed.json has this one.
            program.wait(lambda: "--to-destination 10.244.1.2:" in host.save("ipv4"))
            assert "cannot be read" not in program.log


def test_a_report_is_merged_with_all_its_findings(folder):
    path = folder / ".nodenet/verify.json"
    stored = json.loads(path.read_text())
    assert stored["findings"]
    merged = as_json(audit_data(*merge_audits([str(path)], ["node1"])))
    assert contains(merged, {key: stored[key] for key in ("source", "counts", "nodes", "findings")}), merged


def test_a_collected_node_keeps_its_states_and_the_changes_of_the_cluster(folder):
    path = folder / "node.json.gz"
    with tarfile.open(folder / ".nodenet/collected.tar.gz") as archive:
        path.write_bytes(archive.extractfile("nodenet/node1.nodenet-state.json.gz").read())
    stored = json.loads(gzip.decompress(path.read_bytes()))
    del stored["version"]
    assert stored["changes"]
    collected = read_collected(InputFile(str(path), path.name))
    assert contains(as_json(vars(collected)), stored)
    for state, stored_state in zip(collected.states, stored["states"], strict=True):
        assert contains(as_json(capture(CapturedState(state)))["parts"], stored_state["parts"])


def test_an_archive_has_its_cluster_and_its_node(folder):
    archive = str(folder / ".nodenet/collected.tar.gz")
    assert {"Node", "Service", "EndpointSlice"} <= {item["kind"] for item in load_cluster([archive])}
    assert read_collected(find_node(archive, "node1").collected).states


@pytest.mark.slow
@pytest.mark.seeded
@SOME
def test_an_archive_gives_the_results_of_the_audit_that_collected_it(folder):
    fleet, archive = DrivenFleet(folder, {}), str(folder / ".nodenet/collected.tar.gz")
    stored = fleet.read(".nodenet/verify.json")
    (folder / ".nodenet/verify.json").unlink()
    variables = {**VARIABLES, "nodenet_cluster_file": archive, "nodenet_saves": archive}
    fleet.write("inventory.yml", {"all": {"hosts": {"node1": variables}}})
    fleet.playbook("verify").failed("1 node: 1 differ")
    report = fleet.read(".nodenet/verify.json")
    assert report["nodes"] == {host: {**result, "parts": {}} for host, result in stored["nodes"].items()}
    # The node has the endpoint of the second cluster. Later releases may correct or add other findings.
    for content in (stored, report):
        assert ("stale", ["default/web0:http"]) in [(entry["code"], entry["subject"]) for entry in content["findings"]]
