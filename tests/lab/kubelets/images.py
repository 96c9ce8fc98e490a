# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Assembles container images from files of the real machine, so that nothing is pulled."""

from __future__ import annotations

import hashlib
import io
import json
import platform
import re
import subprocess
import tarfile
import tempfile
from collections.abc import Mapping
from pathlib import Path

from lab.kubelets.programs import unpacked
from lab.machine import SYSTEM_PATH

_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
#: These are links into /usr, as on Debian.
_MERGED = ("bin", "sbin", "lib", "lib64")
_IDLE = ["sh", "-c", "trap exit TERM; while :; do sleep 86400 & wait; done"]


def write_image(archive: Path, name: str, files: Mapping[str, str | Path]) -> None:
    """Write an image in the format of ``docker save``, with busybox, ``files`` and the libraries that they need.

    ``files`` has files or directories of the real machine by their absolute path in the image.
    """
    with tempfile.NamedTemporaryFile(dir=archive.parent) as layer, tarfile.open(archive, "w") as image:
        _write_layer(Path(layer.name), files)
        digest = hashlib.file_digest(layer, "sha256").hexdigest()
        image.add(layer.name, "layer.tar")
        _add_text(image, "config.json", json.dumps({
            "architecture": _ARCHITECTURES[platform.machine()], "os": "linux",
            "config": {"Env": [f"PATH=/usr/local/bin:{SYSTEM_PATH}"], "Cmd": _IDLE},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
        _add_text(image, "manifest.json",
                  json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]))


def _write_layer(path: Path, files: Mapping[str, str | Path]) -> None:
    busybox = unpacked("busybox")
    sources = {"/usr/bin/busybox": busybox, **files, **{library: library for library in _libraries(files)}}
    contents = {_in_usr(target): source for target, source in sources.items()}
    commands = subprocess.run([busybox, "--list"], capture_output=True, text=True, check=True).stdout.split()
    with tarfile.open(path, "w", dereference=True) as layer:
        for folder in ("usr", *(f"usr/{name}" for name in _MERGED), "etc", "root"):
            _add_entry(layer, folder, tarfile.DIRTYPE)
        _add_entry(layer, "tmp", tarfile.DIRTYPE, mode=0o1777)
        for folder in _MERGED:
            _add_entry(layer, folder, tarfile.SYMTYPE, link=f"usr/{folder}")
        for command in commands:
            if f"usr/bin/{command}" not in contents:
                _add_entry(layer, f"usr/bin/{command}", tarfile.SYMTYPE, link="busybox")
        _add_text(layer, "etc/passwd", "root:x:0:0::/root:/bin/sh\n")
        for target, source in contents.items():
            layer.add(source, target)


def _libraries(files: Mapping[str, str | Path]) -> list[str]:
    """Return the shared libraries that the programs and libraries among the files load."""
    # ldd does not name the loader of a program that needs nothing else. It names that of the shell.
    sources = [Path(source) for source in ("/bin/sh", *files.values())]
    paths = [path for source in sources for path in (source.rglob("*.so") if source.is_dir() else [source])]
    # ldd fails if a file is static or no program, but lists the libraries of the others.
    listing = subprocess.run(["ldd", *paths], capture_output=True, text=True, check=False).stdout
    assert "not found" not in listing, listing
    return sorted(set(re.findall(r"\s(/\S+) \(0x", listing)))


def _in_usr(path: str) -> str:
    """Return the name in the layer, which must not lead through a link."""
    name = path.lstrip("/")
    return f"usr/{name}" if name.partition("/")[0] in _MERGED else name


def _add_entry(archive: tarfile.TarFile, name: str, kind: bytes, mode: int = 0o755, link: str = "") -> None:
    entry = tarfile.TarInfo(name)
    entry.type, entry.mode, entry.linkname = kind, mode, link
    archive.addfile(entry)


def _add_text(archive: tarfile.TarFile, name: str, text: str) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(text.encode())
    archive.addfile(entry, io.BytesIO(text.encode()))
