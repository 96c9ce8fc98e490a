# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A new repository follows docs/ci.md."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from xml.etree import ElementTree

import pytest
import yaml
from live.binaries import binary
from support.fakes.cluster_api import PATHS, TOKEN, tls_api_server
from support.harness.ci_jobs import FILES, PREVIEW_FILES, Job, commit, git
from support.harness.fleet import cluster
from support.harness.node import node
from support.samples.user_repository import TOP, write_files

SETUP = re.findall(r"(?ms)^```sh\n(.*?)^```$", (TOP / "docs/ci.md").read_text())[0]
PASSWORDS = {"NODENET_TEST_VAULT_PASSWORD": "for the $tests", "NODENET_VAULT_PASSWORD": 'for "the" cluster'}

MARKED = "marked-secret"
#: A plan runs no probe.
WITH_SECRETS = {"agent_token": MARKED, "ansible_become_password": MARKED, "follow_token": MARKED, "nodenet_probes": [
    {"name": "partner", "command": ["check-partner", "--token", "{{ agent_token }}"]},
    {"name": "shop", "url": "http://user:{{ agent_token }}@192.0.2.11/health?key={{ agent_token }}"}]}


def shell(commands, folder, **variables):
    return subprocess.run(["sh", "-ec", commands], cwd=folder, env={**os.environ, **variables}, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True).stdout


@pytest.fixture(scope="module")
def new_repository(tmp_path_factory):
    """A repository with the files for both systems. Its inventory does not have the default name."""
    folder = tmp_path_factory.mktemp("ci") / "repository"
    write_files(folder, {
        "molecule/nodenet/config/settings.yml": {"inventory": "prod/hosts.yml", "cluster": "cluster.json"}})
    commands = SETUP.replace("CHECKOUT", str(TOP)) + SETUP.splitlines()[-1].replace("github", "gitlab")
    for ci in FILES:
        commands += f"\n{SETUP.splitlines()[-1].replace('github', ci)} -e nodenet_proposed=manifests"
    shell(f"git init --quiet\n{commands}", folder, ANSIBLE_COLLECTIONS_PATH=str(folder.parent / "collections"),
          ANSIBLE_COLLECTIONS_SCAN_SYS_PATH="false")
    return folder


def test_actionlint_accepts_the_file_for_github(new_repository):
    # It checks the commands only if it finds shellcheck.
    assert shutil.which("shellcheck")
    subprocess.run([binary("actionlint", "1.7.12"), FILES["github"], PREVIEW_FILES["github"]], cwd=new_repository,
                   check=True)


def test_the_files_for_gitlab_match_its_schema(new_repository):
    shell("check-jsonschema --builtin-schema vendor.gitlab-ci .gitlab-ci.yml .gitlab/*.yml >&2", new_repository)


@pytest.mark.parametrize("name", ["molecule", "plan", "preview"])
def test_both_systems_run_the_same_commands(new_repository, name):
    github, gitlab = (Job(new_repository, ci, name) for ci in FILES)
    assert "\n".join(step.commands for step in github.steps[:2]) == gitlab.steps[0].commands


def test_a_pull_request_gets_nothing_of_the_cluster(new_repository):
    github, gitlab = (yaml.safe_load((new_repository / name).read_text()) for name in FILES.values())
    plan = github["jobs"].pop("plan")
    assert "pull_request" in github["on"]
    assert re.findall(r"secrets\.(\w+)|self-hosted|environment", str(github)) == ["NODENET_TEST_VAULT_PASSWORD"]
    assert plan["environment"] == "nodenet-cluster"
    del gitlab["nodenet-plan"]
    assert "nodenet-cluster" not in str(gitlab)


