# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which addresses a selected pod has, by what the node shows."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.pods.directory import Binding, PodDirectory
from ansible_collections.metal.nodenet.plugins.module_utils.pods.local import LocalPod
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import SelectedPod

OLD, NEW = "10.244.1.5", "10.244.1.9"
POD, WITHOUT_UID = (SelectedPod("billing/one", "node1", [OLD], uid) for uid in ("a", ""))


def addresses(pod, local, bindings=(), may_bind=True):
    directory = PodDirectory(local, dict(bindings), Binding.WITHOUT_UID if may_bind else Binding.NONE)
    return directory.addresses_of(pod.name, [pod])


@pytest.mark.parametrize("may_bind", [True, False])
@pytest.mark.parametrize(("local", "expected"), [
    ([LocalPod(1, "a", [OLD])], [OLD]),
    ([LocalPod(1, "a", [NEW]), LocalPod(2, "b", [OLD])], [NEW]),
    ([LocalPod(1, "b", [OLD]), LocalPod(2, "", [OLD])], []),
    ([LocalPod(1, "b", [NEW])], []),
    ([LocalPod(1, "a", [])], [OLD]),
    ([LocalPod(1, "a", []), LocalPod(2, "b", [OLD])], []),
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


@pytest.mark.parametrize("pod", [POD, WITHOUT_UID])
def test_a_name_on_the_node_overrules_the_objects(pod):
    stranger, successor = LocalPod(1, "", [OLD], "hr/payroll"), LocalPod(2, "c", [NEW], pod.name)
    assert addresses(pod, [stranger], {pod.key: 1}) == []
    assert addresses(pod, [stranger, successor], {pod.key: 1}) == [NEW]


def test_a_star_selects_the_rest_of_a_name_in_one_namespace():
    names = ["billing/invoice-a", "billing/invoice", "billing/report", "billing-old/invoice-b"]
    pods = [LocalPod(number, "", [f"10.244.1.{number}"], name) for number, name in enumerate(names)]
    directory = PodDirectory(pods, {})
    assert directory.addresses_of("billing/invoice-*") == ["10.244.1.0"]
    assert len(directory.addresses_of("billing/*")) == 3
    assert (directory.similar_name("biling/rep*"), directory.similar_name("mail/smtp-0")) == ("billing/report", "")
