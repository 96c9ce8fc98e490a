# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checking, caching and removing cluster files on a node."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import (
    ClusterFile,
    read_input,
    remove_old_copies,
    with_one_file,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import ModuleOptions
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from support.samples.builders import service


def sent(folder: Path, *items: Any) -> dict[str, Any]:
    """Write a cluster file as the controller sends it. Return the parameters of the module."""
    data = compress_items(list(items))
    (folder / "sent.json.gz").write_bytes(data)
    return {"cluster": str(folder / "sent.json.gz"), "cluster_sha256": hashlib.sha256(data).hexdigest(),
            "state": "present", "state_dir": str(folder / "state")}


def read(params: dict[str, Any], warnings: list[str]) -> list[Any]:
    """Read the cluster file that the parameters name."""
    source = ClusterFile.of(ModuleOptions(**params))
    assert source
    return read_input(source, warnings)


def test_a_cluster_file_is_read_and_copied_to_the_cache(tmp_path: Path) -> None:
    params = sent(tmp_path, service())
    warnings: list[str] = []
    assert read(params, warnings) == [service()]
    kept = tmp_path / "state" / "cache" / (params["cluster_sha256"] + ".json.gz")
    assert kept.read_bytes() == (tmp_path / "sent.json.gz").read_bytes()
    assert read({**params, "cluster": str(kept)}, warnings) == [service()]
    assert warnings == []
    assert [path.name for path in kept.parent.iterdir()] == [kept.name]


@pytest.mark.parametrize("umask", [0o022, 0o002])
def test_a_copy_creates_a_private_state_directory(tmp_path: Path, umask: int) -> None:
    """A plan creates it in this way. Later runs would refuse a directory that the group can write to."""
    before = os.umask(umask)
    try:
        read(sent(tmp_path, service()), [])
    finally:
        os.umask(before)
    assert (tmp_path / "state").stat().st_mode & 0o777 == 0o700


def test_state_rendered_keeps_no_copy(tmp_path: Path) -> None:
    assert read({**sent(tmp_path, service()), "state": "rendered"}, []) == [service()]
    assert not (tmp_path / "state").exists()


def test_a_file_with_another_hash_is_refused(tmp_path: Path) -> None:
    params = sent(tmp_path, service())
    (tmp_path / "sent.json.gz").write_bytes(compress_items([]))
    with pytest.raises(ClusterFileError, match="has changed since it was sent"):
        read(params, [])


def test_the_hash_must_be_valid(tmp_path: Path) -> None:
    with pytest.raises(ClusterFileError, match="cluster_sha256: '../../x' is not a SHA-256"):
        read({**sent(tmp_path, service()), "cluster_sha256": "../../x"}, [])


def test_no_copy_is_removed_if_the_copies_in_use_are_unknown(tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    cache.mkdir()
    for number in range(5):
        (cache / f"{number:064x}.json.gz").write_bytes(b"")
    (tmp_path / "applied").write_text("")
    with pytest.raises(NotADirectoryError):
        remove_old_copies(StateDir(str(tmp_path)), "f" * 64)
    assert len(list(cache.iterdir())) == 5


def test_old_copies_and_old_temporary_files_are_removed(tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    cache.mkdir()
    for number in range(5):
        path = cache / f"{number:064x}.json.gz"
        path.write_bytes(b"")
        os.utime(path, (number, number))
    (cache / ".new-old").write_bytes(b"")
    os.utime(cache / ".new-old", (1, 1))
    (cache / ".new-now").write_bytes(b"")
    (cache / "foreign-file").write_bytes(b"")
    (tmp_path / "guard").mkdir()
    (tmp_path / "guard" / "snapshot.json").write_text(f'{{"applied": {{"x": {{"input": "{1:064x}"}}}}}}')
    remove_old_copies(StateDir(str(tmp_path)), f"{0:064x}")
    assert {path.name for path in cache.iterdir()} == {
        ".new-now", "foreign-file", *(f"{number:064x}.json.gz" for number in (0, 1, 3, 4))}


def test_an_empty_list_of_files_is_no_file() -> None:
    assert with_one_file({"cluster": []}) == with_one_file({"cluster": None}) == {"cluster": None}
