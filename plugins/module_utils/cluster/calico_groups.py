# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads Calico's objects from the API group that Calico reads. ``calico_locks.py`` explains the groups."""

from __future__ import annotations

from collections.abc import Callable

from .api_error import ApiError
from .calico_locks import CALICO_V1, CALICO_V3, LOCKED, TWO_STORES, Sample, locks_choose
from .listing import RESOURCES, Listing, Pager, Resource, from_first_path

_INFORMATION, _POOLS = RESOURCES["ClusterInformation"], RESOURCES["IPPool"]
#: Calico's API server can hang while the cluster's network is broken, so wait only so many seconds for it, and less
#: than for other requests.
_VIEW_SECONDS = 5.0
_REFUSED = (403, 404)


class GroupUnavailable(ApiError):
    """Only the new group is registered, and nothing serves it."""


class CalicoGroups:
    """Reads kinds from the group that is in use now. The methods raise :class:`ApiError` and ``ValueError``.

    ``is_migrated``: the caller has used the new group before, so a failure must not lead it back to the old one.
    """

    def __init__(self, pager: Pager, is_migrated: bool = False) -> None:
        #: Why the objects may not be those that Calico reads.
        self.doubt = ""
        self._pager, self._is_migrated = pager, is_migrated
        self._samples: dict[str, Sample] = {}

    def read(self, resource: Resource, read: Callable[[str], Listing]) -> Listing:
        """Return what ``read`` returns for the right path of any resource."""
        def unless_refused(path: str) -> Listing:
            error = self._samples.get(path, Sample()).error
            if error and error.status in _REFUSED:
                raise error
            return read(path)

        return from_first_path(resource._replace(paths=self.paths(resource)), unless_refused)

    def paths(self, resource: Resource) -> tuple[str, ...]:
        """Return the paths at which a resource has current objects, the best one first."""
        if not resource.has_calico_groups:
            return resource.paths
        old_path, new_path = resource.paths
        old, new = self._both(_INFORMATION)
        if old.is_locked and new.error:
            if new.status not in _REFUSED:
                raise new.error
            if new.status == 403:
                self.doubt = f"{LOCKED}. Allow the verbs list and watch in the API group projectcalico.org, too"
        group = locks_choose(old, new)
        if group == CALICO_V3 or old.status == 404 and new.versions:
            return (new_path,)
        if new.is_view_of(old):
            return resource.paths
        if group == CALICO_V1:
            # During a migration, the new group has only a part of the objects.
            return resource.paths if new.status == 403 and self._has_only_new_pools() else (old_path,)
        return self._paths_by_pools(resource)

    def _has_only_new_pools(self) -> bool:
        """Return whether only the new group shows pools. It is not asked unless the old one refuses."""
        return bool(self._sample(_POOLS, 0).error and self._sample(_POOLS, 1).versions)

    def _paths_by_pools(self, resource: Resource) -> tuple[str, ...]:
        old_path, new_path = resource.paths
        old, new = self._both(_POOLS)
        if old.status == 404 and new.error and new.status not in _REFUSED:
            raise GroupUnavailable(503, str(new.error)) if new.status == 503 else new.error
        if old.status == 404 or new.is_view_of(old):
            return resource.paths
        if not new.versions:
            # The kinds of a group that is not in use yet are empty.
            return (old_path,)
        if not old.versions:
            return (new_path,)
        self.doubt = (f"{TWO_STORES}. Allow the verb list for the resource clusterinformations in both groups, or "
                      "delete the definitions of the group that Calico does not use")
        # A migration copies one kind after the other.
        old, new = self._both(resource)
        return (old_path,) if old.versions and new.status != 403 and not new.versions else (new_path,)

    def _both(self, resource: Resource) -> tuple[Sample, Sample]:
        return self._sample(resource, 0), self._sample(resource, 1)

    def _sample(self, resource: Resource, position: int) -> Sample:
        path = resource.paths[position]
        if path not in self._samples:
            # Calico works without its own API server, and so does the collection.
            may_fail = position == 1 and not self._is_migrated
            pager = self._pager
            if may_fail:
                pager = pager._replace(timeout=min(0.9 * pager.timeout, _VIEW_SECONDS))
            try:
                self._samples[path] = Sample.of(next(pager.pages(resource, path)).items)
            except ApiError as error:
                if error.status not in _REFUSED and not may_fail:
                    raise
                self._samples[path] = Sample(error=error.with_traceback(None))
        return self._samples[path]
