# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a plan stores of the review of one module on one node, and the comparison with a later result."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils.kube_proxy.review.outline import Change
from ....module_utils.runs.arguments import ARGUMENTS
from ...common.report.values import changed_fields, first_of

#: Options that do not describe the desired state, and the input, which is compared by its effect on rules.
_NOT_FIXED = ("cluster", "cluster_sha256", "remote_src", "services", "endpoint_slices", "guard", "expect_plan",
              "refuse", "review", "diff_limit", "lock_timeout", "takeover", "verify", "kube_proxy_mode", "blanks",
              "cluster_read_at", "expect_followed", "keep_reachable", "cluster_versions", "named_pods",
              "pod_addresses", "leave_to_owner", "pod_pools", "other_nodes", "run_addresses")


def fixed_options(module: str, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that describe the desired state, with their types and defaults."""
    return _fixed(_validated(module, arguments))


def _validated(module: str, arguments: Mapping[str, Any]) -> Mapping[str, Any]:
    validator = ArgumentSpecValidator(ARGUMENTS[module]["argument_spec"])
    return dict(validator.validate(dict(arguments)).validated_parameters)


def _fixed(params: Mapping[str, Any]) -> dict[str, Any]:
    options = {name: value for name, value in params.items() if name not in _NOT_FIXED and value is not None}
    return dict(json.loads(json.dumps(options, default=str)))


def with_options(module: str, arguments: Mapping[str, Any], result: Mapping[str, Any]) -> dict[str, Any]:
    """Return a module's result with the options of its task in ``review``."""
    params = _validated(module, arguments)
    detected = {name: one["value"] for name, one in (result.get("detected") or {}).items()}
    return {**result, "review": {**result.get("review", {}), "options": _fixed(params), "detected": detected,
                                 "diff_limit": params["diff_limit"]}}


def change_keys(changes: Iterable[Sequence[str]]) -> list[str]:
    """Return a short hash for each distinct change, sorted."""
    return sorted({_key(Change(*one)) for one in changes})


def stored_review(review: Mapping[str, Any], shared: dict[str, list[str]]) -> dict[str, Any]:
    """Return what a plan stores of a result's ``review``. ``shared`` receives the changes, once for equal nodes."""
    stored = {key: review[key] for key in ("options", "detected", "node", "desired_sha256") if key in review}
    keys = change_keys(review.get("changes", ()))
    name = _digest(keys)
    shared[name] = keys
    return {**stored, "changes": name}


def unreviewed(stored: Mapping[str, Any], shared: Mapping[str, Sequence[str]], planned_sha256: str,
               result: Mapping[str, Any]) -> Iterator[str]:
    """Yield what the result of a module has and its review had not. Changes that are no longer needed do not count."""
    review = result["review"]
    options = [f"option {text}" for text in changed_fields("", stored["options"], review["options"])]
    # Detected values have other forms after kube-proxy has stopped. They matter only if they lead to other rules.
    causes = [*(f"detected option {text}" for text in changed_fields("", stored["detected"], review["detected"])),
              *changed_fields("Node", stored.get("node"), review.get("node"))]
    if options:
        yield from options
    elif "desired_sha256" not in review:
        if result.get("plan_sha256", "") not in ("", planned_sha256):
            names = [name for kind in result.get("differences", {}).values() if isinstance(kind, dict)
                     for name in kind["names"]]
            yield from (*causes, f"other changes than planned in {first_of(names)}")
    else:
        known = set(shared[stored["changes"]])
        subjects = [one.subject for one in map(Change._make, review["changes"]) if _key(one) not in known]
        is_other = (review["desired_sha256"] != stored.get("desired_sha256")
                    or review["node"].get("zone") != stored["node"].get("zone"))
        if is_other:
            yield from causes or ["the desired rules differ in more than endpoints"]
        if subjects:
            yield f"other changes than planned in {first_of(subjects)}"


@cache
def _key(change: Change) -> str:
    return _digest([change.label, change.sign, change.pattern or f"{change.subject} {change.line}"])


def _digest(texts: Sequence[str]) -> str:
    return hashlib.sha256(json.dumps(texts).encode()).hexdigest()[:20]
