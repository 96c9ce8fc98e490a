# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Combines what several sources tell about kube-proxy's version."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from ...messages import short_repr
from ...option_table import AUTO
from ...reconcile.origin import Origin
from ..arguments import FEATURE_GATES, ProxyParams
from ..versions import PROXY_VERSIONS

LAYOUT = "layout"
#: The other detected options, with their defaults. ``gates.py`` finds the feature gates.
DEFAULTS = {name: entry.default for name, entry in ProxyParams.table().items()
            if entry.is_detected and name != FEATURE_GATES}
_MINORS = [name for name, version in PROXY_VERSIONS.items() if not version.patches]
NEWEST_MINOR = int(_MINORS[-1].partition(".")[2])
_version = re.compile(r"v?1\.(\d{1,3})(?!\d)(?:\.(\d{1,9}))?").match


class Source(NamedTuple):
    """Something that tells the version of kube-proxy."""

    name: Origin
    #: The versions that agree with it, the oldest first. Empty if it does not tell the version.
    versions: Sequence[str] = ()
    #: The minor version that it names, such as 39 for 1.39, also if it is not supported. 0 if it names none.
    minor: int = 0


def open_options(params: ProxyParams) -> list[str]:
    """Return the names of the options that are to be detected."""
    return [name for name in (LAYOUT, *DEFAULTS) if name in params.unset or (name == LAYOUT and params.layout == AUTO)]


def decide_layout(sources: Sequence[Source], warnings: list[str], by_patch: bool = False) -> tuple[str, Origin]:
    """Return the newest version that agrees with the sources, and the source that decides.

    ``by_patch``: patch releases can have other rules.
    """
    versions, origin = possible_versions(sources, warnings)
    return _patch_level(versions[-1], sources) if by_patch else versions[-1], origin


def possible_versions(sources: Sequence[Source], warnings: list[str]) -> tuple[list[str], Origin]:
    """Return the minor versions that agree with the sources, and the name of the source that decides.

    A source that contradicts those before it is ignored, with a warning.
    """
    versions, origin = list(_MINORS), Origin.DEFAULT
    for source in sources:
        minors = {PROXY_VERSIONS[name].minor for name in source.versions}
        common = [version for version in versions if version in minors]
        if source.versions and not common:
            warnings.append(conflict(LAYOUT, versions[-1], origin, PROXY_VERSIONS[source.versions[-1]].minor,
                                     source.name))
        elif source.versions and len(common) < len(versions):
            versions, origin = common, source.name
    return versions, origin


def _patch_level(minor: str, sources: Sequence[Source]) -> str:
    """Return the entry of a minor version that the first source tells.

    Later sources may tell another one without a warning: kubelet and kube-proxy often differ in their patch release.
    """
    for source in sources:
        names = [name for name in source.versions if PROXY_VERSIONS[name].minor == minor]
        if len(names) == 1:
            return names[0]
    return minor


def supported_versions(text: str, warnings: list[str]) -> list[str]:
    """Return the supported version for a version such as ``v1.37.2``, in a list; an empty list if it is unknown."""
    found = _version(text)
    if found is None:
        return []
    for one in PROXY_VERSIONS.values():
        if found[2] and one.minor == f"1.{found[1]}" and int(found[2]) in one.patches:
            return [one.name]
    oldest = int(_MINORS[0].split(".")[1])
    version = _MINORS[max(0, min(len(_MINORS) - 1, int(found[1]) - oldest))]
    if version != f"1.{found[1]}":
        warnings.append(f"{LAYOUT}: kube-proxy 1.{found[1]} is not supported. The rules of {version} are used")
    return [version]


def source_with_version(name: Origin, version: str, warnings: list[str]) -> Source:
    """Return a source that names a version such as ``v1.37.2``. ``newer.py`` reports one that is too new."""
    match = _version(version)
    minor = int(match[1]) if match else 0
    return Source(name, supported_versions(version, [] if minor > NEWEST_MINOR else warnings), minor)


def layout_of(given: object) -> str:
    """Return the name of the version that a user has typed, or ``auto``. Raises ``ValueError``."""
    # YAML reads 1.30 as the number 1.3.
    text = re.sub(r"^1\.\d$", r"\g<0>0", str(given).strip())
    if text == AUTO or text in PROXY_VERSIONS:
        return text
    unsupported: list[str] = []
    found = supported_versions(text, unsupported) if re.fullmatch(r"v?1\.\d+(?:\.\d+)?(?:[-+][\w.+-]*)?", text) else []
    if unsupported or not found:
        raise ValueError(f"{LAYOUT}: {short_repr(given)} is neither auto nor a version of kube-proxy from {_MINORS[0]} "
                         f"to {_MINORS[-1]}, such as 1.30 or v1.30.2")
    return found[0]


def conflict(option: str, value: object, origin: Origin, other: object, other_origin: Origin) -> str:
    """Return the warning about two sources that contradict each other."""
    return (f"{option}: {short_repr(value)} is used ({origin}), but the {other_origin} has {short_repr(other)}. "
            f"Set {option} if that is wrong")
