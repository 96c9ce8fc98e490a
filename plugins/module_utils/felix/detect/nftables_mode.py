# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells whether Felix changes to nftables together with kube-proxy."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...node_state.state import NodeState
from ..versions import calico_version, supported_version
from .sources import LOCAL_SOURCES, Configuration, of_cluster


def configured_mode(configuration: Configuration) -> str:
    """Return NFTablesMode in lower case, or its default. It is empty if that depends on an unknown version."""
    mode: str = configuration.read("nftablesmode").value
    version = supported_version(configuration.read("calicoversion").value)
    if mode or version is None:
        return mode
    return "auto" if calico_version(version).follows_kube_proxy else "disabled"


def nftables_mode(node: NodeState, objects: Sequence[Any], node_name: str) -> tuple[str | None, str]:
    """Return the parameter NFTablesMode of the Felix on this node: ``auto``, ``enabled`` or ``disabled``.

    The result is empty if neither the parameter nor the version of Calico is known, and None if Felix does not run.
    The second result is ``environment`` or ``operator`` if that overrides the FelixConfiguration.
    """
    felix = node.programs(FELIX_PROGRAMS)
    if not felix:
        return None, ""
    warnings: list[str] = []
    configuration = Configuration([*node.read(LOCAL_SOURCES), *of_cluster(objects, node_name, warnings)], warnings)
    mode = configured_mode(configuration)
    if "operator" in configuration.read("clustertype").value.split(","):
        return mode, "operator"
    return mode, "environment" * bool(Configuration(node.read(LOCAL_SOURCES), warnings).read("nftablesmode").value)