def test_the_job_preview_fails_a_manifest_without_access(new_repository, tmp_path):
    repository = shutil.copytree(new_repository, tmp_path / "repository")
    export = cluster(["10.244.1.5"], nodes=["node1"])
    write_files(repository, {
        "prod/hosts.yml": {"nodes": {"hosts": {"node1": None}, "vars": {
            "nodenet_cluster_api": {}, "ansible_connection": "metal.nodenet.netns", "ansible_netns_name": "missing"}}},
        "cluster.json": json.dumps(export), "manifests/web.yml": export["items"][2]})
    commit(repository, "refs/remotes/origin/main")
    write_files(repository, {"manifests/web.yml": {**export["items"][2], "endpoints": []}})
    commit(repository)
    job = Job(repository, "github", "preview")
    assert "has no base" not in job.run(succeeds=False, GITHUB_BASE_REF="main")
    assert re.search("Refused:.* manifests/web.yml: .* no endpoints are left", job.summary.read_text())
    assert [path.name for path in job.artifacts()] == ["plan.html", "plan.json", "plan.md", "plan.xml"]
    git(repository, "commit", "--quiet", "--allow-empty",
        "--message=Retire web\n\nAccept-Loss: default/web0, {{ 6 * 7 }}\nAccept-Loss: $(exit 1) \"'")
    commit(repository)
    output = job.run(installs=False, GITHUB_BASE_REF="main")
    assert "LOSS (accepted) ~ Service default/web0" in output
    assert "'{{ 6 * 7 }}' is accepted, but matches no loss" in output


