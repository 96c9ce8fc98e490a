# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the variables that turn a plan into a preview."""

from __future__ import annotations

import os
from typing import NamedTuple

from .resolver import resolve
from .settings import Variables

APPLIED, DELETED = "nodenet_proposed", "nodenet_proposed_deletions"
BASE, NAMESPACE = "nodenet_proposed_base", "nodenet_proposed_namespace"


class ManifestSources(NamedTuple):
    """The arguments of ``read_manifests`` that the user gives."""

    applied: list[str]
    deleted: list[str]
    namespace: str
    base: list[str]


def manifest_sources(variables: Variables) -> ManifestSources:
    """Return where the manifests of a preview are. Raises ``ValueError``."""
    applied, deleted, base = (resolve(variables, name) for name in (APPLIED, DELETED, BASE))
    if not applied and (base or not deleted):
        raise ValueError(f"{BASE if base else NAMESPACE} is set, but {APPLIED} is not. Set it to the manifests after "
                         "the change")
    return ManifestSources(applied, deleted, resolve(variables, NAMESPACE), base)


def preview_variable(variables: Variables) -> str:
    """Return the name of a variable that asks for a preview; empty if none does."""
    return next((name for name in (APPLIED, DELETED, BASE, NAMESPACE) if resolve(variables, name)), "")


def saves_path(variables: Variables) -> str:
    """Return the archive or directory with the states of the nodes; empty if there is none."""
    path = resolve(variables, "nodenet_saves")
    return os.path.realpath(os.path.expanduser(path)) if path else ""
