# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the variables of a host where Ansible connects to. ``same_machines.py`` compares the hosts."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from ipaddress import IPv6Address, ip_address
from typing import Any, NamedTuple

import ansible.constants as C
from ansible.errors import AnsibleError

from ..runtime.templating import evaluate

SSH, LOCAL, NAMESPACE, SSH_PORT = "ssh", "local", "network namespace", "22"
_SSH_PLUGINS = ("ssh", "smart", "paramiko", "paramiko_ssh")
#: For each plugin that enters something by its name: what that is, and the variable with the name.
_NAMED = {"netns": (NAMESPACE, "ansible_netns_name"), "docker_api": ("docker container", "ansible_docker_host"),
          **{plugin: (f"{plugin} container", f"ansible_{plugin}_host")
             for plugin in ("docker", "podman", "lxc", "lxd", "incus")}}
#: Other variables with which one address can lead to different machines.
_OF_ROUTE = ("ansible_ssh_executable", "ansible_paramiko_proxy_command", "mitogen_via")
#: The same among the options of ssh, and the names for its flags. ``-F`` has none.
_ROUTE_OPTIONS = ("proxyjump", "proxycommand", "bindaddress", "bindinterface", "file", "tag")
_FLAGS = {"J": "proxyjump", "b": "bindaddress", "B": "bindinterface", "F": "file", "P": "tag", "p": "port"}
#: Finds the flag and its value in ``-J``, ``-Jbastion`` or ``-CoPort=22``.
_flag_with_value = re.compile(r"-[46AaCfGgKkMNnqsTtVvXxYy]*([BbcDEeFIiJLlmOoPpQRSWw])(.*)", re.DOTALL).fullmatch
_SAVED_FILES = ("kube_nat_saves", "calico_nat_saves")
_NODE_NAMES = ("kube_nat_node_name", "calico_nat_node_name", "node_name", "kube_override_hostname")
#: Returns the value of the first of some variables that has one; empty if none has.
_First = Callable[..., str]


class Destination(NamedTuple):
    """Where Ansible connects to for one host."""

    #: ``SSH``, ``LOCAL``, ``NAMESPACE`` or a kind of container.
    kind: str
    #: An address or a name, in one spelling.
    address: str = ""
    port: str = ""
    #: A hash of the jump host and similar settings, which can have passwords; empty without any.
    route: str = ""
    #: The name that the variables give its Node; empty if they leave that to the host's name, None if it is unknown.
    node_name: str | None = ""


def read_destination(raw: Mapping[str, Any], templar: Any, connection: str = SSH) -> Destination | None:
    """Return the destination of a host; None if its variables or its connection plugin do not tell.

    ``templar`` has the variables ``raw``. ``connection``: the plugin of a host without ``ansible_connection``.
    """
    def first(*names: str) -> str:
        values = (evaluate(templar, raw[name]) for name in names if name in raw)
        return next((str(value) for value in values if value), "")

    try:
        plugin = (first("ansible_connection") or connection).rpartition(".")[2]
        if plugin in _SSH_PLUGINS:
            return _over_ssh(first, plugin)
        if plugin in _NAMED:
            kind, variable = _NAMED[plugin]
            settings = [name for name in sorted(map(str, raw))
                        if name.startswith(f"{variable.rpartition('_')[0]}_") and name != variable]
            return Destination(kind, first(variable, "ansible_host", "inventory_hostname"),
                               route=_digest({name: first(name) for name in settings}))
        # With saved files, the controller only stands in for the host.
        return Destination(LOCAL) if plugin == LOCAL and not first(*_SAVED_FILES) else None
    except (AnsibleError, ValueError):
        # A value needs facts or a vault password, or is invalid. The tasks of that host report it.
        return None


def _over_ssh(first: _First, plugin: str) -> Destination:
    def setting(name: str) -> str:
        of_paramiko = [f"ansible_paramiko_{name}"] if plugin.startswith("paramiko") else []
        return first(*of_paramiko, f"ansible_ssh_{name}", f"ansible_{name}")

    # This is the order of Ansible's command line. Of two values, ssh takes the first.
    port = setting("port") or C.DEFAULT_REMOTE_PORT
    given = [*_ssh_options(first("ansible_ssh_args")), *([("port", str(port))] if port else ()),
             *_ssh_options(first("ansible_ssh_common_args")), *_ssh_options(first("ansible_ssh_extra_args"))]
    options = dict(reversed(given))
    address = setting("host") or first("inventory_hostname")
    route = {**{name: options.get(name, "") for name in _ROUTE_OPTIONS}, **{name: first(name) for name in _OF_ROUTE}}
    try:
        node_name: str | None = first(*_NODE_NAMES)
    except AnsibleError:
        node_name = None
    return Destination(SSH, _one_spelling(options.get("hostname", "%h").replace("%h", address)),
                       str(int(options.get("port", SSH_PORT))), _digest(route), node_name)


def _ssh_options(arguments: str) -> Iterator[tuple[str, str]]:
    """Yield names and values, such as ``proxyjump`` for ``-J a`` and ``-o "ProxyJump a"``. Raises ``ValueError``."""
    words = iter(shlex.split(arguments))
    for word in words:
        if match := _flag_with_value(word):
            flag, value = match[1], match[2] or next(words, "")
            if flag == "o":
                name, *rest = re.split(r"\s*=\s*|\s+", value.strip(), maxsplit=1)
                yield name.lower(), " ".join("".join(rest).split())
            elif flag in _FLAGS:
                yield _FLAGS[flag], value


def _digest(settings: Mapping[str, str]) -> str:
    given = {name: value for name, value in settings.items() if value.lower() not in ("", "none")}
    return hashlib.sha256(repr(given).encode()).hexdigest() if given else ""


def _one_spelling(text: str) -> str:
    try:
        address = ip_address(text.strip().strip("[]"))
    except ValueError:
        name = text.strip().lower().rstrip(".")
        return "127.0.0.1" if name == "localhost" else name
    return str(address.ipv4_mapped or address) if isinstance(address, IPv6Address) else str(address)
