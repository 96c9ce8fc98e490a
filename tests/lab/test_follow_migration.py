# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the commands of the README and of docs/follow.md to the follower and back, while clients connect.

The lab has neither a kubelet nor systemd, so the test starts and stops the programs in their place.
"""

from __future__ import annotations

import base64
import json
import re
import shlex
from contextlib import ExitStack

import pytest
from lab import readme
from lab.cluster import Lab
from lab.control_plane import install_kube_proxy
from lab.example import SITE, move_web1, replace_pod, save_readme_files, start_clients, start_old_pod
from lab.network import NUMBERS, node_address
from support.harness.follower import ask
from support.harness.node import Node
from support.harness.playbooks import PlaybookRun
from support.harness.waiting import wait_until

pytestmark = pytest.mark.spoils_lab

_PAGE = (readme.TOP / "docs/follow.md").read_text(encoding="utf-8")
_FOLDER = "/var/lib/nodenet/follow"
_HEALTH_CHECK = 32090
_TIMEOUTS = [f"net.netfilter.nf_conntrack_tcp_timeout_{name}" for name in ("established", "close_wait")]
_REQUESTS = [(10256, "/healthz", "HEAD"), (10256, "/livez", "OPTIONS"), (10256, "*", "OPTIONS"), (10256, "/", "GET"),
             (10256, "/healthz", "GET", "::1"), (10249, "/healthz", "GET")]


def _steps(heading: str) -> list[str]:
    """Return the blocks of commands in a section, for all nodes of the lab instead of node1."""
    section = _PAGE.partition(f"\n## {heading}\n")[2].split("\n## ")[0].replace("\\\n", "")
    section = section.replace("node node1", "node node1 node2 node3").replace("--limit node1", "--limit nodes")
    return re.findall(r"```\n(.*?)```", section, re.DOTALL)


def _run(lab: Lab, step: str, *options: str) -> str:
    runs = (lab.ctl.run("env", "-C", SITE, *shlex.split(line), *options) for line in step.strip().splitlines())
    return "".join(PlaybookRun(done.returncode, done.stdout, done.stderr).ok().text for done in runs)


def _behaviour(one: Node) -> list[object]:
    return [*(ask(one, *request)[0] for request in _REQUESTS), ask(one, 10249, "/proxyMode"),
            one.exec("sysctl", *_TIMEOUTS)]


def _labels(one: Node) -> dict[str, list[str]]:
    """Return the names of each metric's labels."""
    samples = re.findall(r"^(kubeproxy_\w+)(\S*) ", ask(one, 10249, "/metrics")[1], re.MULTILINE)
    return {name: re.findall(r"(\w+)=", labels) for name, labels in samples}


