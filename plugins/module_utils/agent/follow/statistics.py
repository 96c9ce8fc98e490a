# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Health and metrics of the program, with the paths, fields and names of kube-proxy."""

from __future__ import annotations

import json
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ...kube_proxy.options import NFTABLES
from ...netfilter.model import FAMILIES, IPV4
from .http_messages import NO_SNIFF, NOT_FOUND, TEXT, Response
from .prometheus import Histogram, metric
from .store import Store, Trigger

_SYNC_BUCKETS = tuple(0.001 * 2 ** power for power in range(15))
_LATENCY_BUCKETS = (0.25, 0.5, *range(1, 60), *range(60, 120, 5), *range(120, 301, 30))
_FAMILY_NAMES = {family: "IPv4" if family == IPV4 else "IPv6" for family in FAMILIES}
#: From this version on, the metrics of kube-proxy have the label ``ip_family``.
_FAMILY_LABEL_SINCE = (1, 33)
_SYNC = "kubeproxy_sync_proxy_rules"


class Statistics:
    """Counts updates, and answers requests for ``/healthz``, ``/livez`` and ``/metrics``."""

    def __init__(self, store: Store, unhealthy_after: float,
                 count_rules: Callable[[], Mapping[tuple[str, str], int]]) -> None:
        """``unhealthy_after``: seconds after which a change that is not applied makes the program unhealthy.

        ``count_rules`` returns the number of rules by address family and table.
        """
        self._store = store
        self._mode, self._has_family_label = "iptables", True
        self._unhealthy_after = unhealthy_after
        self._count_rules = count_rules
        self._lock = threading.Lock()
        self._durations = Histogram(_SYNC_BUCKETS)
        #: By address family. The empty name stands for both.
        self._latencies = {name: Histogram(_LATENCY_BUCKETS) for name in ("", *_FAMILY_NAMES.values())}
        self._failures = 0
        self._responses: Counter[tuple[str, int]] = Counter()
        #: In seconds since 1970; 0 if it never happened.
        self._last_updated = self._last_queued = 0.0
        #: When the oldest change arrived that is not applied.
        self._pending_since = 0.0

    def answer_as(self, mode: str, layout: str) -> None:
        """Set mode and version, such as ``1.34``, of the kube-proxy whose responses are given."""
        self._mode = NFTABLES if mode == NFTABLES else "iptables"
        self._has_family_label = tuple(map(int, filter(str.isdecimal, layout.split(".")))) >= _FAMILY_LABEL_SINCE

    def queued(self, since: float) -> None:
        """Note that a change has arrived that is not applied yet."""
        with self._lock:
            self._pending_since = self._pending_since or since
            self._last_queued = since

    def updated(self, seconds: float, triggers: Sequence[Trigger]) -> None:
        """Note a successful update, its duration, and when the changes happened in the cluster."""
        now = time.time()
        with self._lock:
            self._durations.add(seconds)
            for family, trigger_time in triggers:
                for name in self._latencies.keys() & {"", family}:
                    self._latencies[name].add(max(0.0, now - trigger_time))
            self._last_updated, self._pending_since = now, 0.0

    def idle(self) -> None:
        """Note that no change can be applied until the API answers."""
        with self._lock:
            self._pending_since = 0.0

    def failed(self) -> None:
        """Note an update that failed."""
        with self._lock:
            self._failures += 1

    @property
    def healthy(self) -> bool:
        """False if a change has been waiting for too long."""
        return not self._pending_since or time.time() - self._pending_since < self._unhealthy_after

    def health(self, path: str) -> Response:
        """Return the response to ``/livez``, or to ``/healthz``, which also depends on the Node and on held lists."""
        node_eligible, held_back = self._store.is_node_eligible(), self._store.held_back()
        # A restart does not help against a list that is held back.
        healthy = path == "/livez" if held_back else self.healthy
        good = healthy and (node_eligible or path != "/healthz")
        now = _format(time.time())
        body: dict[str, Any] = {"lastUpdated": now if good else _format(self._last_updated), "currentTime": now}
        if path == "/healthz":
            body["nodeEligible"] = node_eligible
        elif path != "/livez":
            return NOT_FOUND
        body["healthy"] = healthy
        body.update((name, kinds) for name, kinds in (("heldBack", held_back), ("waitingFor", self._store.missing()),
                                                      ("outdated", list(self._store.problems()))) if kinds)
        if self._last_updated:
            body["status"] = {name: {"lastUpdated": _format(self._last_updated), "healthy": healthy}
                              for name in _FAMILY_NAMES.values()}
        status = 200 if good else 503
        with self._lock:
            self._responses[path.lstrip("/"), status] += 1
        return Response(status, "application/json", json.dumps(body, separators=(",", ":")), NO_SNIFF)

    def metrics(self, path: str) -> Response:
        """Return the response to a request on the port for metrics."""
        if path in ("/proxyMode", "/healthz"):
            return Response(200, TEXT, self._mode if path == "/proxyMode" else "ok", NO_SNIFF)
        if path != "/metrics":
            return NOT_FOUND
        with self._lock:
            lines = [*self._proxy_metrics(), *self._own_metrics()]
        return Response(200, "text/plain; version=0.0.4; charset=utf-8", "\n".join(lines) + "\n")

    def _proxy_metrics(self) -> Iterator[str]:
        # One update writes both families.
        families = [{"ip_family": name} for name in _FAMILY_NAMES.values()] if self._has_family_label else [{}]
        values: list[tuple[str, str, str, float | Histogram]] = [
            ("duration_seconds", "histogram", "Duration of updates", self._durations),
            ("last_timestamp_seconds", "gauge", "Last successful update", self._last_updated),
            ("last_queued_timestamp_seconds", "gauge", "Last change that was queued", self._last_queued),
            ("iptables_restore_failures_total", "counter", "Updates that failed", self._failures)]
        if self._mode == NFTABLES:
            values.append(("nftables_sync_failures_total", "counter", "Updates that failed", self._failures))
        for name, kind, text, value in values:
            yield from metric(f"{_SYNC}_{name}", kind, text, [(labels, value) for labels in families])
        yield from metric("kubeproxy_network_programming_duration_seconds", "histogram",
                          "Time from a change in the cluster until the rules are updated",
                          [(labels, self._latencies[labels.get("ip_family", "")]) for labels in families])
        yield from metric(f"{_SYNC}_iptables_total", "gauge", "Number of rules", [
            ({"ip_family": _FAMILY_NAMES[family], "table": table}, count)
            for (family, table), count in self._count_rules().items()])
        for name, kind in (("service", "Service"), ("endpoint", "EndpointSlice")):
            yield from metric(f"{_SYNC}_{name}_changes_total", "counter", f"Changes of {kind}s",
                              [({}, self._store.changes_of[kind])])
        for name in ("healthz", "livez"):
            yield from metric(f"kubeproxy_proxy_{name}_total", "counter", f"Responses to /{name}", [
                ({"code": code}, count) for (path, code), count in self._responses.items() if path == name])

    def _own_metrics(self) -> Iterator[str]:
        kinds, held_back, problems = self._store.collections, self._store.held_back(), self._store.problems()
        yield from metric("nodenet_follow_held_back", "gauge", "1 while a list lacks too many objects to be applied",
                          [({"kind": kind}, int(kind in held_back)) for kind in kinds])
        yield from metric("nodenet_follow_outdated_since_timestamp_seconds", "gauge",
                          "Since when the objects cannot be followed; 0 if they are up to date",
                          [({"kind": kind}, problems[kind][0] if kind in problems else 0) for kind in kinds])


def _format(seconds: float) -> str:
    """Return a time as Kubernetes does: ``2026-12-17T10:00:00Z``."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))
