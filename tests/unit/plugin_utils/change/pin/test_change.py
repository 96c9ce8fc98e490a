# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What stops a change window, and what it warns about."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.module_changes import (
    stored_review,
    unreviewed,
    with_options,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.objects import fixed_part, unreviewed_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.probes import probe_steps
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import (
    PLAYBOOK_VARIABLES,
    misspelled,
)
from support.harness.fleet import TOP, cluster


@pytest.mark.parametrize(("kind", "key", "value", "expected"), [
    ("EndpointSlice", "endpoints", [], []), ("EndpointSlice", "ports", None, []), ("Node", "spec", {}, []),
    ("Service", "metadata", {"name": "web0", "labels": {"version": "2"}}, []),
    ("Service", "metadata", {"name": "api"}, ["Service default/api is new", "Service default/web0 was deleted"]),
    ("EndpointSlice", "ports", [{"name": "http", "port": 9}], ["Service default/web0:http: targetPort was 8080, is 9"]),
    ("IPPool", "spec", {"cidr": "10.244.0.0/16", "natOutgoing": True, "vxlanMode": "Always"}, []),
    ("IPPool", "spec", {"cidr": "10.244.0.0/16"}, ["IPPool pods: spec.natOutgoing was true, is not set"])])
def test_changed_objects_are_named(kind, key, value, expected):
    old = cluster(["10.244.1.5"])["items"]
    new = [{**item, key: value} if item["kind"] == kind else item for item in old]
    parts = [fixed_part(items, ["kube_nat_chains", "calico_masq"]) for items in (old, new)]
    assert list(unreviewed_objects(*parts)) == expected


def test_a_detected_option_counts_if_it_changes_rules():
    def result(bit, sha256):
        return with_options("kube_nat_chains", {}, {"detected": {"masquerade_bit": {"value": bit}},
                                                    "review": {"changes": [], "node": {}, "desired_sha256": sha256}})

    shared = {}
    stored = stored_review(result(14, "a")["review"], shared)
    assert list(unreviewed(stored, shared, "", result(15, "a"))) == []
    assert list(unreviewed(stored, shared, "", result(15, "b"))) == ["detected option masquerade_bit was 14, is 15"]


def test_a_module_of_calico_must_make_the_planned_changes():
    result = with_options("floating_ip", {}, {"plan_sha256": "a", "differences": {"changed": {"names": ["cali-fip"]}}})
    stored = stored_review(result["review"], {})
    assert list(unreviewed(stored, {}, "a", result)) == []
    assert list(unreviewed(stored, {}, "b", result)) == ["other changes than planned in cali-fip"]


@pytest.mark.parametrize("probe", [{"comand": ["true"]}, {"url": "x", "from": "moon"}, {"tcp": {"host": "x"}}])
def test_an_invalid_probe_is_named(probe):
    with pytest.raises(ValueError, match=r"nodenet_probes\[0\]"):
        list(probe_steps([{"name": "x", **probe}]))


def test_misspelled_variables_are_found():
    meant = {"kube_nat_masquerade_al": "kube_nat_masquerade_all", "nodenet_takeover": "node_takeover",
             "nodenet_failon": "nodenet_fail_on", "node_persistance": "node_persistence"}
    public = re.findall(r"\w+", (TOP / "tests/upgrade/public_names.txt").read_text())
    others = ["node_exporter_version", "node_taints", "node_ip", "nodenet_node", "nodenet_inventory_cluster",
              "nodenet_verify_0123456789ab", "nodenet_results_dir"]
    assert dict(misspelled([*meant, *public, *others])) == meant


def test_the_variables_of_the_collection_are_known():
    files = [*TOP.glob("roles/*/*/*.yml"), *(TOP / "playbooks").rglob("*.yml")]
    words = {word for path in files for word in re.findall(r"\w+[a-z]\b", path.read_text())}
    actions = {path.stem for path in TOP.glob("playbooks/*_plugins/*.py")}
    assert dict(misspelled(words - actions)) == {}
    listed = re.findall(r"^playbook variable (\w+)", (TOP / "tests/upgrade/public_names.txt").read_text(), re.MULTILINE)
    assert set(listed) == PLAYBOOK_VARIABLES
