# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's parameters are read from objects as Felix reads them."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kept_fields import KEPT_FIELDS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import Configuration, of_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import PARAMETERS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.versions import supported_version


def felix(name: str = "default", annotations: dict[str, str] | None = None, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "projectcalico.org/v3", "kind": "FelixConfiguration",
            "metadata": {"name": name, "annotations": annotations or {}}, "spec": spec}


def read(name: str, *objects: Any) -> tuple[Any, str, list[str]]:
    warnings: list[str] = []
    value, source = Configuration(list(of_cluster(objects, "n1", warnings)), warnings).read(name)
    return value, source, warnings


GLOBAL = "FelixConfiguration default"


@pytest.mark.parametrize(("name", "spec", "value"), [
    ("chaininsertmode", {"chainInsertMode": "Append"}, "append"),
    ("bpfenabled", {"bpfEnabled": True}, "bpf"),
    ("bpfenabled", {"bpfEnabled": False}, "iptables"),
    ("externalnodescidrlist", {"externalNodesList": ["192.0.2.9", "2001:db8::/64"]}, ["192.0.2.9", "2001:db8::/64"]),
    ("floatingips", {"floatingIPs": "Enabled"}, True),
    ("interfaceexclude", {"interfaceExclude": "kube-ipvs0,/^tun/"}, ["kube-ipvs0", "/^tun/"]),
    ("interfaceexclude", {"interfaceExclude": "none"}, []),
    ("interfaceprefix", {"interfacePrefix": "cali,tap"}, ["cali", "tap"]),
    ("iptablesmarkmask", {"iptablesMarkMask": 65280}, "0xff00"),
    ("iptablesnatoutgoinginterfacefilter", {"iptablesNATOutgoingInterfaceFilter": "eth+"}, "eth+"),
    ("ipv6support", {"ipv6Support": False}, False),
    ("maxipsetsize", {"maxIpsetSize": 4096}, 4096),
    ("metadataaddr", {"metadataAddr": "None"}, ""),
    ("metadataport", {"metadataPort": 80}, 80),
    ("natoutgoingaddress", {"natOutgoingAddress": "192.0.2.7"}, "192.0.2.7"),
    ("natoutgoingexclusions", {"natOutgoingExclusions": "IPPoolsAndHostIPs"}, "pools_and_hosts"),
    ("natportrange", {"natPortRange": "32768:65535"}, "32768:65535"),
    ("natportrange", {"natPortRange": 99}, "99"),
    ("serviceloopprevention", {"serviceLoopPrevention": "Reject"}, "reject"),
])
def test_fields_are_converted_to_options(name: str, spec: dict[str, Any], value: Any) -> None:
    assert read(name, felix(**spec)) == (value, GLOBAL, [])


def test_the_configuration_of_the_node_comes_first() -> None:
    objects = [felix(maxIpsetSize=1, chainInsertMode="Append"), felix("node.n1", maxIpsetSize=2, chainInsertMode=""),
               felix("node.n2", maxIpsetSize=3), felix("other", maxIpsetSize=4)]
    assert read("maxipsetsize", *objects) == (2, "FelixConfiguration node.n1", [])
    assert read("chaininsertmode", *objects) == ("append", GLOBAL, []), "an empty text counts as missing"
    assert read("maxipsetsize") == (1048576, "default", [])


NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "labels": {"gpu": "yes"}}}
OTHER_NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n2", "labels": {"gpu": "no"}}}


def scoped(name: str, selector: str, created: str = "2026-01-02T00:00:00Z", **spec: Any) -> dict[str, Any]:
    item = felix(name, nodeSelector=selector, **spec)
    return {**item, "metadata": {**item["metadata"], "creationTimestamp": created}}


def test_a_configuration_with_a_matching_selector_comes_between_those_of_the_node_and_the_cluster() -> None:
    objects = [OTHER_NODE, NODE, felix(maxIpsetSize=1, natPortRange=5), scoped("gpus", "has(gpu)", maxIpsetSize=2),
               scoped("other", "gpu == 'no'", maxIpsetSize=3)]
    assert read("maxipsetsize", *objects) == (2, "FelixConfiguration gpus", [])
    assert read("natportrange", *objects) == ("5", GLOBAL, [])
    assert read("maxipsetsize", *objects, felix("node.n1", maxIpsetSize=4))[0] == 4


