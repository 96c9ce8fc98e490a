# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which addresses a selected pod has, by what the node shows."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import ClusterAddresses
from ansible_collections.metal.nodenet.plugins.module_utils.pods.local import LocalPod, PodResolver
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import SelectedPod

OLD, NEW = "10.244.1.5", "10.244.1.9"
POD, WITHOUT_UID = (SelectedPod("billing/one", "node1", [OLD], uid) for uid in ("a", ""))


def addresses(pod, local, bindings=(), may_bind=True):
    return PodResolver(local, ClusterAddresses(["10.244.1.0/24"]), dict(bindings), may_bind).addresses_of(pod)


@pytest.mark.parametrize("may_bind", [True, False])
@pytest.mark.parametrize(("local", "expected"), [
    ([LocalPod(1, "a", ["127.0.0.1", OLD])], [OLD]),
    ([LocalPod(1, "a", ["127.0.0.1", NEW, "172.16.0.1"]), LocalPod(2, "b", [OLD])], [NEW]),
    ([LocalPod(1, "b", [OLD]), LocalPod(2, "", [OLD])], []),
    ([LocalPod(1, "b", [NEW])], []),
    ([LocalPod(1, "a", ["127.0.0.1"])], [OLD]),
    ([LocalPod(1, "a", ["127.0.0.1"]), LocalPod(2, "b", [OLD])], []),
], ids=["same", "rebooted", "taken", "gone", "virtual machine", "taken while it starts"])
def test_the_uid_decides(local, expected, may_bind):
    assert addresses(POD, local, may_bind=may_bind) == expected


def test_without_a_uid_only_a_run_binds_a_namespace():
    local = [LocalPod(2, "", [OLD])]
    assert addresses(POD, local) == addresses(POD, local, {POD.key: 2}, may_bind=False) == [OLD]
    assert addresses(POD, local, may_bind=False) == addresses(POD, local, {POD.key: 1}) == []
    assert addresses(WITHOUT_UID, local, {WITHOUT_UID.key: 1}) == [OLD]
    assert addresses(WITHOUT_UID, local, {WITHOUT_UID.key: 1}, may_bind=False) == []


def test_a_node_that_shows_no_pod_trusts_a_run_but_not_a_boot():
    assert addresses(POD, []) == addresses(POD, [], {POD.key: 0}, may_bind=False) == [OLD]
    assert addresses(POD, [], may_bind=False) == addresses(POD, [], {POD.key: 1}, may_bind=False) == []
