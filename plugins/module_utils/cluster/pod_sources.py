# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The source addresses that pods get from egress entries, floating IPs with ``outgoing``, and NAT addresses.

The ingress filters of all nodes let them in. ``plugin_utils/change/role/source_moves.py`` has the order in which a
run changes them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..netfilter.nftables.own_table import EGRESS_MODULE, FLOATING_IP_MODULE
from ..netfilter.rules.addresses import family_of, parse_address
from .conversions import as_flag
from .lenient import mappings_among, value_at

#: The key in ``Configuration.kept`` of ``ingress_filter``.
KEPT_SOURCES = "sources"
NAT_ADDRESS = "nat_outgoing_address"
#: The modules that give pods a source, each with the option that has it.
SOURCE_OPTIONS = {EGRESS_MODULE: "entries", FLOATING_IP_MODULE: "mappings", "calico_masq": NAT_ADDRESS}
_NAT_ANNOTATION = "config.projectcalico.org/natoutgoingaddress"


class PodSources(NamedTuple):
    """The source addresses that a filter lets in, sorted."""

    #: Those that the variables of some host have.
    listed: Sequence[str] = ()
    #: Those that a run lets in before it writes the first node, or until it has written the last one.
    held: Sequence[str] = ()

    @classmethod
    def from_kept(cls, kept: Mapping[str, Any]) -> PodSources:
        """Read the result of :meth:`to_kept`. Raises ``ValueError`` if it is damaged."""
        try:
            fields = kept.get(KEPT_SOURCES) or {}
            return cls(*([parse_address(text).text for text in fields.get(name, ())] for name in cls._fields))
        except (TypeError, AttributeError, ValueError) as error:
            raise ValueError(f"the last-applied configuration is damaged: kept.{KEPT_SOURCES}: {error!r}") from None

    def to_kept(self) -> dict[str, Any]:
        """Return the part of ``Configuration.kept``."""
        return {KEPT_SOURCES: {name: list(texts) for name, texts in self._asdict().items()}} if any(self) else {}

    def after_run(self, request: Mapping[str, Any], is_check: bool) -> PodSources:
        """Return the sources of a run. ``request``: the key ``sources`` of its option ``run_addresses``.

        ``listed`` has the addresses in the variables. ``is_partial`` is true if the run leaves out hosts or modules,
        which can still use the earlier ones. ``held`` is only for the write, so that its plan stays the judged one.
        """
        if not request:
            return self
        held = set(() if is_check else request.get("held", ()))
        if request["is_partial"]:
            return PodSources(sorted(held.union(request["listed"], *self)))
        return PodSources(sorted(request["listed"]), sorted(held.difference(request["listed"])))


def sources_of(module: str, params: Mapping[str, Any]) -> list[str]:
    """Return the addresses that the options of a module give to pods. The options need not be valid."""
    given = params.get(SOURCE_OPTIONS[module])
    if params.get("state") == "absent":
        return []
    if module == EGRESS_MODULE:
        return _addresses(entry.get("address") for entry in mappings_among(given))
    if module == FLOATING_IP_MODULE:
        return _addresses(entry.get("external") for entry in mappings_among(given) if as_flag(entry.get("outgoing")))
    return _addresses([given])


def nat_addresses(objects: Iterable[Any]) -> list[str]:
    """Return the ``natOutgoingAddress`` of each FelixConfiguration."""
    texts = []
    for item in objects:
        if isinstance(item, dict) and item.get("kind") == "FelixConfiguration":
            annotations = value_at(item, "metadata", "annotations")
            texts.append(value_at(item, "spec", "natOutgoingAddress"))
            if isinstance(annotations, dict):
                texts += [text for name, text in annotations.items() if str(name).lower() == _NAT_ANNOTATION]
    return _addresses(texts)


def _addresses(values: Iterable[object]) -> list[str]:
    texts = (str(value).strip() for value in values)
    return sorted({parse_address(text).text for text in texts if family_of(text)} - {"0.0.0.0", "::"})
