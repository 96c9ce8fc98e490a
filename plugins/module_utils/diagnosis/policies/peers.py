# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the IP sets in which Felix keeps the pods that a policy allows, and the pods that belong into them.

The name of a set is a hash of its selector. So a set is found only if the node has the same version of the policy.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple

from ...cluster.calico_selector import selects
from ...cluster.lenient import mappings_among
from ...cluster.workloads import NETWORK_POLICY, Policy

_NAMESPACE, _ORCHESTRATOR = "projectcalico.org/namespace", "projectcalico.org/orchestrator"
#: Calico gives each pod the labels of its namespace with this prefix.
_OF_NAMESPACE = "pcns."
#: The characters of the hash that fit into the name of a set.
_ID_LENGTH = 23
_ADDED_BY_CALICO = (_OF_NAMESPACE, "pcsa.", "projectcalico.org/")
_simple_term = re.compile(r"""\s*(?:(!?has\([\w./-]+\))|([\w./-]+)\s*([=!]=)\s*['"]([^'"]*)['"])\s*""").fullmatch
_OPERATORS = {"In": "{key} in {{{values}}}", "NotIn": "{key} not in {{{values}}}", "Exists": "has({key})",
              "DoesNotExist": "!has({key})"}


class Peer(NamedTuple):
    """A selector in a rule that allows traffic. Its terms are in Calico's canonical syntax, and must all be true."""

    namespace_terms: tuple[str, ...]
    pod_terms: tuple[str, ...]

    @property
    def set_id(self) -> str:
        """The end of the name of its IP set."""
        text = _all_of([_all_of(terms) for terms in self if terms])
        return base64.urlsafe_b64encode(hashlib.sha224(f"s:{text}".encode()).digest()).decode()[:_ID_LENGTH]

    def selects(self, labels: Mapping[str, str], is_complete: bool) -> bool:
        """Return whether it certainly selects a pod. ``labels``: a result of :func:`labels_of`."""
        for term in (*self.namespace_terms, *self.pod_terms):
            label = _label_of(term)
            is_known = label in labels or (is_complete and label and not label.startswith(_ADDED_BY_CALICO))
            if not is_known or not _holds(term, labels.get(label)):
                return False
        return True


@cache
def _label_of(term: str) -> str:
    match = re.match(r"(?:!?has\()?([\w./-]+)", term)
    return match[1] if match else ""


@cache
def _holds(term: str, value: str | None) -> bool:
    return selects(term, {} if value is None else {_label_of(term): value})


def labels_of(namespace: str, pod_labels: Mapping[str, str],
              namespaces: Mapping[str, Mapping[str, str]]) -> dict[str, str]:
    """Return the labels that Calico's selectors see. ``namespaces``: the labels of those that are known."""
    inherited = {"kubernetes.io/metadata.name": namespace, **namespaces.get(namespace, {})}
    return {**{_OF_NAMESPACE + key: value for key, value in inherited.items()}, **pod_labels,
            _NAMESPACE: namespace, _ORCHESTRATOR: "k8s"}


def peers_of(policy: Policy) -> Iterator[Peer]:
    """Yield the selectors that a policy allows. Of Calico's kinds, only those of simple terms are read."""
    own = (f'{_NAMESPACE} == "{policy.namespace}"',) if policy.namespace else ()
    for direction, side, calico_side in (("ingress", "from", "source"), ("egress", "to", "destination")):
        for rule in mappings_among(policy.spec.get(direction)):
            if policy.kind != NETWORK_POLICY:
                yield from _calico_peer(rule.get(calico_side), own) if rule.get("action") == "Allow" else ()
            for peer in mappings_among(rule.get(side)):
                namespaces = peer.get("namespaceSelector")
                if "ipBlock" not in peer:
                    yield Peer(own if namespaces is None else (*_terms(namespaces, _OF_NAMESPACE),)
                               or (f"has({_NAMESPACE})",),
                               (f'{_ORCHESTRATOR} == "k8s"', *_terms(peer.get("podSelector"))))


def _calico_peer(entity: Any, own: tuple[str, ...]) -> Iterator[Peer]:
    if isinstance(entity, dict) and entity.keys() <= {"selector", "ports", "notPorts"}:
        matches = [_simple_term(text) for text in str(entity.get("selector", "")).split("&&")]
        if all(matches):
            yield Peer(own, tuple(match[1] or f'{match[2]} {match[3]} "{match[4]}"' for match in matches if match))


def _terms(selector: Any, prefix: str = "") -> Iterator[str]:
    """Yield the terms of a label selector of Kubernetes."""
    for fields in mappings_among([selector]):
        for labels in mappings_among([fields.get("matchLabels")]):
            yield from (f'{prefix}{key} == "{labels[key]}"' for key in sorted(labels))
        for expression in mappings_among(fields.get("matchExpressions")):
            values = ", ".join(f'"{value}"' for value in sorted(set(map(str, expression.get("values") or ()))))
            yield _OPERATORS.get(str(expression.get("operator")), "").format(
                key=f"{prefix}{expression.get('key')}", values=values)


def _all_of(terms: Sequence[str]) -> str:
    return terms[0] if len(terms) == 1 else f"({' && '.join(terms)})"
