# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the addresses of a Pod as Calico does."""

from __future__ import annotations

from collections.abc import Iterator

from ..cluster.calico_fields import read_address
from ..cluster.fields import KubernetesObject
from ..netfilter.rules.addresses import Address

_POD_IPS = "cni.projectcalico.org/podIPs"
_POD_IP = "cni.projectcalico.org/podIP"
_AWS_POD_IPS = "vpc.amazonaws.com/pod-ips"
_FINISHED = ("Failed", "Succeeded", "Completed")


def internal_addresses(pod: KubernetesObject) -> dict[str, Address] | None:
    """Return where floating IPs lead in each family; None for a Pod that has ended or uses its node's network."""
    if pod.flag(pod.mapping(pod.raw, "spec", "spec"), "hostNetwork", "spec.hostNetwork", False) or _is_finished(pod):
        return None
    # Calico uses the last address of each family.
    return {address.family: address for address in _pod_addresses(pod)}


def _is_finished(item: KubernetesObject) -> bool:
    """Return whether the pod no longer uses its addresses."""
    status = item.mapping(item.raw, "status", "status")
    if item.text(status, "phase", "status.phase") in _FINISHED:
        return True
    meta = item.mapping(item.raw, "metadata", "metadata")
    return bool(meta.get("deletionTimestamp")) and item.annotations.get(_POD_IP) == ""


def _pod_addresses(item: KubernetesObject) -> list[Address]:
    """Return the addresses in the first field of the pod that has any."""
    for field, texts in _address_fields(item):
        given = [text for text in texts if text]
        if given:
            return [read_address(item, field, text.strip().partition("/")[0]) for text in given]
    return []


def _address_fields(item: KubernetesObject) -> Iterator[tuple[str, list[str]]]:
    status = item.mapping(item.raw, "status", "status")
    pod_ips = item.mappings(status, "podIPs", "status.podIPs")
    yield "status.podIPs", [item.text(entry, "ip", "status.podIPs[].ip") for entry in pod_ips]
    yield "status.podIP", [item.text(status, "podIP", "status.podIP")]
    for key in (_POD_IPS, _POD_IP, _AWS_POD_IPS):
        field = f"metadata.annotations[{key}]"
        yield field, item.text(item.annotations, key, field).split(",")
