# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The generated job previews a pull request in a git repository, whose inventory reads the API."""

from __future__ import annotations

import json
import shutil

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from support.drivers.role import drive
from support.harness.ci_jobs import PREVIEW_FILES, Job, commit, git
from support.samples.builders import endpoint_slice, kubernetes_node, service
from support.samples.user_repository import write_files

MAIN = "refs/remotes/origin/main"
#: Each path and each command must reach the shell as it is.
APPS = "my apps/'a';`b`"
COMMAND = """for name in *.in; do sed "s/@NAME@/${name%.in}/" "$name"; echo '---'; done"""
TEMPLATE = "{apiVersion: v1, kind: Service, metadata: {name: @NAME@}, spec: {ports: [{name: http, port: 80}]}}\n"


@pytest.fixture
def repository(tmp_path):
    folder = tmp_path / "repository"
    items = [kubernetes_node("node1"), service(), endpoint_slice("10.244.1.5"), service("db", clusterIP="10.96.0.11"),
             endpoint_slice("10.244.2.5", name="db-a", service_name="db")]
    for item in items[1:]:
        item["metadata"]["namespace"] = "store"
    write_files(folder, {
        "cluster.nodenet.yml": {"plugin": "metal.nodenet.cluster", "kubeconfig": "not-in-the-repository"},
        "molecule/nodenet/config/settings.yml": {"inventory": "cluster.nodenet.yml", "cluster": "cluster.json"},
        "cluster.json": json.dumps({"kind": "List", "items": items}),
        f"{APPS}/web.in": TEMPLATE, f"{APPS}/db.in": TEMPLATE})
    git(folder, "init", "--quiet")
    commit(folder, MAIN)
    return folder


def job_of(repository, ci, **variables):
    find_additions(repository, ci, {"nodenet_proposed": [APPS], **variables}).write()
    return Job(repository, ci, "preview")


def losses(repository):
    lines = json.loads((repository / "nodenet-preview/plan.json").read_text())["changes"]
    return [line["text"] for line in lines if line["loss"]]


@pytest.mark.play
def test_the_job_renders_the_head_and_the_merge_base(repository):
    # Since the branch began, main has got the Service db. So the branch deletes only web.
    (repository / APPS / "db.in").unlink()
    commit(repository, "refs/heads/start")
    write_files(repository, {f"{APPS}/db.in": TEMPLATE})
    commit(repository, MAIN)
    git(repository, "checkout", "--quiet", "--detach", "start")
    (repository / APPS / "web.in").rename(repository / APPS / "www.in")
    write_files(repository, {"new/cart.in": TEMPLATE})
    variables = {"nodenet_ci": "gitlab", "nodenet_proposed": [APPS, "new"], "nodenet_proposed_namespace": "store",
                 "nodenet_proposed_command": COMMAND}
    drive(repository, "metal.nodenet.molecule_init", inventory="localhost,", **variables).ok()
    commit(repository)
    output = Job(repository, "gitlab", "preview").run(succeeds=False, installs=False, CI_DEFAULT_BRANCH="other",
                                                      CI_MERGE_REQUEST_TARGET_BRANCH_NAME="main")
    [loss] = losses(repository)
    assert "store/web" in loss and "store/db" not in loss
    assert "new has no base" in output and "Service store/cart: created" in output
    assert not (repository / ".nodenet-job").exists()


@pytest.mark.slow
def test_the_job_sees_a_deleted_file(repository):
    write_files(repository, {f"{APPS}/{name}.yml": TEMPLATE.replace("@NAME@", name) for name in ("web", "db")})
    job = job_of(repository, "github", nodenet_proposed_namespace="store")
    commit(repository, MAIN)
    (repository / APPS / "db.yml").unlink()
    commit(repository)
    assert "nodenet_access" not in job.run(succeeds=False, installs=False, is_driven=True, GITHUB_BASE_REF="main")
    [loss] = losses(repository)
    assert "store/db" in loss and "store/web" not in loss


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("ci", "variables"), [("github", {}), ("gitlab", {"nodenet_proposed_command": "cat db.yml"})])
def test_the_job_sees_a_deleted_directory(repository, ci, variables):
    write_files(repository, {f"{APPS}/db.yml": TEMPLATE.replace("@NAME@", "db")})
    job = job_of(repository, ci, nodenet_proposed_namespace="store", **variables)
    commit(repository, MAIN)
    shutil.rmtree(repository / APPS)
    commit(repository)
    job.run(succeeds=False, installs=False, is_driven=True, CI_DEFAULT_BRANCH="main")
    [loss] = losses(repository)
    assert "store/db" in loss


@pytest.mark.slow
def test_a_command_that_prints_nothing_fails_the_job(repository):
    job = job_of(repository, "github", nodenet_proposed_command="true")
    assert "no manifest" in job.run(succeeds=False, installs=False, is_driven=True, GITHUB_BASE_REF="main")


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("ci", PREVIEW_FILES)
@pytest.mark.parametrize(("command", "side"), [("cat missing | cat", "head"), ("cat values.yml; cat web.in", "base")])
def test_a_command_that_fails_on_one_side_fails_the_job(repository, ci, command, side):
    job = job_of(repository, ci, nodenet_proposed_command=command)
    write_files(repository, {f"{APPS}/values.yml": "", "nodenet-preview/plan.md": "of an earlier job"})
    commit(repository)
    # A runner can keep its directory.
    for _attempt in range(2):
        output = job.run(succeeds=False, installs=False, CI_DEFAULT_BRANCH="main")
        assert output.endswith(f"NODENET_COMMAND cannot render the directory {APPS} of the {side}.\n")
    assert job.artifacts() == []


def test_a_shallow_clone_fails_the_job(repository):
    job = job_of(repository, "github")
    git(repository, "branch", "--force", "target", MAIN)
    git(repository, "checkout", "--quiet", "-b", "feature")
    commit(repository)
    origin = shutil.move(repository, repository.with_name("origin"))
    git(repository.parent, "clone", "--quiet", "--depth=1", "--no-single-branch", f"file://{origin}", str(repository))
    assert "The base is unknown" in job.run(succeeds=False, installs=False, GITHUB_BASE_REF="target")


@pytest.mark.slow
def test_only_a_preview_without_access_takes_its_hosts_from_the_export(repository):
    def hosts(**variables):
        return drive(repository, "hosts.yml", "--list-hosts", inventory="cluster.nodenet.yml", **variables).flat

    write_files(repository, {"services.yml": service(), "hosts.yml": [{"hosts": "nodes"}]})
    assert "hosts (1): node1" in hosts(nodenet_access="none", nodenet_cluster_file="services.yml,cluster.json")
    assert "not-in-the-repository does not exist" in hosts(nodenet_cluster_file="cluster.json")
    assert "not-in-the-repository does not exist" in hosts(nodenet_access="none", nodenet_cluster_file="services.yml")