@pytest.fixture
def production(new_repository, tmp_path):
    """Yield the repository and the secrets. The plan needs all four: for SSH, the API server and its variables."""
    repository = shutil.copytree(new_repository, tmp_path / "repository")
    shell("for name in host user; do ssh-keygen -q -t ed25519 -N '' -f $name; done", tmp_path)
    kinds = {**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")}
    lists = {path: (*kind, []) for path, kind in kinds.items() if "calico" not in path}
    with node() as host, tls_api_server(lists) as api:
        host.add_interface("eth0", ["192.0.2.11/24"])
        api.put(*cluster(["10.244.1.5"], nodes=["node1"])["items"][:-1])
        write_files(tmp_path, {
            **PASSWORDS, "known_hosts": f"node1 {(tmp_path / 'host.pub').read_text()}",
            "sshd_config": f"HostKey {tmp_path}/host\nAuthorizedKeysFile {tmp_path}/user.pub\nStrictModes no\n"
                           "PasswordAuthentication no\nSubsystem sftp internal-sftp\n",
            # sshd talks over pipes. ip gives it a mount namespace of its own.
            "ssh_config": f"ProxyCommand ip netns exec {host.name} sh -c 'mount -t tmpfs none /run && mkdir /run/sshd "
                          f"&& exec {shutil.which('sshd')} -i -f {tmp_path}/sshd_config'\n"
                          f"UserKnownHostsFile {tmp_path}/known_hosts\n"})
        write_files(repository, {
            "prod/hosts.yml": {"nodes": {"hosts": {"node1": None}, "vars": {
                "ansible_ssh_args": f"-F {tmp_path}/ssh_config", "ansible_pipelining": True,
                "ansible_remote_tmp": str(tmp_path / "remote"), "ansible_python_interpreter": "/usr/bin/python3",
                "nodenet_cluster_api": {}, "node_state_dir": str(tmp_path / "state")}}},
            "prod/group_vars/nodes.yml": {"node_name": "node1", **WITH_SECRETS}})
        shell("""ansible-vault encrypt --vault-password-file ../NODENET_TEST_VAULT_PASSWORD prod/group_vars/nodes.yml
              ansible-vault encrypt_string --vault-password-file ../NODENET_VAULT_PASSWORD --name ansible_user root \\
                >prod/group_vars/all.yml""", repository)
        kubeconfig = {"current-context": "ci", "users": [{"name": "ci", "user": {"token": TOKEN}}],
                      "contexts": [{"name": "ci", "context": {"cluster": "ci", "user": "ci"}}],
                      "clusters": [{"name": "ci", "cluster": api.cluster}]}
        # CI systems drop the last line break of a secret, without which ssh refuses a key.
        yield repository, {**PASSWORDS, "NODENET_SSH_KEY": (tmp_path / "user").read_text().strip(),
                           "NODENET_KUBECONFIG": yaml.safe_dump(kubeconfig)}
        assert "KUBE" not in host.save("ipv4")


def test_the_job_plan_publishes_its_markdown(production):
    repository, secrets = production
    job = Job(repository, "github", "plan", **secrets)
    output = job.run()
    assert [path.name for path in job.artifacts()] == ["plan.html", "plan.json", "plan.md", "plan.xml"]
    assert "default/web0" in job.summary.read_text()
    for text in (output, *(path.read_text() for path in job.artifacts())):
        assert not any(secret in text for secret in (*PASSWORDS.values(), TOKEN, MARKED, "PRIVATE KEY"))


def test_the_job_plan_fails_and_reports_if_the_node_refuses_the_key(production, tmp_path):
    repository, secrets = production
    job = Job(repository, "gitlab", "plan", **{**secrets, "NODENET_SSH_KEY": (tmp_path / "host").read_text()})
    output = job.run(succeeds=False)
    *_others, markdown, junit = job.artifacts()
    assert output.endswith(markdown.read_text())
    assert "Permission denied" in ElementTree.tostring(ElementTree.parse(junit).find(".//error"), "unicode")


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("ci", FILES)
def test_a_harmless_change_passes_as_a_pull_request_and_after_its_merge(production, tmp_path, ci):
    """All commands of both jobs run, with packages from the index. Only the checkout and the uploads are imitated."""
    origin, secrets = production
    exports = [cluster(["10.244.1.5"], services, nodes=["node1"]) for services in (1, 2)]
    for export in exports:
        export["items"][0]["status"] = {"addresses": [{"type": "InternalIP", "address": "192.0.2.11"}]}
    git(origin, "checkout", "--quiet", "-b", "main")
    write_files(origin, {"cluster.json": json.dumps(exports[0]), "prod/group_vars/all.yml": "node_refuse: [losses]\n"})
    shell("ansible-vault encrypt_string --vault-password-file ../NODENET_VAULT_PASSWORD -n ansible_become_password x "
          ">>prod/group_vars/all.yml", origin)
    commit(origin)
    before = shell("git rev-parse HEAD", origin).strip()
    git(origin, "checkout", "--quiet", "-b", "change")
    write_files(origin, {"cluster.json": json.dumps(exports[1])})
    commit(origin)
    git(origin, "checkout", "--quiet", "--detach", "main")
    git(origin, "merge", "--quiet", "--no-ff", "--no-edit", "change")
    git(origin, "update-ref", "refs/merge-requests/7/merge", "HEAD")

    def run(name, revision, given, **of_runner):
        clone = tmp_path / name / "checkout"
        git(origin, "clone", "--quiet", "--no-checkout", ".", str(clone))
        git(clone, "checkout", "--quiet", "--detach", shell(f"git rev-parse {revision}", origin).strip())
        job = Job(clone, ci, name, **given)
        assert set(job.actions) <= {"actions/checkout", "actions/cache", "actions/upload-artifact"}
        output = job.run(downloads=True, **of_runner)
        files = {path.name: path for path in job.artifacts()}
        markdown = files["plan.md" if name == "plan" else "review.md"].read_text()
        assert ci != "github" or job.summary.read_text() == markdown
        return output, files

    of_request = {"GITHUB_BASE_REF": "main"} if ci == "github" else {
        "CI_DEFAULT_BRANCH": "main", "CI_COMMIT_BRANCH": "change", "CI_PROJECT_PATH": "ops/nodes",
        "CI_OPEN_MERGE_REQUESTS": "ops/nodes!7"}
    for_tests = {"NODENET_TEST_VAULT_PASSWORD": secrets["NODENET_TEST_VAULT_PASSWORD"]}
    output, files = run("molecule", "HEAD" if ci == "github" else "change", for_tests, **of_request)
    assert list(files) == ["nodenet-junit.xml", "review.html", "review.md"]
    assert "so the base is the branch" not in output
    review = files["review.md"].read_text()
    assert "Service default/web1" in review and "Service default/web0" not in review and "Tested on node1" in output
    report = ElementTree.parse(files["nodenet-junit.xml"])
    assert report.find(".//failure") is None and report.find(".//error") is None
    assert report.find(".//testcase[@name='review of the change']").find("skipped") is None

    git(origin, "branch", "--force", "main", "HEAD")
    _output, files = run("plan", "main", secrets, **({"CI_COMMIT_BEFORE_SHA": before} if ci == "gitlab" else {}))
    assert list(files) == ["plan.html", "plan.json", "plan.md", "plan.xml"]
    assert not json.loads(files["plan.json"].read_text())["verdict"]["refused"]
