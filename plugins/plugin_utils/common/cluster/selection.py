# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects Kubernetes objects with JMESPath expressions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.lenient import mapping_in
from ....module_utils.messages import one_line, short_repr
from ..libraries import controller_package

#: Nodes have no JMESPath.
IGNORED_BY_FOLLOW = ("nodenet_select has no effect on the service of the role follow, which also writes rules for the "
                     "objects that you have left out. To leave out a Service on all nodes, give it the label "
                     "service.kubernetes.io/service-proxy-name")


def select(items: list[Any], expressions: Mapping[str, str]) -> list[Any]:
    """Return the objects for which the expression of their kind is true, and all objects of kinds without expression.

    Raises ``ClusterFileError`` for an invalid expression, and for one whose result is not true or false.
    """
    compiled = {kind: _compile(kind, text) for kind, text in expressions.items()}
    return [item for item in items if not isinstance(item, dict) or item.get("kind") not in compiled
            or _matches(item, compiled[item["kind"]])]


def _compile(kind: str, text: str) -> Any:
    with controller_package():
        import jmespath

    if kind not in KEPT_FIELDS:
        raise ClusterFileError(f"select: {short_repr(kind)} is not one of {', '.join(KEPT_FIELDS)}")
    try:
        return jmespath.compile(text)
    except ValueError as error:
        raise ClusterFileError(f"select.{kind}: {short_repr(text)} is not a JMESPath expression: {error}") from None


def _matches(item: dict[str, Any], expression: Any) -> bool:
    kind = item["kind"]
    try:
        value = expression.search(item)
    except ValueError as error:
        raise ClusterFileError(f"select.{kind}: {title(item)}: {error}") from None
    if not isinstance(value, bool):
        raise ClusterFileError(f"select.{kind}: the result for {title(item)} is {short_repr(value)}, not true or "
                               "false. Use a comparison, such as metadata.namespace != 'test'")
    return value


def title(item: Mapping[str, Any]) -> str:
    """Return kind, namespace and name of an object for a message."""
    meta = mapping_in(item, "metadata")
    names = [one_line(meta[key]) for key in ("namespace", "name") if meta.get(key)]
    return f"{one_line(item.get('kind'))} {'/'.join(names) or None}"