def _node_selector(lab: Lab) -> dict[str, str]:
    daemon_set = lab.api.request("GET", "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    return daemon_set["spec"]["template"]["spec"]["nodeSelector"]


def _wait_for_ports(lab: Lab, program: str) -> None:
    """Wait until a program has the ports for health checks and metrics on all nodes."""
    def has_ports(name: str, number: int) -> bool:
        listeners = [lab.exec(name, "ss", "-Hltnp", f"sport = {port}") for port in (_HEALTH_CHECK, 10256, 10249)]
        return (all(f'(("{program}' in text for text in listeners)
                and ask(lab.network[name], _HEALTH_CHECK, "/", host=node_address(number))[0] == 200)

    wait_until(lambda: all(has_ports(f"node{number}", number) for number in NUMBERS), f"{program} has all ports")


def _check_upgrade_with_kubeadm(lab: Lab, original_selector: dict[str, str]) -> None:
    """The phase that an upgrade runs restores the DaemonSet, so kube-proxy starts beside follow."""
    selector = _node_selector(lab)
    install_kube_proxy(lab.ctl)
    assert _node_selector(lab) == original_selector != selector
    for proxy in lab.proxies.values():
        proxy.start()
    _wait_for_ports(lab, "kube-proxy")
    move_web1(lab, 1)
    _run(lab, *_steps("Upgrades with kubeadm"))
    assert _node_selector(lab) == selector
    for proxy in lab.proxies.values():
        proxy.stop()
    move_web1(lab, 2)
    _wait_for_ports(lab, "python")


def _check_busy_port(lab: Lab, list_events: str, restart_proxy: str) -> None:
    """The documented commands show that kube-proxy did not get a port, and delete only the pod of that node."""
    lab.proxies["node1"].stop()
    with lab.network["node1"].listen("0.0.0.0", _HEALTH_CHECK):
        lab.proxies["node1"].start()
        wait_until(lambda: "node node1 failed" in _run(lab, list_events), "kube-proxy has reported the port")
    for name in ("node1", "node2"):
        lab.kubectl("-n", "kube-system", "run", name, "--image=kube-proxy", "--labels=k8s-app=kube-proxy",
                    "--overrides", json.dumps({"spec": {"nodeName": name, "terminationGracePeriodSeconds": 0}}))
    _run(lab, restart_proxy)
    assert lab.kubectl("-n", "kube-system", "get", "pods", "-o", "name") == "pod/node2\n"
    lab.proxies["node1"].start()


def _check_credentials(lab: Lab, output: str) -> None:
    encoded = lab.api.request("GET", "/api/v1/namespaces/kube-system/secrets/nodenet-follow")["data"]["token"]
    token = base64.b64decode(encoded).decode()
    assert not [text for text in (encoded, token, "PRIVATE KEY", "CAN WRITE", "not be checked") if text in output]
    for node in lab.nodes.values():
        assert node.exec("cat", f"{_FOLDER}/token") == token
        assert node.exec("find", _FOLDER, "-perm", "/077") == ""
    assert lab.ctl.run("kubectl", "auth", "can-i", "list", "pods",
                       "--as=system:serviceaccount:kube-system:nodenet-follow").stdout == "no\n"


@pytest.mark.timeout(1800)
def test_from_kube_proxy_to_follow_and_back(lab: Lab) -> None:
    install, apply, stop_proxy = _steps("From kube-proxy to follow")
    start_proxy, remove, list_events, restart_proxy, clean_up = _steps("Back to kube-proxy")
    selector = _node_selector(lab)
    lab.kubectl("patch", "service", "ingress", "-p", json.dumps({"spec": {
        "type": "LoadBalancer", "healthCheckNodePort": _HEALTH_CHECK}}))
    save_readme_files(lab)
    expected = {name: (_behaviour(node.network), _labels(node.network)) for name, node in lab.nodes.items()}
    with ExitStack() as cleanup, ExitStack() as churn, ExitStack() as old_server:
        start_old_pod(lab, old_server)
        churn.enter_context(lab.churn(2))
        clients = start_clients(lab, cleanup)
        output = _run(lab, install, "-vvv", "--diff")
        _check_credentials(lab, output)
        command = re.findall(r"Start or restart: (/.* follow)", output)[0].split()
        pids = {name: node.start("follow", *command) for name, node in lab.nodes.items()}

        assert "equal those of the running kube-proxy" in _run(lab, apply)
        for step in (install, apply):
            _run(lab, step)
        _run(lab, stop_proxy)
        for name, proxy in lab.proxies.items():
            proxy.stop()
            lab.exec(name, "sysctl", *(f"{one}=600" for one in _TIMEOUTS))
        replace_pod(lab, old_server)
        for name, (behaviour, labels) in expected.items():
            one = lab.network[name]
            wait_until(lambda one=one, behaviour=behaviour: _behaviour(one) == behaviour, f"{name} has {behaviour}")
            ours = {metric: names for metric, names in _labels(one).items() if metric in labels}
            assert len(ours) >= 9 and ours == {metric: labels[metric] for metric in ours}
            assert "forbidden" not in (lab.ctl.folder / f"{name}-follow.log").read_text()
        _wait_for_ports(lab, "python")
        # Each change would give kube-proxy another attempt to open its ports.
        churn.close()
        _check_upgrade_with_kubeadm(lab, selector)

        _run(lab, start_proxy)
        for proxy in lab.proxies.values():
            proxy.start()
        _wait_for_ports(lab, "kube-proxy")
        move_web1(lab, 3)
        for name, pid in pids.items():
            lab.exec(name, "kill", pid)
        wait_until(lambda: not any(lab.nodes[name].is_running(pid) for name, pid in pids.items()), "follow has ended")
        _run(lab, remove)
        _check_busy_port(lab, list_events, restart_proxy)
        _run(lab, clean_up)
        assert _node_selector(lab) == selector
        assert "nodenet.example" not in lab.kubectl("get", "nodes", "--show-labels")
        move_web1(lab, 1)
        results = [client.stop() for client in clients]
    print(results)
    assert all(succeeded and not failed for succeeded, failed, _errors in results)
    assert all(node.run("test", "-e", path).returncode for node in lab.nodes.values()
               for path in (_FOLDER, "/var/lib/nodenet/applied/kube_nat_chains.json"))
    _wait_for_ports(lab, "kube-proxy")


def test_credentials_that_can_write_get_a_warning(lab: Lab) -> None:
    lab.kubectl("create", "role", "writer", "--verb=delete", "--resource=configmaps")
    lab.kubectl("create", "rolebinding", "writer", "--role=writer", "--serviceaccount=default:default")
    token = lab.kubectl("create", "token", "default").strip()
    lab.ctl.write("host_vars/node2.yml", f"follow_token: {token}")
    lab.ctl.write("check.yml", "- {hosts: node2, gather_facts: false,\n"
                               "   tasks: [include_role: {name: metal.nodenet.follow, tasks_from: check}]}")
    try:
        run = lab.playbook("check.yml", "--check", "-vvv").ok()
    finally:
        lab.exec("ctl", "rm", "host_vars/node2.yml")
    assert "follow_token CAN WRITE TO THE CLUSTER, for example: delete configmaps" in run.flat
    assert token not in run.text


def test_check_mode_creates_neither_an_account_nor_files(lab: Lab) -> None:
    assert lab.playbook("follow", "--check", "--limit=node1", follow_service_manager="none",
                        ansible_pipelining=True).ok().changed()
    assert "nodenet-follow" not in lab.kubectl("-n", "kube-system", "get", "serviceaccounts,clusterroles")
    assert lab.nodes["node1"].run("test", "-e", _FOLDER).returncode
