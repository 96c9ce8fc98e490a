# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``cluster_snapshot``. It runs on the controller and does not connect to the host of the task."""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_dict
from ansible.plugins.action import ActionBase

from ..module_utils.cluster.calico_locks import in_one_group
from ..module_utils.cluster.corrections import correction_items
from ..module_utils.cluster.fields import ObjectError
from ..module_utils.cluster.file import ClusterFileError
from ..module_utils.cluster.kinds import PROXY_KINDS, describe_missing, kinds_read, missing_kinds, with_markers
from ..module_utils.cluster.listing import Listing
from ..module_utils.cluster.mistakes import find_mistakes, mistyped_kinds
from ..module_utils.cluster.reduce import has_calico, with_proxy_config
from ..module_utils.felix.detect.sources import enables_floating_ips
from ..module_utils.pods.cluster_pods import ClusterPods
from ..modules.cluster_snapshot import DOCUMENTATION
from ..plugin_utils.common.arguments import documented_arguments, validated_arguments
from ..plugin_utils.common.cluster.api import read_api
from ..plugin_utils.common.cluster.export_versions import note_versions
from ..plugin_utils.common.cluster.file import no_garbage_collection
from ..plugin_utils.common.cluster.listed_services import note_listing
from ..plugin_utils.common.cluster.overlaps import find_overlaps, read_ranges
from ..plugin_utils.common.cluster.pod_names import beside_snapshot, pod_names, write_pod_names
from ..plugin_utils.common.cluster.reduce import compress, reduce_objects
from ..plugin_utils.common.cluster.saved_pods import saved_cluster_pods
from ..plugin_utils.common.cluster.selection import select
from ..plugin_utils.common.cluster.snapshot import Guards, SnapshotFolder
from ..plugin_utils.common.cluster.sources import check_objects, find_on_controller, load_cluster
from ..plugin_utils.common.cluster.time_limit import TimeLimit
from ..plugin_utils.common.files import file_errors, sha256_in_name
from ..plugin_utils.common.terminal import escaping, show_warning
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown

if TYPE_CHECKING:
    from ..plugin_utils.diagnose.audit.input import AuditInput
    from ..plugin_utils.preview.input import PreviewInput

_SOURCES = ("file", "objects", "api")


