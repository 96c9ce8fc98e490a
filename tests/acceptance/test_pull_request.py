# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The generated job reviews a pull request on containers, in a clone such as CI makes."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from xml.etree import ElementTree

import pytest
from support.harness.ci_jobs import Job, commit, git
from support.harness.commits import PREVIOUS_RELEASE, cached_collections
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.samples.user_repository import TOP, write_files

pytestmark = pytest.mark.timeout(1500)
FLOATING = "198.51.100.10"
VARIABLES = {
    "node_kube_nat": True,
    "node_refuse": ["losses"], "node_persistence": False, "node_families": ["ipv4"], "node_calico_nat": True,
    "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}, "calico_nat_floating_ip_mappings": [],
    "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}], "calico_nat_host_ips": False,
    "calico_nat_service_loop_block": False,
    "node_expect": [{"from": "pods", "to": "default/web"}, {"from": "outside", "to": f"{FLOATING}:25"}]}
SETTINGS_FILE = "molecule/nodenet/config/settings.yml"
SETTINGS = {"inventory": "inventory.yml", "cluster": "cluster.yml", "playbook": "site.yml"}
#: Like many roles, it fails in check mode on a new host.
FIREWALL = {
    "wall/meta/main.yml": {"dependencies": []},
    "wall/tasks/main.yml": [{"copy": {"content": "iptables -t nat -F", "dest": "/etc/wall"}, "notify": "reload"},
                            {"slurp": {"src": "/etc/wall"}}],
    "wall/handlers/main.yml": [{"name": "reload", "command": "sh /etc/wall"}]}
PLAY = {"hosts": "nodes", "gather_facts": False}
SITE = [{**PLAY, "roles": ["example.wall"]}, {**PLAY, "roles": ["metal.nodenet.node"]}]


