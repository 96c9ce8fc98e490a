# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selection of objects with JMESPath expressions."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.selection import select
from support.samples.builders import endpoint_slice, service

ITEMS = [service("a"), service("b", namespace="test"), endpoint_slice("10.0.0.1")]


def test_matching_objects_and_other_kinds_are_kept() -> None:
    assert select(ITEMS, {"Service": "metadata.namespace != 'test'"}) == [ITEMS[0], ITEMS[2]]
    assert select(ITEMS, {"Service": "contains(['b'], metadata.name)", "EndpointSlice": "`false`"}) == [ITEMS[1]]
    assert select(ITEMS, {}) == ITEMS


@pytest.mark.parametrize(("expressions", "message"), [
    ({"Services": "`true`"}, "select: 'Services' is not one of Service, "),
    ({"Service": "metadata.["}, "select.Service: .* is not a JMESPath expression"),
    ({"Service": "metadata.name"}, "the result for Service default/a is 'a', not true or false"),
    ({"Service": "spec.nothing"}, "the result for Service default/a is None"),
    ({"Service": "starts_with(spec.ports, 'x')"}, "select.Service: Service default/a"),
])
def test_invalid_expressions_and_results_are_refused(expressions: dict[str, str], message: str) -> None:
    with pytest.raises(ClusterFileError, match=message):
        select(ITEMS, expressions)
