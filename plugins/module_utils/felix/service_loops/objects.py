# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Input of the service loop manager: service CIDRs, or the BGPConfiguration object that advertises them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ...cluster.calico_fields import check_calico_api, has_host_bits, read_network, read_objects
from ...cluster.fields import FieldReader, KubernetesObject
from ...messages import short_repr
from ...netfilter.rules.addresses import Network

CIDR_LISTS = ("serviceClusterIPs", "serviceExternalIPs", "serviceLoadBalancerIPs")
#: Calico reads service CIDRs from the BGPConfiguration with this name only.
_DEFAULT = "default"
IGNORED = "Felix ignores the whole BGPConfiguration, so no service range is blocked"


class ServiceCidr(NamedTuple):
    """One range of service addresses."""

    #: The CIDR as Felix writes it into its rules and sorts by.
    text: str
    network: Network


class ServiceRanges(NamedTuple):
    """The ranges of the BGPConfiguration ``default``."""

    cidrs: list[ServiceCidr]
    #: The fields and values for which Felix ignores the whole object, as a text; usually empty.
    fault: str = ""

    @property
    def blocked(self) -> list[ServiceCidr]:
        """The ranges that Felix knows."""
        return [] if self.fault else self.cidrs


def read_cidrs(texts: Iterable[object]) -> tuple[list[ServiceCidr], list[str]]:
    """Return the ranges in a list of CIDRs and addresses, and warnings. Raises :class:`ObjectError`."""
    warnings: list[str] = []
    item = FieldReader("", {}, warnings)
    found = [_read_cidr(item, f"cidrs[{index}]", text) for index, text in enumerate(texts) if text != ""]
    return found, warnings


def read_bgp_configuration(raws: Iterable[object], is_optional: bool = False) -> tuple[list[ServiceCidr], list[str]]:
    """Return the ranges that Felix blocks, and warnings. See :func:`read_service_ranges`."""
    ranges, warnings = read_service_ranges(raws, is_optional)
    return ranges.blocked, warnings


def read_service_ranges(raws: Iterable[object], is_optional: bool = False) -> tuple[ServiceRanges, list[str]]:
    """Return the ranges of the BGPConfiguration ``default`` in a list of objects, and warnings.

    Other kinds are ignored. ``is_optional``: the objects are those of a cluster, and most have none. Raises
    :class:`ObjectError`.
    """
    warnings: list[str] = []
    default: KubernetesObject | None = None
    for item in read_objects("bgp_configuration", raws, ("BGPConfiguration",), warnings):
        check_calico_api(item)
        if item.name != _DEFAULT:
            # The BGPConfiguration of a single node usually has other settings only.
            if any(item.mapping(item.raw, "spec", "spec").get(key) for key in CIDR_LISTS):
                item.warn("metadata.name", item.name, f"is ignored: Calico reads service CIDRs only from {_DEFAULT}")
        elif default is not None and default.raw.get("spec") != item.raw.get("spec"):
            raise item.error("metadata.name", item.name, "occurs twice with different content")
        else:
            default = item
    if default is None:
        if not is_optional:
            warnings.append(f"bgp_configuration: there is no BGPConfiguration {_DEFAULT}, so no address is blocked")
        return ServiceRanges([]), warnings
    ranges = _service_ranges(default)
    if ranges.fault:
        warnings.append(f"BGPConfiguration {_DEFAULT}: {ranges.fault}. {IGNORED}")
    return ranges, list(dict.fromkeys(warnings))


def refuse_host_bits(cidrs: Iterable[object] | None, bgp_configuration: object) -> None:
    """Raise ``ValueError`` if an inline range has host bits. No Felix reads it, so it is a typing error."""
    advice = "Write the network, or a single address without a prefix length"
    item = FieldReader("", {}, [])
    for index, text in enumerate(cidrs or ()):
        if text == "":
            continue
        cidr = _read_cidr(item, f"cidrs[{index}]", text)
        if has_host_bits(str(text), cidr.network):
            raise item.error(f"cidrs[{index}]", text, f"has host bits (its network is {cidr.text}). {advice}")
    if bgp_configuration is not None:
        configurations = bgp_configuration if isinstance(bgp_configuration, list) else [bgp_configuration]
        if fault := read_service_ranges(configurations)[0].fault:
            raise ValueError(f"bgp_configuration: {fault}. {advice}")


def _service_ranges(item: KubernetesObject) -> ServiceRanges:
    spec = item.mapping(item.raw, "spec", "spec")
    cidrs, faults = [], []
    for key in CIDR_LISTS:
        for index, entry in enumerate(item.mappings(spec, key, f"spec.{key}")):
            field = f"spec.{key}[{index}].cidr"
            text = item.text(entry, "cidr", field)
            if not text:
                continue
            cidrs.append(cidr := _read_cidr(item, field, text, drops_host_bits=False))
            if has_host_bits(text, cidr.network):
                faults.append(f"{field}: {short_repr(text)} has host bits (its network is {cidr.text})")
    return ServiceRanges(cidrs, "; ".join(faults))


def _read_cidr(item: FieldReader, field: str, value: object, drops_host_bits: bool = True) -> ServiceCidr:
    network = read_network(item, field, value, or_address=True, drops_host_bits=drops_host_bits)
    text = str(value)
    verbatim = text == text.strip() and not network.leading_zeros and not has_host_bits(text, network)
    return ServiceCidr(text if verbatim else network.text, network)
