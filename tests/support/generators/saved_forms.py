# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What shells, editors and archivers do to files."""

from __future__ import annotations

import gzip
import io
import tarfile
import textwrap
import zipfile

#: Changes to a text that must not change its meaning.
EDITS = {
    "plain": lambda text: text,
    "crlf": lambda text: text.replace("\n", "\r\n"),
    "terminal in a terminal": lambda text: text.replace("\n", "\r\r\n"),
    "trailing space": lambda text: text.replace("\n", "  \n"),
    "spaces": lambda text: text.expandtabs(3),
    "indented": lambda text: textwrap.indent(text, "    "),
    "no last line feed": lambda text: text.rstrip(),
}
#: Text before and after the content.
SURROUNDINGS = {
    "prompt": ("root@node1:~# command --token=hidden\n", "root@node1:~# \n"),
    "other prompts": ("[admin@node1 ~]$ sudo -i\nPS C:\\Users> command\n$ command\n", ""),
    "sudo": ("sudo: unable to resolve host node1: Name or service not known\n", ""),
    "kubectl": ("Warning: old\nE1224 10:00:00.000000 42 memcache.go:287] no list: unavailable\n", ""),
    "ssh": ("", "Connection to 192.0.2.11 closed.\n"),
    "markdown": ("```text\n", "```\n"),
}
ENCODINGS = {**{name: lambda text, name=name: text.encode(name)
                for name in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32")},
             "gzip": lambda text: gzip.compress(text.encode("utf-16"))}
PACKINGS = ("", ".tar", ".tar.gz", ".tar.xz", ".zip")


def pack_files(path, files, packing=""):
    """Write files, given by name, to a directory or an archive. Return its path."""
    path = path.with_name(path.name + packing)
    files = {name: data.encode() if isinstance(data, str) else data for name, data in files.items()}
    if packing == ".zip":
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, data in files.items():
                archive.writestr(name, data)
    elif packing:
        with tarfile.open(path, f"w:{packing[5:]}") as archive:
            for name, data in files.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(data)
                archive.addfile(entry, io.BytesIO(data))
    else:
        for name, data in files.items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_bytes(data)
    return str(path)
