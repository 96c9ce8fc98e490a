# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The remarks of a preview that depend on the node."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ...module_utils.felix.crashes import CrashInput
from ..change.judge.remarks import Remark, RemarkLevel
from ..common.variables.settings import KUBE_PROXY
from .stored import PreviewFacts, key_in

#: The module without which the effect of a kind is not computed.
_MODULES = {"Service": KUBE_PROXY, "EndpointSlice": KUBE_PROXY, "ConfigMap": KUBE_PROXY, "IPPool": "calico_masq",
            "FelixConfiguration": "calico_masq", "BGPConfiguration": "service_loop_block",
            "WorkloadEndpoint": "floating_ip"}
#: The kinds that can move Felix to nftables, or give it a pool to masquerade.
_OF_FELIX = ("FelixConfiguration", "ConfigMap", "IPPool", "Node")


def host_remarks(facts: PreviewFacts, response: Mapping[str, Any]) -> list[Remark]:
    """Return the remarks about one host. ``response``: the result of the command ``preview`` there."""
    return [*_of_crashes(facts, response["crashes"]), *_of_uncompared(facts, response["modules"])]


def _of_uncompared(facts: PreviewFacts, results: Mapping[str, Mapping[str, Any]]) -> Iterator[Remark]:
    """Yield a remark for each changed object whose module is switched off, or could not compare."""
    for manifest in facts.changing:
        module = KUBE_PROXY if manifest["services"] else _MODULES.get(manifest["kind"])
        if module and (module not in results or results[module].get("not_compared")):
            reason = "could not compare its rules" if module in results else "is switched off"
            yield Remark(RemarkLevel.UNKNOWN, manifest["action"], f"not evaluated, because {module} {reason}",
                         key_in(manifest), manifest["file"])


def _of_crashes(facts: PreviewFacts, crashes: Iterable[Sequence[Any]]) -> Iterator[Remark]:
    """Yield a remark for each item of the node's result ``crashes``."""
    for fields, is_nftables in crashes:
        crash = CrashInput(*fields)
        cause = max(facts.changing, key=lambda manifest: (
            manifest["kind"] == crash.kind, manifest["kind"] in _OF_FELIX, manifest["name"] in crash.names))
        if is_nftables:
            level, result = RemarkLevel.LOSS, "in its nftables dataplane, and stops writing rules"
        else:
            level, result = RemarkLevel.WARNING, "if the node uses nftables. The preview assumes iptables"
        yield Remark(level, crash.text, f"Felix 3.32.1 crashes on that {result}", key_in(cause), cause["file"])
