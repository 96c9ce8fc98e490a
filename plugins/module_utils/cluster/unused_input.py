# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns about objects that were clearly meant to set rules, but that no module reads."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from ..messages import one_line, short_repr
from .conversions import as_flag
from .kept_fields import FLOATING_IPS_ANNOTATION
from .lenient import mappings_among, value_at
from .reduce import KUBEADM_KIND, PROXY_CONFIG_KIND, is_proxy_config, proxy_config_keys, proxy_config_text

#: A file with only such kinds is read for these warnings.
WARNED_KINDS = (PROXY_CONFIG_KIND, "Endpoints", "Installation", "Deployment", "StatefulSet", "DaemonSet", "Job",
                "CronJob", KUBEADM_KIND)
_TEMPLATES = (("spec", "template"), ("spec", "jobTemplate", "spec", "template"))
_ByKind = Mapping[str, Sequence[Mapping[str, Any]]]


def unused_input(by_kind: _ByKind) -> Iterator[str]:
    """Yield the warnings."""
    for _item in by_kind.get(PROXY_CONFIG_KIND, ()):
        yield f"a {PROXY_CONFIG_KIND} is ignored, because the input has another one, or kube-proxy's ConfigMap"
    for item in by_kind.get("ConfigMap", ()):
        for key in proxy_config_keys(item):
            if not is_proxy_config(item) or item["data"][key] != proxy_config_text(item):
                yield (f"{_title(item)}: data[{one_line(key)}] is ignored. Only one configuration is read: that in "
                       f"kube-system/kube-proxy, or a file of the kind {PROXY_CONFIG_KIND}")
    yield from _of_installations(by_kind)
    yield from _of_annotations(by_kind)


def _of_installations(by_kind: _ByKind) -> Iterator[str]:
    pools = [(value_at(pool, "spec", "cidr"), bool(as_flag(value_at(pool, "spec", "natOutgoing"))))
             for pool in by_kind.get("IPPool", ())]
    for item in by_kind.get("Installation", ()):
        for pool in mappings_among(value_at(item, "spec", "calicoNetwork", "ipPools")):
            nat = [pool["natOutgoing"] == "Enabled"] if "natOutgoing" in pool else [True, False]
            if not any((pool.get("cidr"), masquerades) in pools for masquerades in nat):
                yield (f"{_title(item)}: spec.calicoNetwork.ipPools: {short_repr(pool.get('cidr'))} is ignored, and no "
                       "IPPool equals it. Rules come from the IPPools that the operator creates")


def _of_annotations(by_kind: _ByKind) -> Iterator[str]:
    of_pods = set(map(_floating_ips, by_kind.get("Pod", ())))
    for item in chain.from_iterable(by_kind.get(kind, ()) for kind in (*WARNED_KINDS, "Service")):
        for text in {_floating_ips(item), *(_floating_ips(value_at(item, *path)) for path in _TEMPLATES)} - of_pods:
            if text:
                yield (f"{_title(item)}: the annotation {FLOATING_IPS_ANNOTATION}: {short_repr(text)} is ignored, and "
                       "no Pod of the input has it. Rules come from running Pods")


def _floating_ips(item: Any) -> str:
    text = value_at(item, "metadata", "annotations", FLOATING_IPS_ANNOTATION)
    return text if isinstance(text, str) else ""


def _title(item: Mapping[str, Any]) -> str:
    names = (value_at(item, "metadata", key) for key in ("namespace", "name"))
    return one_line(f"{item['kind']} {'/'.join(name for name in names if isinstance(name, str))}")
