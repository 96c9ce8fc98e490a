# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tell whether k3s or kubelite runs the kube-proxy that it contains.

Its options do not tell: k3s hides its command line, and an agent learns from its server that kube-proxy is disabled.
Neither do the rules, which may have been flushed. But kube-proxy always listens for health checks and metrics.
"""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Collection, Iterator
from contextlib import suppress

_DEFAULT_PORTS = (10249, 10256)
#: Where k3s gets its options from, apart from files that its options name.
_OPTION_FILES = ("/etc/rancher/k3s/config.yaml", "/etc/rancher/k3s/config.yaml.d/*", "/etc/systemd/system/k3s*.service",
                 "/etc/systemd/system/k3s*.service.d/*", "/etc/init.d/k3s*")
_LISTEN = "0A"
_MAX_CHARACTERS, _MOST_FILES = 1 << 16, 50
_ports = re.compile(r"""(?i)(?:metrics|healthz)-?bind-?address[=:\0 "']+[\w.:\[\]]{0,64}:(\d{1,5})\b""").findall
_named_files = re.compile(r"""(?:\bconfig|proxy-args-file|\0-c)[=\0 ](/[^\0\s"',\]]+)""").findall


def runs_proxy(pid: str) -> bool:
    """Return whether a process listens on a port of kube-proxy, or whether that cannot be read."""
    try:
        sockets = set(_listeners({*_DEFAULT_PORTS, *_configured_ports(pid)}))
        # Cilium can answer on the port for health checks, so the owner matters.
        for descriptor in os.listdir(f"/proc/{pid}/fd") if sockets else ():
            with suppress(FileNotFoundError):
                if os.readlink(f"/proc/{pid}/fd/{descriptor}") in sockets:
                    return True
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return False


def _listeners(ports: Collection[int]) -> Iterator[str]:
    """Yield the TCP sockets that listen on one of the ports, as the links in /proc/PID/fd name them."""
    for name in ("tcp", "tcp6"):
        with suppress(FileNotFoundError), open(f"/proc/thread-self/net/{name}", encoding="ascii") as file:
            file.readline()
            for fields in map(str.split, file):
                if fields[3] != _LISTEN:
                    # The kernel lists them first, and a node can have very many connections.
                    break
                if int(fields[1].rpartition(":")[2], 16) in ports:
                    yield f"socket:[{fields[9]}]"


def _configured_ports(pid: str) -> Iterator[int]:
    root = f"/proc/{pid}/root"
    paths = [f"/proc/{pid}/cmdline", *(path for pattern in _OPTION_FILES for path in glob.glob(root + pattern))]
    for _count in range(_MOST_FILES):
        if not paths:
            return
        text = _text(paths.pop(0))
        yield from map(int, _ports(text))
        for path in _named_files(text):
            paths += [root + path, *glob.glob(glob.escape(root + path) + ".d/*")]


def _text(path: str) -> str:
    # Opening a pipe or a device could block.
    if os.path.isfile(path):
        with suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
            return file.read(_MAX_CHARACTERS)
    return ""
