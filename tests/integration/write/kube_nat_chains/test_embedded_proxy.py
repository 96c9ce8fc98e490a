# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""k3s and kubelite count as kube-proxy only while they run it."""

from __future__ import annotations

import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from support.drivers.audits import alarms, audit_live
from support.fakes.programs import process
from support.samples.builders import endpoint_slice, kubernetes_node, service

ITEMS = [kubernetes_node("node1", None, [{"type": "InternalIP", "address": "192.0.2.11"}]), service(),
         endpoint_slice("10.244.1.5")]
OPTIONS = {"mode": "iptables", "layout": "1.34"}
#: Listens on a port, and closes each connection.
LISTEN = """
import socket, sys
server = socket.create_server(("::", int(sys.argv[1])), family=socket.AF_INET6, dualstack_ipv6=True)
print(flush=True)
while True:
    server.accept()[0].close()
"""
KUBELET = 10250


@pytest.fixture
def cilium(nft_node):
    nft_node.add_interface("cilium_host", [])
    return nft_node


@contextmanager
def listening(node, title, port, *arguments, root_files=""):
    """``root_files``: a directory that only this process sees as /etc."""
    mount = f"mount --bind {root_files} /etc && " if root_files else ""
    command = ["unshare", "--mount", "bash", "-c", f'{mount}exec -a "$0" "$@"', title,
               str(Path(sys.executable).resolve()), "-c", LISTEN, str(port), *arguments]
    with process(node, command, stdout=subprocess.PIPE,
                 env={"PATH": "/usr/sbin:/usr/bin", "PYTHONHOME": sys.base_prefix}) as started:
        with started.stdout as output:
            assert output.readline()
        yield


@pytest.mark.slow
@pytest.mark.parametrize("title", ["k3s-agent", "/usr/local/bin/k3s server", "kubelite"])
def test_beside_cilium_only_a_running_proxy_must_have_rules(cilium, title):
    with listening(cilium, title, KUBELET), listening(cilium, "cilium-agent", 10256):
        disabled = audit_live(cilium, ITEMS, **OPTIONS)
    assert "Cilium is or was in use" in disabled["not_compared"]
    assert not disabled["changed"]
    with listening(cilium, title, 10256):
        flushed = audit_live(cilium, ITEMS, **OPTIONS)
    assert flushed["changed"]
    assert alarms(flushed)


@pytest.mark.slow
@pytest.mark.parametrize(("path", "text", "argument"), [
    ("rancher/k3s/config.yaml.d/proxy.yaml", 'kube-proxy-arg:\n  - "metrics-bind-address=0.0.0.0:7249"\n', ""),
    ("systemd/system/k3s.service", "ExecStart=k3s server \\\n '--kube-proxy-arg=healthz-bind-address=[::]:7249'", ""),
    ("proxy.conf", "metricsBindAddress: 127.0.0.1:7249\n", "--config=/etc/proxy.conf"),
    ("args", "--healthz-bind-address=127.0.0.1:7249\n", "--proxy-args-file=/etc/args")])
def test_other_ports_are_found_in_the_options(cilium, tmp_path, path, text, argument):
    (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
    with listening(cilium, "k3s-server", 7249, argument, root_files=tmp_path):
        assert audit_live(cilium, ITEMS, **OPTIONS)["not_compared"]
        (tmp_path / path).write_text(text)
        assert audit_live(cilium, ITEMS, **OPTIONS)["changed"]


def test_without_another_proxy_missing_rules_differ_and_nothing_is_written(nft_node):
    with listening(nft_node, "k3s agent", KUBELET):
        assert audit_live(nft_node, ITEMS, **OPTIONS)["changed"]
        # Its kube-proxy may be about to start.
        assert "k3s agent is running" in nft_node.module(services=[service()], endpoint_slices=[])["msg"]
