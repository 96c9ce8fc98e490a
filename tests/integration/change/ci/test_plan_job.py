# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The generated job plan refuses only the losses that a push adds, in a git repository and with real rules."""

from __future__ import annotations

import json
import shutil
import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from support.drivers.role import DrivenFleet
from support.harness.ci_jobs import Job, git
from support.harness.node import node
from support.samples.builders import endpoint_slice, service
from support.samples.user_repository import write_files

pytestmark = pytest.mark.slow
BEFORE = {"github": "NODENET_BEFORE_PUSH", "gitlab": "CI_COMMIT_BEFORE_SHA"}
EXTERNAL = ["198.51.100.1", "198.51.100.2"]
TRAILER = "Close an address\n\nAccept-Loss: default/web"


class Repository:
    """A repository whose first commit is applied to one node."""

    def __init__(self, folder, ci, host):
        self.folder, self.ci = folder, ci
        folder.mkdir()
        self.fleet = DrivenFleet(folder, {"node1": host}, nodenet_cluster_file="cluster.json",
                                 nodenet_refuse=["losses"],
                                 node_prerequisites=False, node_persistence=False, node_families=["ipv4"],
                                 nodenet_commit_confirm=False, ansible_pipelining=True)
        find_additions(folder, ci).write()
        write_files(folder, {".gitignore": ".nodenet*\nnodenet-*\nstate\n"})
        git(folder, "init", "--quiet", "--initial-branch=main")
        self.commit("Begin", EXTERNAL)
        self.apply()

    def commit(self, message, external=None, has_db=True):
        if external is not None:
            items = [service(externalIPs=external), endpoint_slice("10.244.1.5")]
            if has_db:
                items += [service("db", clusterIP="10.96.0.11"),
                          endpoint_slice("10.244.1.6", name="db-a", service_name="db")]
            self.fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": items})
        git(self.folder, "add", "--all")
        git(self.folder, "commit", "--quiet", "--allow-empty", f"--message={message}")

    def apply(self):
        self.fleet.playbook("apply", nodenet_accept=["*"]).ok()

    def job(self, succeeds, commits=1, is_driven=True):
        """Run the job for a push of the last commits, and return its output."""
        before = subprocess.run(["git", "rev-parse", "--verify", "--quiet", f"HEAD~{commits}"], cwd=self.folder,
                                text=True, capture_output=True, check=False).stdout.strip() or "0" * 40
        # Each job has a clean checkout.
        shutil.rmtree(self.folder / "nodenet-reports", ignore_errors=True)
        job = Job(self.folder, self.ci, "plan")
        # GitHub's expression stands in the variables of the step.
        job.steps[1].variables.pop(BEFORE["github"], None)
        return job.run(succeeds, installs=False, is_driven=is_driven, **{BEFORE[self.ci]: before})

    def rulings(self):
        harms = json.loads((self.folder / "nodenet-reports/plan.json").read_text())["verdict"]["harms"]
        return {(harm["subject"], harm["ruling"]) for harm in harms}


@pytest.fixture
def repository(request, tmp_path):
    """Both systems run the same commands, see tests/acceptance. They differ in the variable with the earlier commit."""
    with node() as host:
        yield Repository(tmp_path / "repository", getattr(request, "param", "github"), host)


def test_a_trailer_lasts_until_the_window_and_accepts_no_other_loss(repository):
    repository.commit(TRAILER, EXTERNAL[:1])
    repository.commit("Add notes")
    repository.job(succeeds=True, commits=2)
    repository.commit("Add more notes")
    assert "matches no loss and" not in repository.job(succeeds=True)
    assert repository.rulings() == {("default/web", "accepted")}

    repository.commit("Close the other address", [])
    repository.job(succeeds=False)
    assert ("default/web", "refused") in repository.rulings()

    repository.commit("Open both again", EXTERNAL)
    repository.apply()
    repository.commit("Close the first address again", EXTERNAL[:1])
    assert "has none of the refused losses" in repository.job(succeeds=False)


@pytest.mark.play
def test_a_squash_keeps_its_trailer(repository):
    git(repository.folder, "checkout", "--quiet", "-b", "topic")
    repository.commit(TRAILER, EXTERNAL[:1])
    repository.commit("Add notes")
    git(repository.folder, "checkout", "--quiet", "main")
    git(repository.folder, "merge", "--quiet", "--squash", "topic")
    git(repository.folder, "commit", "--quiet", "--no-edit")
    repository.job(succeeds=True, is_driven=False)


@pytest.mark.parametrize("repository", ["gitlab"], indirect=True)
def test_a_push_after_a_cancelled_job_is_judged_alone(repository):
    repository.commit("Close an address, and remove db", EXTERNAL[:1], has_db=False)
    repository.commit("Keep db", EXTERNAL[:1])
    assert "default/db@" not in repository.job(succeeds=True)

    write_files(repository.folder, {"group_vars/all.yml": {"nodenet_accept": ["default/db"]}})
    repository.commit("Remove db, as the inventory allows", EXTERNAL[:1], has_db=False)
    repository.job(succeeds=True)
    assert repository.rulings() == {("default/web", "accepted"), ("default/db", "accepted")}


def test_an_earlier_commit_without_a_plan_accepts_nothing(repository):
    write_files(repository.folder, {"group_vars/all.yml": "a: ["})
    repository.commit(TRAILER, EXTERNAL[:1])
    (repository.folder / "group_vars/all.yml").unlink()
    repository.commit("Repair the inventory")
    assert "cannot be planned, so all losses count as new" in repository.job(succeeds=False)

    git(repository.folder, "checkout", "--quiet", "--orphan", "new")
    repository.commit("Begin again")
    assert "cannot be planned, so all losses count as new" in repository.job(succeeds=False)
    assert repository.rulings() == {("default/web", "refused")}
