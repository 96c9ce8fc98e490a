# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the controller's cache for bytecode, templates and the archive."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common import code_cache
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node import agent_archive
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page import render
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.bytecode import BytecodeFinder

PLUGINS = "ansible_collections.metal.nodenet.plugins"
PRINT_COMPILED = f"""import sys
from ansible.plugins.loader import init_plugin_loader
init_plugin_loader()
sys.addaudithook(lambda event, arguments: event == "compile" and print(arguments[1]))
import {PLUGINS}.action, {PLUGINS}.module_utils.messages"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(code_cache, "FOLDER", str(tmp_path / "cache"))
    return tmp_path / "cache"


def replace_unnoticed(path: Path, text: str) -> None:
    """Edit a file, and keep its size and time."""
    status = path.stat()
    path.write_text(text)
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
    assert path.stat().st_size == status.st_size


def test_only_the_first_run_compiles(tmp_path):
    environment = {**os.environ, "ANSIBLE_HOME": str(tmp_path)}
    outputs = [subprocess.run([sys.executable, "-c", PRINT_COMPILED], env=environment, capture_output=True, text=True,
                              check=True).stdout for _run in range(2)]
    assert ["module_utils/messages.py" in output for output in outputs] == [True, False]


def test_an_edited_module_is_compiled_again(tmp_path):
    def value() -> int:
        name, names = f"{PLUGINS}.example", {}
        exec(BytecodeFinder().find_spec(name, [str(tmp_path)]).loader.get_code(name), names)
        return names["VALUE"]

    (tmp_path / "example.py").write_text("VALUE = 1")
    assert [value(), value()] == [1, 1]
    replace_unnoticed(tmp_path / "example.py", "VALUE = 2")
    assert value() == 2
    assert not (tmp_path / "__pycache__").exists()
    assert BytecodeFinder().find_spec("ansible_collections.other.one.plugins.example", [str(tmp_path)]) is None


def test_an_edited_template_is_compiled_again(tmp_path):
    def page() -> str:
        render._environment.cache_clear()
        return render.render_template(tmp_path / "example.j2", text="<")

    (tmp_path / "example.j2").write_text("1 {{ text }}")
    assert [page(), page()] == ["1 &lt;", "1 &lt;"]
    replace_unnoticed(tmp_path / "example.j2", "2 {{ text }}")
    assert page() == "2 &lt;"


def test_the_archive_is_packed_again_only_after_an_edit(tmp_path, monkeypatch):
    source, build = tmp_path / "modules/example.py", agent_archive.agent_archive.__wrapped__
    source.parent.mkdir()
    source.write_text("VALUE = 1")
    monkeypatch.setattr(agent_archive, "_PLUGINS", str(tmp_path))
    first = build()
    with monkeypatch.context() as without_packing:
        without_packing.delattr(agent_archive, "_packed")
        assert build() == first
    replace_unnoticed(source, "VALUE = 2")
    assert b"VALUE = 2" in build()[0]


@pytest.mark.parametrize(("spoil", "expected"), [
    (lambda file: None, b"kept"),
    (lambda file: file.write_bytes(file.read_bytes()[:-1]), b"new"),
    (lambda file: file.write_bytes(b""), b"new"),
    (lambda file: file.chmod(0o620), b"new"),
    (lambda file: file.parent.chmod(0o707), b"new"),
    (lambda file: file.parent.symlink_to(file.parent.rename(file.parent.with_name("other"))), b"new")],
    ids=["intact", "cut", "empty", "writable file", "writable folder", "link"])
def test_only_a_whole_and_private_file_is_used(folder, spoil, expected):
    code_cache.cached_bytes("name", b"source", lambda: b"kept")
    spoil(folder / "name")
    assert code_cache.cached_bytes("name", b"source", lambda: b"new") == expected


def test_the_cache_of_another_user_is_neither_read_nor_written(folder, monkeypatch):
    code_cache.cached_bytes("name", b"source", lambda: b"kept")
    monkeypatch.setattr(os, "geteuid", lambda: folder.stat().st_uid + 1)
    assert code_cache.cached_bytes("name", b"source", lambda: b"new") == b"new"
    assert (folder / "name").read_bytes().endswith(b"kept")


def test_a_home_that_cannot_be_written_is_no_error(folder):
    folder.touch()
    assert code_cache.cached_bytes("name", b"source", lambda: b"new") == b"new"
