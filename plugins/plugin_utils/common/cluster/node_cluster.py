# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether ``node_cluster`` is the one source of all hosts."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_list

from ....module_utils.cluster.file import ClusterFileError
from ..files import sha256_in_name
from ..terminal import show_warning
from ..variables.host_variables import variables_by_host
from ..variables.settings import Variables, cluster_paths
from .sources import find_on_controller

_OTHER_SOURCES = ("nodenet_cluster_file", "nodenet_cluster_objects", "nodenet_cluster_api")


def shared_files(action: Any, variables: Variables) -> list[str]:
    """Return the files in ``node_cluster`` if they exist, and all hosts of the play have the same; otherwise none."""
    paths = _files(variables)
    if not paths or any(_files(of_host) != paths for _host, of_host in variables_by_host(variables)):
        return []
    try:
        return list(find_on_controller(action, "cluster", cluster_paths(variables.get("node_cluster"), variables)))
    except ClusterFileError:
        # Each host reports this.
        return []


def warn_if_replaced(variables: Variables, source: Mapping[str, Any]) -> None:
    """Warn if ``node_cluster`` has another cluster than ``source``, which the run reads."""
    if not {"node_cluster", *_OTHER_SOURCES}.isdisjoint(variables.extra):
        return
    paths, files = _files(variables), source.get("file") or ()
    if not paths or sorted(paths) == sorted(files) or any(map(sha256_in_name, [*paths, *files])):
        return
    name = next((name for name in _OTHER_SOURCES if variables.raw.get(name) is not None), "the inventory plugin")
    show_warning(f"node_cluster: {', '.join(paths)} is ignored, because this run reads the cluster of "
                 f"{name}. Remove one of the two")


def _files(variables: Variables) -> list[str]:
    """Return the real paths on the controller. The task of a module reports an invalid variable."""
    try:
        if variables.is_on("kube_nat_remote_src") or variables.is_on("calico_nat_remote_src"):
            return []
        paths = cluster_paths(variables.get("node_cluster"), variables)
    except (AnsibleError, ValueError):
        return []
    return list(map(os.path.realpath, check_type_list(paths))) if paths and isinstance(paths, (str, list)) else []
