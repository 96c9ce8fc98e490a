# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the objects for an export from the API or from files."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ...module_utils.cluster.corrections import correction_items
from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.cluster.kept_fields import KEPT_FIELDS
from ...module_utils.cluster.listing import Listing
from ...module_utils.cluster.mistakes import find_mistakes
from ...module_utils.messages import first_names
from ...modules import cluster_snapshot
from ..common.arguments import documented_arguments, given_options
from ..common.cluster.api import ListExtras, read_api
from ..common.cluster.cluster_source import cluster_source
from ..common.cluster.sources import check_objects, load_cluster
from ..common.terminal import show_warning
from ..common.variables.resolver import given_value, resolve
from ..common.variables.settings import Variables
from .fields import FURTHER_RESOURCES
from .objects import kinds_in, lists_no_pods

_FILE, _API = "nodenet_cluster_file", "nodenet_cluster_api"


class ExportSource(NamedTuple):
    """What was read."""

    #: The files, or the URL of the API server.
    name: str
    items: list[dict[str, Any]]
    #: The kinds that were read, also the empty ones.
    kinds: set[str]
    #: Whether the source shows that the cluster has no Pod.
    has_no_pods: bool
    #: The kinds that the API server does not know. None for files, which cannot tell.
    unserved: set[str] | None = None
    #: Empty for the API server.
    paths: Sequence[str] = ()


def read_source(variables: Variables, target: str) -> ExportSource:
    """Read the files of an extra variable, or else the API. Raises ``ValueError``.

    A file that an inventory names is the input of the other playbooks, and usually the target of this one.
    """
    paths = cluster_source({"file": resolve(variables, _FILE)})["file"]
    if paths and _FILE in variables.extra:
        if _API in variables.extra and resolve(variables, _API) is not None:
            raise ValueError(f"{_FILE} and {_API} are both extra variables. Give only one source")
        return read_files(paths)
    if paths and target not in paths:
        show_warning(f"{_FILE}: {', '.join(paths)} is neither read nor written. To reduce that file, give the variable "
                     "with -e. To replace it, set nodenet_export_file")
    return read_server(_api_of(variables))


def read_files(paths: Sequence[str]) -> ExportSource:
    """Read files, directories and archives. Raises ``ClusterFileError``."""
    name = ", ".join(paths)
    if missing := [path for path in paths if not os.path.exists(path)]:
        raise ClusterFileError(f"{_FILE}: {missing[0]} was not found on the controller")
    items = load_cluster(paths)
    check_objects(name, items)
    # The export would lose a misspelled key, and no later run could refuse it.
    if misspelled := [text for correction in correction_items(items) for text in correction["texts"]]:
        raise ClusterFileError(f"{name}: {first_names(misspelled)}. Correct the file. Nothing was written")
    for warning in find_mistakes(items):
        show_warning(f"{name}: {warning}")
    return ExportSource(name, items, kinds_in(items), lists_no_pods(items), paths=paths)


def read_server(api: Mapping[str, Any]) -> ExportSource:
    """Read the API. ``api``: that option of ``cluster_snapshot``. Raises ``ValueError``."""
    spec = {_API: documented_arguments(cluster_snapshot.DOCUMENTATION)["api"]}
    checked = ArgumentSpecValidator(spec).validate(given_options(spec, {_API: api}))
    if checked.error_messages:
        raise ValueError(f"{_API}: {'; '.join(checked.error_messages)}")
    # Ansible's strings and lists are subclasses, which the Kubernetes client does not accept.
    options = json.loads(json.dumps(checked.validated_parameters[_API], default=str))
    extras = ListExtras(with_managers=(*KEPT_FIELDS, "Namespace"),
                        further=FURTHER_RESOURCES if api.get("kinds") is None else {})
    warnings: list[str] = []
    listings: dict[str, Listing] = {}
    unserved: set[str] = set()
    server, items = read_api(**options, warnings=warnings, listings=listings, extras=extras, unserved=unserved)
    for warning in warnings:
        show_warning(warning)
    check_objects(server, items)
    return ExportSource(server, items, set(listings), "Pod" in listings, unserved)


def _api_of(variables: Variables) -> Mapping[str, Any]:
    """Return the connection of the controller, or else that of the inventory's nodes, which the other playbooks use."""
    own: Mapping[str, Any] | None = resolve(variables, _API)
    if own is not None:
        return own
    connections = []
    for host in variables.raw["groups"]["all"]:
        of_host = variables.raw["hostvars"][host]
        api = given_value(_API, of_host.get(_API))
        if api is None:
            api = (of_host.get("nodenet_inventory_cluster") or {}).get("api")
        if api is not None and api not in connections:
            connections.append(api)
    if len(connections) > 1:
        raise ValueError(f"{_API}: the hosts of the inventory have different values. Give one with -e")
    return connections[0] if connections else {}
