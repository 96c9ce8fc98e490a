# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Replaces the token of nodenet-follow as docs/follow.md describes it, with a real API server."""

from __future__ import annotations

import re
import time

import pytest
from lab import readme
from lab.cluster import Lab
from support.harness.waiting import wait_until

pytestmark = pytest.mark.spoils_lab

_NEW_SECRET = """{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, metadata: {
  generateName: nodenet-follow-, annotations: {kubernetes.io/service-account.name: nodenet-follow}}}"""
#: Asks the follower for its state. It then watches the cluster, also before the first apply.
_ASK = """import glob, socket
connection = socket.socket(socket.AF_UNIX)
connection.connect(*glob.glob("/run/nodenet/follow-socket-*"))
connection.sendall(b'{"module": "kube_nat_chains", "with_objects": false}\\n')
print(connection.recv(1000))"""
#: The follower renews each watch within this time, and sends its token again.
_WATCH_SECONDS = 26


@pytest.mark.timeout(900)
def test_the_new_token_is_installed_before_the_old_one_is_revoked(lab: Lab) -> None:
    node = lab.nodes["node1"]

    def install() -> tuple[str, list[str]]:
        output = lab.playbook("follow", "--limit=node1", follow_service_manager="none", ansible_pipelining=True,
                              ansible_user=readme.USER).ok().text
        return (node.exec("cat", "/var/lib/nodenet/follow/token"),
                re.findall(r"Start or restart: (/.* follow)", output)[0].split())

    def is_valid(token: str) -> bool:
        lab.ctl.exec("cp", ".kube/config", "token.conf")
        lab.kubectl("--kubeconfig=token.conf", "config", "set-credentials", "follower", f"--token={token}")
        return not lab.ctl.run("kubectl", "--kubeconfig=token.conf", "--user=follower", "get", "services").returncode

    def is_current() -> bool:
        return '"current"' in node.run(command[0], "-c", _ASK).stdout

    old, command = install()
    node.start("follow", *command)
    wait_until(is_current, "the follower has loaded the cluster")

    lab.ctl.write("secret.yml", _NEW_SECRET)
    lab.kubectl("-n", "kube-system", "create", "-f", "secret.yml")
    new, _command = install()
    assert new != old and is_valid(old)
    lab.kubectl("-n", "kube-system", "delete", "secret", "nodenet-follow")
    wait_until(lambda: not is_valid(old), "the old token is refused")
    renewed = time.monotonic() + _WATCH_SECONDS

    # With an RSA key, a new Secret with the old name would make the old token valid again.
    assert install()[0] == new
    wait_until(lambda: time.monotonic() > renewed, "the follower has renewed its watches")
    assert is_valid(new) and not is_valid(old) and is_current()
    assert "The rules stay as they are" not in (lab.ctl.folder / "node1-follow.log").read_text()
