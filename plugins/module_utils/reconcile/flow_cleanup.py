# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Delete stale flows after a change of rules, also if the run that changed them is killed before.

A run records what it will delete before it changes the first rule. The next run of any kind finishes the cleanup. Flows
to terminating endpoints stay until an endpoint is gone, so they also remain in the record.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..netfilter.kernel.conntrack import Flow, FlowSelector, delete_flows, find_flows
from ..runtime_files import read_runtime_file, write_runtime_file

_FILE = "stale-flows"
_SETS = ("addresses", "keep", "terminating")


def recorded_selectors() -> list[FlowSelector]:
    """Return the selectors of the flows that earlier runs in this network namespace have not deleted yet."""
    try:
        return [_from_json(one) for one in read_runtime_file(_FILE).get("selectors", ())]
    except (KeyError, TypeError, ValueError):
        # Another release wrote the file.
        return []


def is_interrupted() -> bool:
    """Return True if a run was stopped before it deleted the stale flows."""
    return bool(read_runtime_file(_FILE).get("interrupted"))


def start_cleanup(selectors: Sequence[FlowSelector]) -> None:
    """Record what must be deleted. Call this before the first change. ``selectors`` include the recorded ones."""
    _record(selectors, interrupted=True)


def finish_cleanup(selectors: Sequence[FlowSelector], cleaned: Sequence[FlowSelector] = ()) -> int:
    """Delete the selected flows, and return their number. Raises ``FlowError``.

    ``cleaned``: selectors that are known to select nothing. If there are no others, the flows are not read.
    """
    known = {selector._replace(reason="") for selector in cleaned}
    is_clean = all(selector._replace(reason="") in known for selector in selectors)
    deleted = 0 if is_clean else delete_flows(find_flows(selectors))
    _record([one for one in selectors if one.terminating], interrupted=False)
    return deleted


def merge_selectors(*groups: Iterable[FlowSelector]) -> list[FlowSelector]:
    """Combine selectors. Of several for the same frontend, the last one counts. Changes of sources are joined."""
    merged: dict[object, FlowSelector] = {}
    for selector in (selector for group in groups for selector in group):
        key = (selector.family, selector.service) if selector.sources else frontend(selector)
        earlier = merged[key].sources if key in merged else None
        merged[key] = selector._replace(sources=earlier.joined(selector.sources)) if (
            earlier and selector.sources) else selector
    return list(merged.values())


def reported_selectors(selectors: Iterable[FlowSelector], flows: Sequence[Flow]) -> list[FlowSelector]:
    """Return the selectors for a result. Each floating IP has one for untranslated flows, which are rare."""
    missed = {flow.destination[0] for flow in flows if flow.is_untranslated_udp}
    return [selector for selector in selectors if not selector.untranslated or selector.addresses & missed
            or (selector.sources and any(map(selector.has_wrong_source, flows)))]


def frontend(selector: FlowSelector) -> tuple[str, frozenset[str], int, bool]:
    """Return a key for the frontend of a selector. A node port has all addresses of the node, which may change."""
    addresses = selector.addresses if len(selector.addresses) == 1 else frozenset()
    return selector.family, addresses, selector.port, selector.untranslated


def _record(selectors: Sequence[FlowSelector], interrupted: bool) -> None:
    # If this fails, the run still deletes the flows. Only an interrupted run would leave some.
    selectors = [selector for selector in selectors if not selector.sources]
    write_runtime_file(_FILE, {"interrupted": interrupted,
                               "selectors": [_to_json(one) for one in selectors]} if selectors else {})


def _to_json(selector: FlowSelector) -> dict[str, Any]:
    fields = {**selector._asdict(), **{name: sorted(getattr(selector, name)) for name in _SETS}}
    del fields["sources"]
    return fields


def _from_json(found: Mapping[str, Any]) -> FlowSelector:
    return FlowSelector(**{**found, "addresses": frozenset(found["addresses"]),
                           **{name: frozenset((ip, port) for ip, port in found[name]) for name in _SETS[1:]}})
