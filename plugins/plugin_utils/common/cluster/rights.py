# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the API server whether credentials can change the cluster. The questions themselves change nothing."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import closing
from http.client import HTTPException
from pathlib import Path
from typing import Any

from ....module_utils.cluster.api_client import ApiAccess, ApiClient
from ....module_utils.cluster.api_error import ApiError
from .time_limit import call_within

_GROUP = "authorization.k8s.io"
#: Seconds for which the server may be silent, and for all questions together.
_TIMEOUT, _TOTAL_TIMEOUT = 10, 60
#: The API lists rights for one namespace at a time, together with those for the whole cluster.
_NAMESPACES = ("kube-system", "default")
_READING = {"get", "list", "watch"}
#: Everybody may create these. They are questions, and are not stored.
_REVIEWS = {"selfsubjectaccessreviews", "selfsubjectrulesreviews", "selfsubjectreviews"}
#: Only RBAC can list rights. Other authorizers, such as that for kubelets, are asked for these.
_SAMPLES = (("create", "pods"), ("patch", "services"), ("create", "nodes"))


def write_rights(access: Mapping[str, str]) -> list[str]:
    """Return rights such as ``patch services``. Raises ``ApiError``.

    ``access``: a result of the filter api_access, with ``token``.
    """
    # The client reads these from files. Only this user can open the directory.
    with tempfile.TemporaryDirectory(prefix="nodenet-") as folder:
        files = {name: Path(folder, name) for name in ("ca", "token")}
        for name, path in files.items():
            path.write_text(access[name], encoding="utf-8")
        paths = {f"{name}_file": str(path) for name, path in files.items()}
        with closing(ApiClient(ApiAccess((access["server"],), server_name=access["server_name"], **paths))) as client:
            try:
                return call_within(_TOTAL_TIMEOUT,
                                   lambda: sorted(set(_allowed_samples(client)) or set(_listed_rights(client))),
                                   f"{access['server']} has not answered within {_TOTAL_TIMEOUT} seconds")
            except (OSError, HTTPException, ValueError, KeyError, TypeError):
                raise ApiError(0, f"{access['server']} has not sent a valid review of the rights") from None


def _allowed_samples(client: ApiClient) -> Iterator[str]:
    for verb, resource in _SAMPLES:
        question = {"resourceAttributes": {"verb": verb, "resource": resource}}
        if _review(client, "SelfSubjectAccessReview", question)["allowed"]:
            yield f"{verb} {resource}"


def _listed_rights(client: ApiClient) -> Iterator[str]:
    for namespace in _NAMESPACES:
        for rule in _review(client, "SelfSubjectRulesReview", {"namespace": namespace})["resourceRules"] or ():
            yield from (f"{verb} {resource}" for verb in set(rule["verbs"]) - _READING
                        for resource in set(rule.get("resources", ())) - _REVIEWS)


def _review(client: ApiClient, kind: str, spec: Mapping[str, Any]) -> Any:
    body = {"apiVersion": f"{_GROUP}/v1", "kind": kind, "spec": spec}
    with client.post(f"/apis/{_GROUP}/v1/{kind.lower()}s", body, _TIMEOUT) as response:
        return json.loads(response.read())["status"]
