# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Only a namespace that the container runtime has made counts as a pod."""

from __future__ import annotations

import json
import os
import subprocess
import uuid
from contextlib import ExitStack
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import namespaces
from ansible_collections.metal.nodenet.plugins.module_utils.pods import local, names
from support.harness.node import node
from support.networks.pod_programs import own_cgroup

NAME, ADDRESS, NOBODY = "mail/smtp-0", "10.244.1.25", 65534
AS_ROOT = ("unshare", "--net")
AS_USER = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "unshare", "-Urn")
VETH, MACVLAN = "host0 type veth peer name eth0 netns {}", "eth0 link uplink netns {} type macvlan"


class Site:
    """A node whose kubelet has made the directory for the logs of one pod."""

    def __init__(self, stack, folder):
        self.stack, self.folder, self.uid = stack, folder, str(uuid.uuid4())
        self.node = stack.enter_context(node())
        self.node.ip("link", "add", "uplink", "type", "veth", "peer", "name", "switch")
        (folder / f"mail_smtp-0_{self.uid}").mkdir()

    def start(self, command, link, cgroups=("kubepods", "pod{}"), delegated=""):
        """Return the process of a new namespace. Without ``link``, it has only an id for the node's namespace."""
        cgroup = own_cgroup()
        for name in (f"nodenet-test-{uuid.uuid4().hex}", *cgroups):
            cgroup /= name.format(self.uid)
            cgroup.mkdir()
            self.stack.callback(cgroup.rmdir)
            if name == delegated:
                os.chown(cgroup, NOBODY, NOBODY)
        process = self.stack.enter_context(subprocess.Popen([*command, "sh", "-c", "echo; exec cat"],
                                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert process.stdout.readline()
        (cgroup / "cgroup.procs").write_text(str(process.pid))
        script = f"addr add {ADDRESS} dev eth0"
        if link:
            self.node.ip("link", "add", *link.format(process.pid).split())
        else:
            script = f"netns set {self.node.name} auto\nlink add eth0 type veth peer name other\n{script}"
        subprocess.run(["nsenter", "-n", "-t", str(process.pid), "ip", "-batch", "-"], input=script, text=True,
                       check=True)
        return process.pid

    def mount(self, pid):
        name = f"{self.node.name}-pod"
        subprocess.run(["ip", "netns", "attach", name, str(pid)], check=True)
        self.stack.callback(subprocess.run, ["ip", "netns", "del", name], check=True)
        return f"/run/netns/{name}"

    def assert_pods(self, count):
        def check():
            named = [(pod.name, *pod.addresses) for pod in local.PodReader().read() if pod.name]
            assert named == count * [(NAME, ADDRESS)]

        self.node.run_inside(check)


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(names, "LOG_FOLDER", str(tmp_path))
    monkeypatch.setattr(names, "CACHE_FOLDERS", [str(tmp_path)])
    with ExitStack() as stack:
        yield Site(stack, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(("command", "link", "count"), [
    (AS_ROOT, VETH, 1), (AS_ROOT, MACVLAN, 1), (AS_ROOT, "", 0), (AS_USER, VETH, 0)],
    ids=["veth", "macvlan", "no link", "of a user"])
def test_a_pod_has_a_link_to_the_node_and_belongs_to_root(site, command, link, count):
    site.start(command, link)
    site.assert_pods(count)


def test_a_pod_with_its_own_users_counts_if_the_runtime_has_mounted_it(site):
    site.mount(site.start(AS_USER, VETH))
    site.assert_pods(1)


@pytest.mark.slow
def test_the_cgroup_of_a_user_names_no_pod(site, monkeypatch):
    # A container of the tests can have mounted the cgroups in another place.
    mount = next(line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if " cgroup2 " in line)
    monkeypatch.setattr(namespaces, "_CGROUPS", mount.removesuffix("/unified"))
    site.start(AS_ROOT, VETH, ("user", "kubepods", "pod{}"), delegated="user")
    site.assert_pods(0)


@pytest.mark.slow
def test_a_cgroup_inside_another_pod_names_no_pod(site):
    site.start(AS_ROOT, VETH, ("kubepods", f"pod{uuid.uuid4()}", "pod{}"))
    site.assert_pods(0)


@pytest.mark.slow
def test_the_logs_give_no_second_namespace_the_name_of_a_cached_pod(site):
    path = site.mount(site.start(AS_ROOT, VETH))
    (site.folder / "result").write_text(json.dumps({
        "containerId": "abc", "ifName": "eth0", "netns": path, "result": {"ips": [{"address": f"{ADDRESS}/32"}]},
        "cniArgs": [["K8S_POD_NAMESPACE", "mail"], ["K8S_POD_NAME", "smtp-0"], ["K8S_POD_UID", site.uid]]}))
    site.start(AS_ROOT, MACVLAN)
    site.assert_pods(1)