def test_the_oldest_configuration_with_a_matching_selector_is_used() -> None:
    objects = [NODE, scoped("b", "all()", maxIpsetSize=1), scoped("a", "all()", maxIpsetSize=2),
               scoped("c", "all()", "2026-01-01T00:00:00Z", natPortRange=5)]
    assert read("maxipsetsize", *objects[:3]) == (2, "FelixConfiguration a", []), "the first name if equally old"
    assert read("natportrange", *objects) == ("5", "FelixConfiguration c", [])
    assert read("maxipsetsize", *objects) == (1048576, "default", []), "others have no effect at all"


def test_a_selector_that_cannot_be_evaluated_gives_a_warning() -> None:
    value, source, [warning] = read("maxipsetsize", NODE, scoped("gpus", "gpu = 'yes'", maxIpsetSize=2))
    assert (value, source) == (1048576, "default")
    assert "FelixConfiguration gpus: spec.nodeSelector: " in warning
    assert "Felix ignores this object" in warning
    [warning] = read("maxipsetsize", OTHER_NODE, scoped("gpus", "all()", maxIpsetSize=2))[2]
    assert "the cluster file has no Node n1" in warning


def test_annotations_override_fields() -> None:
    annotations = {"config.projectcalico.org/MaxIpsetSize": "7", "other": "8"}
    assert read("maxipsetsize", felix(annotations=annotations, maxIpsetSize=1)) == (7, GLOBAL, [])


@pytest.mark.parametrize(("name", "spec", "default"), [
    ("kubenodeportranges", {"kubeNodePortRanges": ["30000:31000", 32000]}, ["30000:32767"]),
    ("natportrange", {"natPortRange": "http"}, ""),
    ("natoutgoingaddress", {"natOutgoingAddress": "2001:db8::1"}, ""),
    ("featuredetectoverride", {"featureDetectOverride": "MASQFullyRandom"}, ""),
    ("maxipsetsize", {"maxIpsetSize": "many"}, 1048576),
    ("bpfenabled", {"bpfEnabled": {"a": 1}}, "iptables"),
])
def test_values_that_felix_ignores_give_a_warning(name: str, spec: dict[str, Any], default: Any) -> None:
    value, source, warnings = read(name, felix(**spec), felix("node.n2"))
    assert (value, source) == (default, "default")
    [warning] = warnings
    assert warning.startswith(f"FelixConfiguration default: spec.{next(iter(spec))}: ")
    assert "Felix ignores it and uses" in warning


@pytest.mark.parametrize(("name", "spec"), [
    ("chaininsertmode", {"chainInsertMode": "Prepend"}),
    ("chaininsertmode", {"chainInsertMode": "none"}),
    ("interfaceprefix", {"interfacePrefix": "a b"}),
    ("iptablesmarkmask", {"iptablesMarkMask": 1}),
    ("externalnodescidrlist", {"externalNodesList": ["host"]}),
    ("maxipsetsize", {"maxIpsetSize": "none"}),
])
def test_values_with_which_felix_does_not_start_are_refused(name: str, spec: dict[str, Any]) -> None:
    field, value = next(iter(spec.items()))
    with pytest.raises(ValueError, match=f"^FelixConfiguration default: spec.{field}: ") as error:
        read(name, felix(**spec))
    assert str(value[0] if isinstance(value, list) else value) in str(error.value)


def test_invalid_objects_are_refused() -> None:
    with pytest.raises(ObjectError, match="FelixConfiguration default: spec: 'text' is not a mapping"):
        read("maxipsetsize", {**felix(), "spec": "text"})
    with pytest.raises(ObjectError, match="FelixConfiguration default: apiVersion: 'v1'"):
        read("maxipsetsize", {**felix(), "apiVersion": "v1"})
    with pytest.raises(ObjectError, match="occurs twice with different content"):
        read("maxipsetsize", felix(), felix(maxIpsetSize=2))
    assert read("maxipsetsize", "text", {"kind": ["FelixConfiguration"]}, {"metadata": {"name": "default"}})[2] == []


def test_snapshots_have_all_fields_that_are_read() -> None:
    kept = {field.lower() for kind in ("FelixConfiguration", "ClusterInformation")
            for field in KEPT_FIELDS[kind]["spec"]}
    assert set(PARAMETERS) - kept == {"externalnodescidrlist", "felixhostname"}


@pytest.mark.parametrize(("text", "version"), [
    ("v3.31.7", "3.31.7"), ("v3.33.0-0.dev-123-gabcdef", "3.33.0"), ("3.30", "3.30"), ("v3.21.4", "3.22"),
    ("v3.40.1", "3.33"), ("v4.0.0", "3.33"), ("v2.6.1", "3.22"), ("master", None), ("", None)])
def test_the_nearest_supported_version_is_used(text: str, version: str | None) -> None:
    assert supported_version(text) == version
