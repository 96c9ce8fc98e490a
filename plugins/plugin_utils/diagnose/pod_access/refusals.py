# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Explains why the API server does not create a pod."""

from __future__ import annotations

from contextlib import suppress

from ....module_utils.cluster.api_error import ApiError
from ...common.cluster.transport import KubeTransport
from .manifests import Manifests
from .model import Refusal

#: Verb and resource. A WebSocket needs get, and since Kubernetes 1.35 also create.
RIGHTS = (("create", "pods"), ("list", "pods"), ("deletecollection", "pods"), ("get", "pods/exec"),
          ("create", "pods/exec"))
_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def check_rights(transport: KubeTransport, namespace: str) -> None:
    """Raise :class:`Refusal` if a right is missing, so that no pod is created that cannot be used or deleted."""
    missing = []
    for verb, path in RIGHTS:
        resource, _slash, subresource = path.partition("/")
        question = {"namespace": namespace, "verb": verb, "resource": resource, "subresource": subresource}
        review = transport.send("post", _REVIEWS, {"spec": {"resourceAttributes": question}})
        if not review["status"]["allowed"]:
            missing.append(f"{verb} {path}")
    if missing:
        raise Refusal(f"the user of the cluster lacks these rights in the namespace {namespace}: {', '.join(missing)}. "
                      "Grant the Role in docs/security.md, or set nodenet_pod_namespace")


def explain_refusal(transport: KubeTransport, manifests: Manifests, image: str, error: ApiError) -> str:
    """Return the cause and the fix for the error of a user who has the right to create pods.

    Pod Security and quotas answer with the same status, and the default level of a cluster is in no object. So this
    asks whether the server would accept the pod without its privileges.
    """
    namespace = manifests.settings.namespace
    if error.status == 404:
        return f"the namespace {namespace} does not exist. Create it, or set nodenet_pod_namespace"
    if error.is_unavailable or error.status == 401:
        return f"the pod could not be created: {error}"
    with suppress(ApiError):
        transport.send("post", manifests.pods_path, manifests.unprivileged_pod(image), {"dryRun": "All"})
        if error.status == 403:
            return (f"Pod Security or another policy forbids privileged pods in the namespace {namespace}. Set "
                    "nodenet_pod_namespace to one that allows them, or run: kubectl label --overwrite namespace "
                    f"{namespace} pod-security.kubernetes.io/enforce=privileged. The server said: {error}")
    return (f"a quota, an admission webhook or a policy refuses the pod in the namespace {namespace}. Exempt the pod "
            f"from it, or set nodenet_pod_namespace. The server said: {error}")
