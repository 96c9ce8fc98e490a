# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A runtime file for each module with the translations of its last write. Like their flows, it outlasts a flush.

A plan finds stale flows by comparing the current rules with the desired ones. If a firewall has flushed the rules, and
the next run lacks an entry, no rule shows that entry. Its flows would keep their address for as long as packets come.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from ..netfilter.kernel.conntrack import FlowSelector, moved_floating_ip, wrong_sources
from ..netfilter.model import FAMILIES
from ..netfilter.source_flows import SourceChange, SourceRule
from ..runtime_files import read_runtime_file, write_runtime_file
from .flow_cleanup import merge_selectors


class _Translations(NamedTuple):
    """Those of one family."""

    #: The pod of each floating IP.
    pods: dict[str, str]
    sources: tuple[SourceRule, ...]

    @classmethod
    def after(cls, selectors: Sequence[FlowSelector], family: str) -> _Translations:
        """Return the translations that a plan leaves. Its selectors spare exactly their flows."""
        own = [selector for selector in selectors if selector.family == family]
        return cls({address: pod for selector in own for address in selector.addresses for pod, _port in selector.keep},
                   tuple(rule for selector in own if selector.sources for rule in selector.sources.written))


class LastTranslations:
    """The file of one module, for a run that manages some families. ``module`` is empty if it has no such file."""

    def __init__(self, module: str, families: Collection[str] | None) -> None:
        self._module, self._families = module, families or FAMILIES
        self._name = f"translations-{module}"
        noted = read_runtime_file(self._name).get("families", {}) if module else {}
        try:
            self._last = {family: _Translations(pods, tuple(map(_rule_from_json, rules)))
                          for family, (pods, rules) in noted.items()}
        except (TypeError, ValueError):
            # Another release wrote the file.
            self._last = {}

    def __bool__(self) -> bool:
        return bool(self._last)

    def stale_flows(self, planned: Sequence[FlowSelector]) -> list[FlowSelector]:
        """Select the flows of the translations that end. ``planned``: all selectors of a plan, also of an empty one."""
        selectors, planned = [], merge_selectors(planned)
        for family in (family for family in self._last if family in self._families):
            old, new = self._last[family], _Translations.after(planned, family)
            selectors += [moved_floating_ip(family, address, pod, new.pods.get(address))
                          for address, pod in old.pods.items() if new.pods.get(address) != pod]
            if old.sources and old.sources != new.sources:
                chains = [chain for selector in planned if selector.family == family and selector.sources
                          for chain in selector.sources.after]
                selectors.append(wrong_sources(family, f"pods of the last run of {self._module}",
                                               SourceChange((old.sources,), tuple(chains))))
        return selectors

    def replace(self, planned: Sequence[FlowSelector]) -> None:
        """Note the translations of a plan that the node has now."""
        if not self._module:
            return
        merged = merge_selectors(planned)
        families = {**self._last, **{family: _Translations.after(merged, family) for family in self._families}}
        families = {family: translations for family, translations in families.items() if any(translations)}
        if families != self._last:
            write_runtime_file(self._name, {"families": families} if families else {})


def _rule_from_json(fields: Sequence[Any]) -> SourceRule:
    sources, destinations, excluded, *rest = fields
    return SourceRule(tuple(sources), None if destinations is None else tuple(destinations),
                      tuple(map(tuple, excluded)), *rest)._replace(routes=())