def cluster(nodes=3, services=("web", "cart")):
    items = [{**kubernetes_node(f"node{number}"), "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
              "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}}
             for number in range(1, nodes + 1)]
    for index, name in enumerate(services):
        items += [service(name, clusterIP=f"10.96.0.3{index}", type="NodePort",
                          ports=[{"name": "http", "port": 80, "nodePort": 30080 + index}]),
                  endpoint_slice(*(endpoint(f"10.244.{at}.1{index}", node=f"node{at}") for at in (1, 2, 3)),
                                 name=name, service_name=name)]
    return {"cluster.yml": {"kind": "List", "items": items},
            "inventory.yml": {"nodes": {"hosts": dict.fromkeys(f"node{number}" for number in range(1, nodes + 1))}}}


def floating_ip_on(number):
    mappings = [{"external": FLOATING, "internal": f"10.244.{number}.11"}]
    return {f"host_vars/node{at}.yml": {"calico_nat_floating_ip_mappings": mappings} if at == number else {}
            for at in (1, 2, 3)}


@pytest.fixture(scope="module")
def archives(tmp_path_factory):
    folder = tmp_path_factory.mktemp("archives")
    write_files(folder, FIREWALL)
    subprocess.run(["sh", "-ec", f"tar czf wall.tar.gz wall; ansible-galaxy collection build {TOP}"], cwd=folder,
                   check=True, stdin=subprocess.DEVNULL, capture_output=True)
    return folder


class PullRequest:
    """A repository whose branch main has the base. ``release`` writes its scenario and its CI file."""

    def __init__(self, folder, archives, ci, base, release=""):
        self.origin, self.clone, self._ci = folder / "origin", folder / "clone", ci
        self._has_log = not release
        write_files(self.origin, {
            **cluster(), **floating_ip_on(1), "group_vars/all.yml": VARIABLES, "site.yml": SITE,
            SETTINGS_FILE: SETTINGS, **base,
            "requirements.yml": {"roles": [{"name": "example.wall", "src": str(archives / "wall.tar.gz")}],
                                 "collections": [{"name": str(next(archives.glob("metal-*"))), "type": "file"}]}})
        of_release = {"ANSIBLE_COLLECTIONS_PATH": str(cached_collections(release))} if release else {}
        subprocess.run(["ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init", f"-enodenet_ci={ci}"],
                       cwd=self.origin, check=True, stdin=subprocess.DEVNULL, capture_output=True,
                       env={**os.environ, **of_release})
        git(self.origin, "init", "--quiet", "--initial-branch=main")
        commit(self.origin)
        git(self.origin, "checkout", "--quiet", "-b", "change")

    def push(self, files, message="Change the files", succeeds=True, target="", **of_job):
        """Run the job for a new commit, and return review.md. ``target``: that of an open merge request in GitLab."""
        write_files(self.origin, files)
        git(self.origin, "add", "--all")
        git(self.origin, "commit", "--quiet", "--allow-empty", f"--message={message}")
        if target:
            git(self.origin, "checkout", "--quiet", "--detach", target)
            git(self.origin, "merge", "--quiet", "--no-ff", "--no-edit", "change")
            git(self.origin, "update-ref", "refs/merge-requests/7/merge", "HEAD")
            git(self.origin, "checkout", "--quiet", "change")
            of_job |= {"CI_PROJECT_PATH": "group/project", "CI_OPEN_MERGE_REQUESTS": "group/project!7"}
        shutil.rmtree(self.clone, ignore_errors=True)
        git(self.origin, "clone", "--quiet", ".", str(self.clone))
        git(self.clone, "checkout", "--quiet", "--detach", "origin/main" if self._ci == "github" else "change")
        git(self.clone, "merge", "--quiet", "--no-ff", "--no-edit", "change")
        before, job = self._files(), Job(self.clone, self._ci, "molecule")
        of_runner = {"github": {"GITHUB_BASE_REF": "main"},
                     "gitlab": {"CI_DEFAULT_BRANCH": "main", "CI_COMMIT_BRANCH": "change"}}
        self.output = job.run(succeeds, **of_runner[self._ci], **of_job)
        junit, page, review, *logs = job.artifacts()
        assert {path for path, _content in self._files() ^ before} == {junit, page, review, *logs}
        assert [bool(text := log.read_text()) and text in self.output for log in logs] == [True] * self._has_log
        assert self._ci != "github" or job.summary.read_text() == review.read_text()
        self.case = ElementTree.parse(junit).find(".//testcase[@name='review of the change']")
        for text in (page.read_text(), review.read_text()):
            assert "containers" in text and not re.search("nodenet_plan|recent connections|in use|the use on", text)
        return review.read_text()

    def _files(self):
        """Return all files, except the one that git writes when the job fetches the target of a merge request."""
        return {(path, path.read_bytes()) for path in self.clone.rglob("*")
                if path.is_file() and path != self.clone / ".git/FETCH_HEAD"}


def test_a_loss_fails_until_a_commit_accepts_it(tmp_path, archives):
    check_refusal_and_acceptance(tmp_path, archives, "github", "site.yml")


def test_the_same_with_gitlab_and_without_a_playbook(tmp_path, archives):
    check_refusal_and_acceptance(tmp_path, archives, "gitlab", None)


def check_refusal_and_acceptance(tmp_path, archives, ci, playbook):
    request = PullRequest(tmp_path, archives, ci,
                          {SETTINGS_FILE: {**SETTINGS, "playbook": playbook, "max_hosts": 1}})
    review = request.push({**cluster(services=["web"]), "group_vars/all.yml": {
        **VARIABLES, "kube_nat_localhost_nodeports": False}}, succeeds=False)
    assert re.search("Loss:.*default/cart", review) and re.search("LOSS.*localhost_nodeports", request.output)
    assert "LOSS  - Service default/cart" in request.output
    assert "```diff" in review and "No container stands for node" in review and "UNMET" not in request.output
    assert request.case.find("failure") is not None
    assert review.startswith("# Molecule has failed in the step converge\n\n"
                             "**The review refuses this change, because it has losses. The cause")
    review = request.push({}, f"Accept\n\n{re.search('Accept-Loss: .*', review)[0].replace('`', '')}")
    assert "losses, which are all accepted" in review and "Verify has passed" in review
    assert "losses, which are all accepted" in request.output.rpartition("Tested on")[2]
    assert "nodenet_plan=" not in request.output
    assert request.case.find("failure") is None


def test_the_scenario_and_the_job_of_the_previous_release_still_work(tmp_path, archives):
    request = PullRequest(tmp_path, archives, "github", {SETTINGS_FILE: {**SETTINGS, "max_hosts": 1}},
                          PREVIOUS_RELEASE)
    review = request.push(cluster(services=["web"]), "Remove cart\n\nAccept-Loss: default/cart")
    assert "losses, which are all accepted" in review and "Verify has passed" in review


def test_a_new_node_a_new_service_and_a_moved_floating_ip_pass(tmp_path, archives):
    request = PullRequest(tmp_path, archives, "github", {})
    review = request.push({**cluster(4, ["web", "cart", "shop"]), **floating_ip_on(3),
                           SETTINGS_FILE: {**SETTINGS, "max_hosts": 3}})
    assert not re.search("LOSS|UNMET|BREAK", request.output) and "has no losses.**" in review
    for text in ("node node4: first rules", "Service default/shop", f"floating IP {FLOATING}: node1 → node3"):
        assert text in review


def test_a_base_whose_firewall_flushes_the_rules_can_be_repaired(tmp_path, archives):
    request = PullRequest(tmp_path, archives, "github", {
        "site.yml": [{**PLAY, "roles": ["example.wall", "metal.nodenet.node"]}],
        SETTINGS_FILE: {**SETTINGS, "max_hosts": 1}})
    assert "Accept-Loss: no-review" in request.push({"site.yml": SITE}, succeeds=False)
    review = request.push({}, "Repair\n\nAccept-Loss: no-review")
    assert "cannot converge" in review and "has flushed rules" in review and "example.wall : reload" in review
    assert request.case.find("skipped") is not None and "Tested on node1" in request.output


def test_a_dropped_role_hides_no_loss_and_gitlab_compares_with_the_target_of_its_request(tmp_path, archives):
    request = PullRequest(tmp_path, archives, "gitlab", {SETTINGS_FILE: {**SETTINGS, "max_hosts": 1}})
    write_files(request.origin, cluster(services=["web", "cart", "shop"]))
    commit(request.origin, "refs/heads/release")
    collections = [{"name": str(next(archives.glob("metal-*"))), "type": "file", "version": "*"}]
    review = request.push({**cluster(), "site.yml": SITE[1:], "requirements.yml": {"collections": collections}},
                          succeeds=False, target="release")
    assert re.search("Loss:.*default/shop", review) and "another version of metal.nodenet" in review


def test_the_review_names_a_host_that_leaves_weaker_checks_other_tasks_and_a_failed_verify(tmp_path, archives):
    request = PullRequest(tmp_path, archives, "github", {SETTINGS_FILE: {**SETTINGS, "max_hosts": 2}})
    wall = {"name": "Close a port", "iptables": {"table": "raw", "chain": "PREROUTING", "protocol": "tcp",
                                                 "destination_port": "30080", "jump": "DROP"}}
    review = request.push({"site.yml": [{**SITE[1], "hosts": "nodes:!node2", "pre_tasks": [wall]}],
                           "group_vars/all.yml": {**VARIABLES, "node_refuse": [], "node_expect": []}}, succeeds=False)
    for text in ("no longer writes to node2", "Accept-Loss: node2", "no longer refuses losses", "Close a port",
                 "removes or edits the expectation pods to default/web", "Verify has not run"):
        assert text in review
    review = request.push({}, "Accept\n\nAccept-Loss: node2", succeeds=False)
    assert review.startswith("# Molecule has failed in the step verify") and "This is accepted" in review
    assert "no losses" not in review + (request.clone / "molecule/nodenet/review.html").read_text()
    assert review.index("FAILED on node1") < review.index("The review has found")
    skip = json.loads(re.search(r"settings.yml: (.*)", review)[1].replace("`", ""))
    review = request.push({SETTINGS_FILE: {**SETTINGS, "max_hosts": 2, "skip": skip}})
    assert review.startswith("# Molecule has passed")
