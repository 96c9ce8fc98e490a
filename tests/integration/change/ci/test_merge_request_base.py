# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The base that the jobs choose in a branch pipeline of GitLab. git is real, and stand-ins print the base."""

from __future__ import annotations

import os
import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from support.harness.ci_jobs import Job, commit, git
from support.samples.user_repository import write_files

MERGE = "refs/merge-requests/7/merge"
STAND_INS = {"sudo": '[ "$1" = chown ] || echo "base: $(git show "$NODENET_BASE:version")"',
             "ansible-playbook": 'echo "base: $(cat .nodenet-job/base/version)"'}


class Server:
    """The project ops/nodes, whose branch release is ahead of main. The file ``version`` names a commit."""

    def __init__(self, folder, job):
        self.folder, self.project, self._job = folder, folder / "ops/nodes.git", job
        write_files(self.project, {"molecule/nodenet/config/settings.yml": {
            "inventory": "hosts", "cluster": "cluster.json"}})
        find_additions(self.project, "gitlab", {"nodenet_proposed": ["manifests"]}).write()
        git(self.project, "init", "--quiet", "--initial-branch=main")
        self.push("main", "HEAD", "first of main")
        self.push("release", "main", "first of release")
        write_files(folder / "bin", {name: f"#!/bin/sh\n{text}\n" for name, text in STAND_INS.items()})
        for name in STAND_INS:
            (folder / "bin" / name).chmod(0o755)

    def push(self, branch, parent, version):
        if parent != "HEAD":
            git(self.project, "checkout", "--quiet", "-B", branch, parent)
        write_files(self.project, {"version": version})
        commit(self.project)

    def check_mergeability(self, target, project=None):
        git(project or self.project, "checkout", "--quiet", "--detach", target)
        git(project or self.project, "merge", "--quiet", "--no-ff", "--no-edit", "change")
        git(project or self.project, "update-ref", MERGE, "HEAD")

    def run(self, path="ops/nodes", request="ops/nodes!7", succeeds=True):
        clone = self.folder / "checkout"
        git(self.folder, "clone", "--quiet", "--branch=change", f"file://{self.folder}/{path}.git", str(clone))
        job = Job(clone, "gitlab", self._job)
        done = subprocess.run(
            ["bash", "-eo", "pipefail", "-c", job.main.commands], cwd=clone, text=True, check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env={**job.main.variables, "PATH": f"{self.folder}/bin:{os.environ['PATH']}", "CI_DEFAULT_BRANCH": "main",
                 "CI_COMMIT_BRANCH": "change", "CI_PROJECT_PATH": path, "CI_OPEN_MERGE_REQUESTS": request})
        assert (done.returncode == 0) == succeeds, done.stdout
        return done.stdout


@pytest.fixture(params=["molecule", "preview"])
def server(request, tmp_path):
    return Server(tmp_path, request.param)


def test_the_base_is_on_the_target_of_the_request(server):
    server.push("change", "release", "change")
    server.check_mergeability("release")
    output = server.run(request="ops/nodes!7,ops/nodes!8")
    assert "base: first of release" in output and "so the base is" not in output


def test_a_rebased_branch_is_not_compared_with_the_target_of_its_old_merge(server):
    server.push("change", "main", "change")
    server.check_mergeability("main")
    server.push("main", "main", "second of main")
    server.push("change", "main", "rebased change")
    output = server.run()
    assert "base: second of main" in output and "is of another commit" in output


def test_an_old_merge_into_another_branch_fails_the_job(server):
    server.push("change", "release", "change")
    server.check_mergeability("release")
    server.push("change", "change", "more changes")
    output = server.run(succeeds=False)
    assert "Open the page of the request" in output and "base: " not in output


def test_a_fork_reads_the_request_of_the_project_that_has_it(server):
    server.push("change", "release", "change")
    server.check_mergeability("release")
    fork = server.folder / "ada/nodes.git"
    git(server.folder, "clone", "--quiet", "--branch=change", str(server.project), str(fork))
    git(fork, "branch", "--quiet", "main", "origin/main")
    server.check_mergeability("main", fork)
    assert "base: first of release" in server.run("ada/nodes")


def test_without_a_merge_the_base_is_on_the_default_branch(server):
    server.push("change", "main", "change")
    output = server.run()
    assert "base: first of main" in output and "The target of ops/nodes!7 is unknown" in output
