# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds our variables in the ``group_vars`` and ``host_vars`` beside ``site.yml``, which our playbooks do not get."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ansible.errors import AnsibleError

from ....module_utils.messages import first_names
from ..terminal import show_warning
from .host_variables import variables_by_host
from .protections import may_be_meant_for, would_protect
from .settings import Variables
from .site import is_our_playbook, site_directories
from .unknown_variables import is_public, misspelled, without_used

_ADVICE = ("Ansible does not load group_vars and host_vars beside your playbooks for the playbooks of a collection. "
           "Move them beside the inventory")


class Unloaded(NamedTuple):
    """A variable whose value in a file has not reached a host."""

    path: str
    name: str
    is_protection: bool


class _VariableFile(NamedTuple):
    path: str
    hosts: frozenset[str]
    #: Only the variables of the collection, and misspelled ones.
    values: Mapping[str, Any]


def check_unloaded(variables: Variables, loader: Any, refuses: bool = False) -> None:
    """Warn about each file. With ``refuses``, raise ``ValueError`` if one would have protected the window."""
    unloaded = _find_unloaded(variables, loader) if is_our_playbook(variables.raw.get("playbook_dir")) else []
    for text in _by_file(unloaded):
        show_warning(f"{text}, but this run does not use that. {_ADVICE}")
    protections = [variable for variable in unloaded if variable.is_protection]
    if refuses and protections:
        raise ValueError(f"{'; '.join(_by_file(protections))}. That would protect this window, but {_ADVICE}. No node "
                         "was changed")


def _by_file(unloaded: list[Unloaded]) -> Iterator[str]:
    for path in dict.fromkeys(variable.path for variable in unloaded):
        names = sorted({variable.name for variable in unloaded if variable.path == path})
        yield f"{path} sets {first_names(names)}"


def _find_unloaded(variables: Variables, loader: Any) -> list[Unloaded]:
    files = list(_variable_files(variables, loader))
    if not files:
        return []
    unloaded: dict[Unloaded, None] = {}
    for host, of_host in variables_by_host(variables):
        last_files = {name: file for file in files if host in file.hosts for name in file.values}
        for name, file in last_files.items():
            meant = dict(misspelled([name])).get(name, name)
            # An extra variable would win anyway.
            if meant not in variables.extra and file.values[name] != of_host.raw.get(name):
                is_protection = would_protect(meant, file.values[name], of_host.raw.get(meant)) and (
                    name == meant or may_be_meant_for(meant, file.values[name]))
                unloaded[Unloaded(file.path, name, is_protection)] = None
    return list(unloaded)


def _variable_files(variables: Variables, loader: Any) -> Iterator[_VariableFile]:
    """Yield the files with our variables for hosts of the play. Later ones have precedence."""
    sources = variables.get("ansible_inventory_sources") or ()
    inventories = [source if os.path.isdir(source) else os.path.dirname(source)
                   for source in sources if os.path.exists(source)]
    for kind in ("group_vars", "host_vars"):
        loaded = {os.path.realpath(os.path.join(folder, kind)) for folder in inventories}
        for folder in (os.path.join(site, kind) for site in site_directories()):
            if os.path.isdir(folder) and os.path.realpath(folder) not in loaded:
                yield from _files_in(folder, _entities(kind, variables), loaded, loader)


def _files_in(folder: str, entities: Mapping[str, frozenset[str]], loaded: set[str],
              loader: Any) -> Iterator[_VariableFile]:
    """Yield the files of a directory to which none of the ``loaded`` directories has a link."""
    for entity, hosts in entities.items():
        linked = {os.path.realpath(path) for other in loaded for path in loader.find_vars_files(other, entity)}
        for path in loader.find_vars_files(folder, entity):
            if os.path.realpath(path) not in linked and (values := _our_variables(loader, path)):
                yield _VariableFile(path, hosts, values)


def _entities(kind: str, variables: Variables) -> dict[str, frozenset[str]]:
    """Return the hosts of the play for each name of a file. A parent group is at least as large as its children."""
    hosts = frozenset(variables.get("ansible_play_hosts_all"))
    if kind == "host_vars":
        return {host: frozenset([host]) for host in sorted(hosts)}
    groups = variables.get("groups")
    names = sorted(groups, key=lambda name: (name != "all", -len(groups[name]), name))
    return {name: members for name in names if (members := hosts.intersection(groups[name]))}


def _our_variables(loader: Any, path: str) -> dict[str, Any]:
    try:
        content = loader.load_from_file(path, unsafe=True)
    except (AnsibleError, OSError):
        # The error could quote a secret.
        show_warning(f"{path} is not valid YAML or cannot be decrypted. If it has variables of metal.nodenet, "
                     f"this run does not use them. {_ADVICE}")
        return {}
    if not isinstance(content, Mapping):
        return {}
    near_misses = without_used(dict(misspelled(content)), content)
    return {name: value for name, value in content.items() if name in near_misses or is_public(str(name))}