class ActionModule(ActionBase):
    """Read a cluster, check it, and write a snapshot if all checks succeed."""

    _requires_connection = False
    #: For all requests to the API, from the first one on.
    _limit: TimeLimit
    #: The playbook plan sets this for a preview. It gets the objects, and no snapshot is written to ``dest``.
    preview: PreviewInput | None = None
    #: The playbooks set this if a host has mappings of floating IPs, which are compared with the Pods.
    has_mappings = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Create a snapshot and return the module's result."""
        super().run(tmp, task_vars)
        warn_about_unknown(task_vars or {})
        arguments = validated_arguments(self, documented_arguments(DOCUMENTATION), mutually_exclusive=[_SOURCES],
                                        required_one_of=[_SOURCES])
        # Ansible's strings and lists are subclasses, which jmespath and the Kubernetes client do not accept.
        options = json.loads(json.dumps(arguments, default=str))
        try:
            with no_garbage_collection():
                return self._create_snapshot(options)
        except (ClusterFileError, ObjectError) as error:
            # Do not log the cause, which can contain secrets.
            raise AnsibleActionFail(str(error)) from None

    def _create_snapshot(self, options: dict[str, Any]) -> dict[str, Any]:
        folder = SnapshotFolder(options["dest"])
        listings: dict[str, Listing] = {}
        source, items = self._read(options, listings)
        check_objects(source, items)
        if not listings:
            for message in find_mistakes(items):
                show_warning(f"{source}: {message}")
        pods, items = self._cluster_pods(options, source, items, listings)
        guards, calico, read = Guards(options["audit"]), has_calico(items), {*kinds_read(items), *listings}
        selected = select(items, options["select"])
        services = _services(selected)
        if not options["allow_empty"]:
            _check_kinds(source, items, services, guards)
        if self.preview:
            return {"changed": False, "source": source, "services": len(services), "calico": calico,
                    **self.preview.store(items, read, options, pods)}
        unselected, items = items, selected
        overlaps = find_overlaps(read_ranges(items))
        for message in (*overlaps, *guards.notes):
            show_warning(message)
        audit = self._audit_input(options, listings)
        if audit and calico:
            items = [*items, *audit.routing_objects()]
            read |= kinds_read(items)
        reduced = reduce_objects(items)
        data = compress(source, with_markers([*reduced, *_corrections(options, items)], read))
        note_versions(hashlib.sha256(data).hexdigest(), source, items)
        snapshot = folder.write(data, pods)
        with file_errors("dest"):
            write_pod_names(beside_snapshot(snapshot.path), pod_names(items), snapshot.sha256)
        if {"Service", "EndpointSlice"} <= listings.keys():
            note_listing(snapshot.sha256, unselected, selected)
        changes = audit.record_changes(snapshot) if audit else ""
        workloads = audit.store_workloads(unselected, items) if audit else ""
        return {"changed": snapshot.is_new, "source": source, "path": snapshot.path, "sha256": snapshot.sha256,
                "counts": dict(Counter(item["kind"] for item in reduced)), "services": len(services),
                "overlaps": overlaps, "calico": calico, "changes": changes, "notes": guards.notes,
                "workloads": workloads}

    def _cluster_pods(self, options: dict[str, Any], source: str, items: list[Any],
                      listings: dict[str, Listing]) -> tuple[ClusterPods, list[Any]]:
        """Return the index, and the objects for the snapshot. These are the same whichever hosts have mappings."""
        if sha256_in_name(source):
            return saved_cluster_pods(source), items
        index = ClusterPods.of(items, has_all="Pod" in listings)
        if "Pod" not in listings or self._has_kinds or self._needs_pods(options, items):
            return index, items
        del listings["Pod"]
        return index, [item for item in items if item["kind"] != "Pod"]

    def _reads_pods(self, options: dict[str, Any], items: list[Any]) -> bool:
        return (self.has_mappings and not self._has_kinds) or self._needs_pods(options, items)

    def _audit_input(self, options: dict[str, Any], listings: dict[str, Listing]) -> AuditInput | None:
        """Return what reads and stores the rest of an audit's input; None for a plan, which must not load that code."""
        if not options["workloads"] and not options["record_changes"]:
            return None
        from ..plugin_utils.diagnose.audit.input import AuditInput

        api = options.get("api")
        reads_pods = options["workloads"] and api is not None and (not self._has_kinds or "Pod" in api["kinds"])
        return AuditInput(options, listings, self._limit if reads_pods else None)

    @property
    def _has_kinds(self) -> bool:
        """Whether the task lists the kinds to read from the API. It then gets only these."""
        return check_type_dict(self._task.args["api"]).get("kinds") is not None

    def _needs_pods(self, options: dict[str, Any], items: list[Any]) -> bool:
        if self.preview and self.preview.needs_pods:
            return True
        return not self._has_kinds and bool(options["floating_ips"] or enables_floating_ips(items))

    def _read(self, options: dict[str, Any], listings: dict[str, Listing]) -> tuple[str, list[Any]]:
        """Return the name of the source and its objects."""
        if self.preview:
            self.preview.read_manifests(options.get("api"))
        warnings: list[str] = []
        if options.get("api") is not None:
            self._limit = TimeLimit(options["api"])
            source, items = read_api(**options["api"], warnings=warnings, listings=listings, limit=self._limit,
                                     needs_pods=partial(self._reads_pods, options),
                                     **(self.preview.api_arguments(self.has_mappings) if self.preview else {}))
        elif options.get("objects") is not None:
            warnings += mistyped_kinds("objects", options["objects"])
            source, items = "objects", in_one_group(with_proxy_config(options["objects"]), warnings)
        else:
            paths = find_on_controller(self, "file", options["file"])
            source, items = ", ".join(paths), load_cluster(paths)
        for message in warnings:
            show_warning(message)
        return source, items


def _check_kinds(source: str, items: list[Any], services: list[str], guards: Guards) -> None:
    """Check that services would work on the nodes. ``services``: those that ``select`` has left."""
    missing = missing_kinds(items, PROXY_KINDS)
    if "Service" in missing or "EndpointSlice" in missing:
        guards.refuse(describe_missing(source, missing),
                      "Without them, no service would work on the nodes. If you want that, set allow_empty: true")
    elif not services:
        guards.refuse("select: no Service is left", "This snapshot would remove all services from the nodes. If you "
                                                    "want that, set allow_empty: true")


def _services(items: list[Any]) -> list[str]:
    """Return namespace and name of all services."""
    return [f"{item['metadata'].get('namespace') or 'default'}/{item['metadata']['name']}" for item in items
            if item["kind"] == "Service"]


def _corrections(options: dict[str, Any], items: list[Any]) -> list[dict[str, Any]]:
    """Return the items for the misspellings of a source. What the API returns is used as kube-proxy uses it."""
    return correction_items(items) if options.get("api") is None else []
