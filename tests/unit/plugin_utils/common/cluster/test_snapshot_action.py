# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the action ``cluster_snapshot`` refuses, writes and remembers."""

from __future__ import annotations

import gzip
import os
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleActionFail
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.task import Task
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.action.cluster_snapshot import ActionModule
from support.samples.builders import endpoint_slice, service
from support.samples.exports import exported, listed, services

POOL = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "pods"},
        "spec": {"cidr": "10.96.0.0/16"}}


def run(arguments, check=False):
    task, loader = Task(), DataLoader()
    task.action, task.args, task.check_mode = "metal.nodenet.cluster_snapshot", arguments, check
    connection = SimpleNamespace(_shell=SimpleNamespace(tmpdir=None))
    return ActionModule(task, connection, None, loader, Templar(loader), None).run(task_vars={})


@pytest.fixture
def dest(tmp_path):
    (tmp_path / "snapshots").mkdir(mode=0o700)
    return tmp_path / "snapshots"


def snapshot(dest, content, check=False, **arguments):
    file = dest.with_name("cluster")
    if content is not None:
        file.write_bytes(content)
    return run({"file": str(file), "dest": str(dest), **arguments}, check)


def refuses(message):
    return pytest.raises(AnsibleActionFail, match=re.escape(message))


REFUSED = {
    "absent": (None, "was not found"),
    "empty file": (b"", "is empty"),
    "truncated": (listed(*services(3))[:-30], "is not valid JSON"),
    "truncated gzip": (gzip.compress(listed(*services(3)))[:-20], "cannot be read"),
    "invalid JSON": (b'{"kind": "List", "items": [}', "is not valid JSON"),
    "empty list": (listed(), "contains no Node and no Service and no EndpointSlice. To export all objects: "
                             "ansible-playbook -i localhost, metal.nodenet.export"),
    "services only": (listed(*services(3)), "contains no Node and no EndpointSlice. To export all objects: ansible"),
    "a table": (b"NAME   TYPE        CLUSTER-IP   PORT(S)   AGE\nweb    ClusterIP   10.96.0.1    80/TCP    5d\n",
                "is a table, as kubectl get prints it by default. Add -o yaml"),
    "no service left": (listed(endpoint_slice("10.0.0.1")), "allow_empty"),
    "a key twice in YAML": (b"kind: List\nitems:\n- kind: Service\n  kind: Service\n", "key 'kind' appears twice"),
    "an object without a name": (listed(service(), {"kind": "Service", "metadata": {}}), "has no metadata.name"),
    "not an object": (listed(service(), "text"), "items[1] is not an object"),
}


@pytest.mark.parametrize("kind", REFUSED)
def test_invalid_input_is_refused_and_leaves_no_file(dest, kind):
    content, expected = REFUSED[kind]
    with refuses(expected):
        snapshot(dest, content)
    assert not list(dest.iterdir())


@pytest.mark.parametrize("mode", [0o777, 0o770], ids=oct)
def test_a_directory_that_others_can_write_to_is_refused(dest, mode):
    dest.chmod(mode)
    with refuses("other users can write to"):
        snapshot(dest, exported(1))


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a directory away")
def test_a_directory_of_another_user_is_refused(dest):
    os.chown(dest, 1234, 1234)
    with refuses("other users can write to"):
        snapshot(dest, exported(1))


def test_a_file_that_cannot_be_written_is_reported(dest):
    path = Path(snapshot(dest, exported(1))["path"])
    path.unlink()
    path.mkdir()
    with refuses(f"dest: {path}: Is a directory"):
        snapshot(dest, exported(1))


def test_old_snapshots_are_removed(dest):
    old = [dest / f"cluster-{number:064x}.json.gz" for number in range(1, 8)]
    for number, path in enumerate(old, 1):
        path.write_bytes(b"")
        os.utime(path, (number, number))
    newest = Path(snapshot(dest, exported(1))["path"])
    assert set(dest.glob("cluster-*")) == {*old[3:], newest}


def test_overlaps_are_warnings(dest, monkeypatch):
    warnings = []
    monkeypatch.setattr(Display(), "warning", warnings.append)
    ranges = {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
              "spec": {"cidrs": ["10.96.0.0/12"]}}
    text = "pool 10.96.0.0/16 (IPPool pods) is inside service CIDR 10.96.0.0/12 (ServiceCIDR kubernetes)"
    warned = snapshot(dest, exported(1, POOL, ranges))
    assert (warned["changed"], warned["overlaps"], warnings.count(text)) == (True, [text], 1)


def test_exactly_one_source_is_required(dest):
    with refuses("mutually exclusive"):
        snapshot(dest, exported(1), objects=[])
    with refuses("one of the following is required"):
        run({"dest": str(dest)})
