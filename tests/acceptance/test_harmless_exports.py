# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Harmless histories of a cluster as pull requests, in real containers. ``make acceptance`` runs this."""

from __future__ import annotations

import json
import os
import subprocess

import pytest
from support.generators.harmless_histories import pull_request
from support.harness.ci_jobs import commit, git
from support.samples.user_repository import write_files

pytestmark = pytest.mark.timeout(1500)


def files_of(revision):
    return {"cluster.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": revision.items}),
            "inventory.yml": json.dumps({"nodes": {"hosts": revision.hosts}})}


@pytest.mark.parametrize("seed", range(5))
def test_a_harmless_history_passes(tmp_path, seed):
    base, change, events = pull_request(seed)
    subprocess.run(["ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init"], cwd=tmp_path, check=True,
                   stdin=subprocess.DEVNULL)
    write_files(tmp_path, {
        "site.yml": [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}],
        "molecule/nodenet/config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.json",
                                          **({"playbook": "site.yml"} if seed % 3 else {})}})
    git(tmp_path, "init", "--quiet", "--initial-branch=main")
    for revision in (base, change):
        write_files(tmp_path, files_of(revision))
        commit(tmp_path)
    done = subprocess.run(["molecule", "test", "-s", "nodenet", "--no-command-borders"], cwd=tmp_path, check=False,
                          stdin=subprocess.DEVNULL, env={**os.environ, "NODENET_BASE": "HEAD^"})
    review = (tmp_path / "molecule/nodenet/review.md").read_text()
    print(review)
    assert done.returncode == 0, events
    assert review.startswith("# Molecule has passed\n\n**The review has found "), events
