# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of the rule modules that only the collection sets.

They travel in the one option ``internal``, so that ``ansible-doc`` does not list them. Everywhere else, each is an
option of its own.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..netfilter.errors import NetfilterError

INTERNAL = "internal"
#: The fields of the option tables describe them.
INTERNAL_OPTIONS = frozenset({"blanks", "cluster_read_at", "cluster_sha256", "cluster_versions", "default_refusal",
                              "expect_followed", "keep_reachable", "leave_to_owner", "named_pods", "node_candidates",
                              "other_nodes", "pod_addresses", "pod_pools", "review", "run_addresses"})


def public_arguments(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keyword arguments of ``AnsibleModule`` with ``internal`` in place of those options."""
    spec = {name: entry for name, entry in arguments["argument_spec"].items() if name not in INTERNAL_OPTIONS}
    return {**arguments, "argument_spec": {**spec, INTERNAL: {"type": "dict"}}}


def packed(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of a task as its module takes them."""
    public = {name: value for name, value in arguments.items() if name not in INTERNAL_OPTIONS}
    own = {name: value for name, value in arguments.items() if name in INTERNAL_OPTIONS}
    given = arguments.get(INTERNAL) or {}
    # The module refuses a value that is no dictionary.
    return {**public, INTERNAL: {**given, **own}} if own and isinstance(given, Mapping) else public


def unpacked(params: Mapping[str, Any], spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return the validated parameters of a module with each option of ``spec``. Raises ``NetfilterError``."""
    validator = ArgumentSpecValidator({name: entry for name, entry in spec.items() if name in INTERNAL_OPTIONS})
    checked = validator.validate(params[INTERNAL] or {})
    if checked.error_messages:
        raise NetfilterError(f"{INTERNAL}: {checked.error_messages[0]}")
    return {**{name: value for name, value in params.items() if name != INTERNAL}, **checked.validated_parameters}
