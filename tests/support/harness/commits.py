# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Other versions of the collection, from the history of this checkout."""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support.harness.playbooks import PlaybookRun

#: Tests of an upgrade under traffic start with this release.
PREVIOUS_RELEASE = "b4ca0c25"
_TOP = Path(__file__).resolve().parents[3]


def export_collection(commit: str, collections: Path) -> Path:
    """Write the collection of a commit below a directory for ``ANSIBLE_COLLECTIONS_PATH``, and return its path."""
    tree = collections / "ansible_collections/metal/nodenet"
    tree.mkdir(parents=True)
    archive = subprocess.check_output(["git", "-C", _TOP, "archive", commit])
    subprocess.run(["tar", "-x", "-C", tree], check=True, input=archive)
    return tree


def cached_collections(commit: str) -> Path:
    """Return such a directory in the virtual environment. With a constant path, Ansible compiles its code only once."""
    name = subprocess.check_output(["git", "-C", _TOP, "rev-parse", "--verify", commit], text=True).strip()
    collections = Path(sys.prefix, "commits", name)
    collections.parent.mkdir(exist_ok=True)
    with open(collections.parent / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (collections / "complete").exists():
            shutil.rmtree(collections, ignore_errors=True)
            export_collection(name, collections)
            (collections / "complete").touch()
    return collections


def run_release(commit: str, folder: Path, *arguments: str) -> PlaybookRun:
    """Run ``ansible-playbook`` with the collection of a commit, and with ``folder/inventory.yml``."""
    _require(commit)
    # run_ansible would keep one server for each release until the last test.
    done = subprocess.run(
        [sys.executable, "-m", "ansible", "playbook", "-i", "inventory.yml", *arguments], cwd=folder,
        env={**os.environ, "ANSIBLE_PIPELINING": "True",
             "ANSIBLE_COLLECTIONS_PATH": f"{cached_collections(commit)}:{sys.prefix}/collections"},
        stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def _require(commit: str) -> None:
    if subprocess.call(["git", "-C", _TOP, "cat-file", "-e", commit], stderr=subprocess.DEVNULL):
        pytest.skip(f"this clone lacks the commit {commit}")
