# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Combines what several sources tell about kube-proxy's options and version."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr

LAYOUT = "layout"
#: The documented defaults, which are those of kube-proxy.
DEFAULTS: dict[str, Any] = {"detect_local": None, "masquerade_all": False, "masquerade_bit": 14,
                            "nodeport_addresses": [], "localhost_nodeports": True}
_DEFAULT = "default"
_minor = re.compile(r"v?1\.(\d{1,3})(?!\d)").match


class Source(NamedTuple):
    """Something that tells options of kube-proxy."""

    #: Shown in the module's result.
    name: str
    #: The module options that it tells.
    options: Mapping[str, Any]
    #: The versions that agree with it, the oldest first. Empty if it does not tell the version.
    versions: Sequence[str] = ()

    def without(self, names: Collection[str]) -> Source:
        """Return a source that tells nothing about these options."""
        return Source(self.name, {name: value for name, value in self.options.items() if name not in names},
                      () if LAYOUT in names else self.versions)


def combine(names: Collection[str], sources: Sequence[Source]) -> tuple[dict[str, dict[str, Any]], list[str]]:
    """Return value and source of each of the options ``names``, and warnings about sources that contradict each other.

    The first source that tells an option wins.
    """
    detected: dict[str, dict[str, Any]] = {}
    warnings: list[str] = []
    if LAYOUT in names:
        versions, origin = possible_versions(sources, warnings)
        detected[LAYOUT] = {"value": versions[-1], "source": origin}
    for name, default in DEFAULTS.items():
        if name not in names:
            continue
        value, origin = default, ""
        for source in sources:
            if name not in source.options:
                continue
            if not origin:
                value, origin = source.options[name], source.name
            elif source.options[name] != value:
                warnings.append(_conflict(name, value, origin, source.options[name], source.name))
        detected[name] = {"value": value, "source": origin or _DEFAULT}
    return detected, warnings


def possible_versions(sources: Sequence[Source], warnings: list[str]) -> tuple[list[str], str]:
    """Return the versions that agree with the sources, and the name of the source that decides.

    A source that contradicts those before it is ignored, with a warning.
    """
    versions, origin = list(PROXY_VERSIONS), _DEFAULT
    for source in sources:
        common = [version for version in versions if version in source.versions]
        if source.versions and not common:
            warnings.append(_conflict(LAYOUT, versions[-1], origin, source.versions[-1], source.name))
        elif source.versions and len(common) < len(versions):
            versions, origin = common, source.name
    return versions, origin


def supported_versions(text: str, warnings: list[str]) -> list[str]:
    """Return the supported version for a version such as ``v1.37.2``, in a list; an empty list if it is unknown."""
    found = _minor(text)
    if found is None:
        return []
    names = list(PROXY_VERSIONS)
    oldest = int(names[0].split(".")[1])
    version = names[max(0, min(len(names) - 1, int(found[1]) - oldest))]
    if version != f"1.{found[1]}":
        warnings.append(f"{LAYOUT}: kube-proxy 1.{found[1]} is not supported. The rules of {version} are used")
    return [version]


def _conflict(option: str, value: object, origin: str, other: object, other_origin: str) -> str:
    return (f"{option}: {short_repr(value)} is used ({origin}), but the {other_origin} has {short_repr(other)}. "
            f"Set {option} if that is wrong")
