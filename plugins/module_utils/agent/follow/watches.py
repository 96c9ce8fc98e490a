# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts and ends the watches of the follower, so that they fit the options of the modules."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import Any

from ...cluster.api_client import ApiAccess, ApiClient
from ...cluster.kinds import WORKLOAD_KINDS
from ...cluster.listing import Resource
from ...cluster.watch import Watcher, WatchOptions
from ..last_applied import Configuration
from .followed import FollowedObjects
from .resources import SERVICE_RESOURCES, applied_objects, is_applied_kind, needed_resources
from .store import Store

_NEEDS_PODS = ("So the floating IPs of Calico's annotations do not follow their pods. Set nodenet_follow_floating_ips: "
               "true, and run metal.nodenet.follow again")


class Watches:
    """One thread for each kind. The thread that answers other runs can also start some."""

    def __init__(self, store: Store, followed: FollowedObjects, access: ApiAccess, log: Callable[[str], None]) -> None:
        self._store, self._followed, self._access, self._log = store, followed, access, log
        self._lock = threading.RLock()
        #: What is watched of each kind, and what ends that watch.
        self._running: dict[str, tuple[Resource, threading.Event]] = {}
        #: The kinds that start with the objects of an earlier process or watch.
        self.resumed: set[str] = set()

    def fit(self, configurations: Sequence[Configuration]) -> None:
        """Watch exactly what the configurations need. The Services stay, because a handover can need them."""
        needed = {resource.kind: resource for resource in needed_resources(configurations)}
        with self._lock:
            for kind, (resource, ended) in list(self._running.items()):
                if resource == needed.get(kind) or resource in SERVICE_RESOURCES:
                    continue
                ended.set()
                if kind in needed:
                    with self._store.changed:
                        self._start(needed[kind], self._store.collections[kind].items(), configurations)
                    self.resumed.add(kind)
                else:
                    del self._running[kind]
                    self._store.remove(kind)
                    self.resumed.discard(kind)
            self.add(list(needed.values()), configurations)
            for kind, collection in self._store.collections.items():
                if not collection.is_required and is_applied_kind(kind, configurations):
                    collection.require()

    def add(self, resources: Sequence[Resource], configurations: Sequence[Configuration]) -> None:
        """Start to watch these resources, unless their kinds are watched already."""
        with self._lock:
            missing = [resource for resource in resources if resource.kind not in self._running]
            followed = self._followed.read(configurations) if missing else {}
            needs_applied = any(resource.kind not in followed for resource in missing)
            applied = applied_objects(configurations, self._log) if needs_applied else []
            self.resumed.update(resource.kind for resource in missing if resource.kind in followed)
            for resource in missing:
                kind = resource.kind
                self._start(resource, followed.get(kind, [item for item in applied if item["kind"] == kind]),
                            configurations)

    def _start(self, resource: Resource, known: Sequence[dict[str, Any]],
               configurations: Sequence[Configuration]) -> None:
        ended = threading.Event()
        self._running[resource.kind] = resource, ended
        collection = self._store.add(resource.kind, known)
        if (not resource.has_calico_groups or resource.kind in self.resumed
                or is_applied_kind(resource.kind, configurations)):
            collection.require()
        watcher = Watcher(ApiClient(self._access), resource, collection,
                          WatchOptions(checks_version=True, warn=self._log, accept_unserved=collection.accept_unserved,
                                       advice_if_forbidden=_NEEDS_PODS if resource.kind in WORKLOAD_KINDS else ""))
        threading.Thread(target=watcher.run, args=(ended.wait,), daemon=True, name=resource.kind).start()
