# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which of Calico's two API groups has the objects that Calico reads.

Calico stores them in ``crd.projectcalico.org/v1`` or in ``projectcalico.org/v3``. If both groups exist, the second is

- either a view of the first, from Calico's own API server. Its objects then have the same resourceVersions;
- or the target of a migration. This locks both groups with ``datastoreReady: false`` in their ClusterInformation,
  copies the objects, and unlocks only the new group. The old objects stay until somebody ends the migration.

Calico's programs get the group from their variable CALICO_API_GROUP. The locks tell the same, and need no other rights.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from .file import object_identity

if TYPE_CHECKING:
    from .api_error import ApiError

#: The API groups of Calico, with their versions.
CALICO_V1, CALICO_V3 = "crd.projectcalico.org/v1", "projectcalico.org/v3"
_EXPORT = "Export them with the full names of their resources, such as ippools.projectcalico.org"
TWO_STORES = (f"Calico has different objects in {CALICO_V1} and {CALICO_V3}, and their ClusterInformation does not "
              f"tell which ones it reads. Those in {CALICO_V3} are used, as after a migration")
LOCKED = (f"Calico's objects in {CALICO_V1} are locked, as during and after a migration to {CALICO_V3}, so they can be "
          "outdated")


class Sample(NamedTuple):
    """Some objects of one kind in one group."""

    versions: frozenset[str] = frozenset()
    is_locked: bool = False
    #: Why they cannot be read.
    error: ApiError | None = None

    @classmethod
    def of(cls, items: Iterable[dict[str, Any]]) -> Sample:
        """Return the sample of these objects."""
        items = [item for item in items if isinstance(item.get("metadata"), dict)]
        specs = [item["spec"] for item in items if isinstance(item.get("spec"), dict)]
        return cls(frozenset(str(item["metadata"].get("resourceVersion", "")) for item in items),
                   any(spec.get("datastoreReady") is False for spec in specs))

    def is_view_of(self, other: Sample) -> bool:
        """Return whether both show the same stored objects. Hand-written ones have no version."""
        return self.is_locked == other.is_locked and any(self.versions & other.versions)

    @property
    def status(self) -> int:
        """The HTTP status of the list."""
        return self.error.status if self.error else 200


def locks_choose(old: Sample, new: Sample) -> str:
    """Return the group that the ClusterInformation of both groups points to; empty if it does not tell."""
    if not new.versions:
        return CALICO_V1 if old.versions else ""
    if new.is_locked or new.is_view_of(old):
        return CALICO_V1
    return CALICO_V3 if old.is_locked or not old.versions else ""


def in_one_group(items: list[Any], warnings: list[str]) -> list[Any]:
    """Return the objects of files without the outdated or repeated ones of Calico's other group.

    Hand-written objects can use both groups. They all stay if their names differ.
    """
    old, new = _by_kind(items, CALICO_V1), _by_kind(items, CALICO_V3)
    old_lock, new_lock = (Sample.of(group.get("ClusterInformation", ())) for group in (old, new))
    unused, kinds = CALICO_V1, old.keys() & new.keys()
    # A file may lack the ClusterInformation of one group only because it was not exported.
    group = locks_choose(old_lock, new_lock) if old_lock.versions and new_lock.versions else ""
    if old_lock.is_locked and not new_lock.versions:
        group = CALICO_V3
    if group == CALICO_V1:
        unused = CALICO_V3
    elif not group:
        if not any(_names(old[kind]) & _names(new[kind]) for kind in kinds):
            return items
        if any(Sample.of(new[kind]).is_view_of(Sample.of(old[kind])) for kind in kinds) or (
                old_lock.versions and not new_lock.versions or new_lock.is_locked):
            unused = CALICO_V3
        else:
            warnings.append(f"cluster: {TWO_STORES}. Export only the group that Calico uses")
    outdated = sorted(old.keys() - new.keys() - {"ClusterInformation"})
    if group == CALICO_V3 and outdated:
        warnings.append(f"cluster: {LOCKED}: {', '.join(outdated)}. {_EXPORT}")
    dropped = {id(item) for kind in kinds for item in (old if unused == CALICO_V1 else new)[kind]}
    return [item for item in items if id(item) not in dropped] if dropped else items


def _by_kind(items: Iterable[Any], group: str) -> dict[str, list[dict[str, Any]]]:
    by_kind: dict[str, list[dict[str, Any]]] = {}
    for item in items:
        if isinstance(item, dict) and item.get("apiVersion") == group and object_identity(item):
            by_kind.setdefault(item["kind"], []).append(item)
    return by_kind


def _names(items: Iterable[dict[str, Any]]) -> set[tuple[str, str]]:
    return {(item["metadata"].get("namespace") or "", item["metadata"]["name"]) for item in items}
