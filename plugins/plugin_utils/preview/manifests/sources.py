# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the manifests tell about a change, besides their objects: their namespace, the base, and Helm's annotations."""

from __future__ import annotations

from collections.abc import Iterator

from ....module_utils.messages import first_names
from ...change.judge.remarks import Remark, RemarkLevel
from .base import HELM_HOOK
from .manifests import Manifests
from .objects import annotations_of
from .store import ObjectStore

_RESOURCE_POLICY = "helm.sh/resource-policy"


def source_remarks(manifests: Manifests, store: ObjectStore) -> Iterator[Remark]:
    """Yield the remarks about manifests that the cluster lacks, or that Helm treats in its own way."""
    for manifest in manifests.applied:
        key = manifest.key
        if manifest.base is None:
            continue
        # A Pod ends by itself.
        if key.kind != "Pod" and key not in store.original(key.kind):
            yield manifest.remark(RemarkLevel.UNKNOWN, "is in the base, but not among the cluster's objects",
                                  f"{key.title} counts as new, so the effect of its change is unknown. Check the "
                                  "namespace, and that the export is complete and recent")
        if HELM_HOOK in annotations_of(manifest.body) and HELM_HOOK not in annotations_of(manifest.base):
            yield manifest.remark(RemarkLevel.UNKNOWN, "becomes a hook",
                                  f"Helm deletes {key.title}, and creates it again only when the hook runs")
    for manifest in manifests.deleted:
        annotations = annotations_of(manifest.base)
        is_kept = annotations.get(_RESOURCE_POLICY) == "keep" or HELM_HOOK in annotations
        if is_kept and manifest.key in store.original(manifest.key.kind):
            yield manifest.remark(RemarkLevel.WARNING, "is missing from the head",
                                  f"kubectl deletes {manifest.key.title}, as shown. Helm keeps it, because of its "
                                  f"annotation {HELM_HOOK if HELM_HOOK in annotations else _RESOURCE_POLICY}")


def namespace_remarks(manifests: Manifests, store: ObjectStore) -> Iterator[Remark]:
    """Yield the Services that are probably meant by those whose namespace is only assumed.

    An unchanged Service counts, too, because it can be the only hint at the namespace of a changed workload.
    """
    services = store.original("Service")
    by_name: dict[str, list[str]] = {}
    for key in services:
        by_name.setdefault(key.name, []).append(key.full_name)
    for manifest in (*manifests.applied, *manifests.deleted, *manifests.unchanged):
        key = manifest.key
        if key.kind == "Service" and manifest.lacks_namespace and key not in services and key.name in by_name:
            yield manifest.remark(RemarkLevel.UNKNOWN, "names no namespace",
                                  f"The cluster has no {key.title}, but {first_names(sorted(by_name[key.name]))}. "
                                  "Set nodenet_proposed_namespace to the namespace of the manifests")
