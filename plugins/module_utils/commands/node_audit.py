# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``node_audit``: read a node once, and compare the rules of all modules. It stores nothing."""

from __future__ import annotations

import base64
import json
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, TypedDict

from ..agent.audited_configurations import StoredComparisons, with_stored
from ..agent.commit_confirm import runs
from ..agent.earlier_runs import read_earlier_runs
from ..agent.follow.health import read_follower, read_pods_of_entries
from ..agent.modules import MODULES
from ..agent.own_entries import has_own_entries, has_pod_names
from ..announcements.state import ANNOUNCEMENTS
from ..audit.audit import ModuleAudit, Read, audit
from ..audit.changes import Changes, LogEntry, entries_from_json
from ..audit.comparison import Comparison
from ..audit.expected.records import TRIED, ExpectationOrder
from ..audit.moved_pods import PODS_NOT_FOLLOWED
from ..audit.old_export import on_own_clock
from ..audit.stored import NOTHING_STORED
from ..audit.uncompared import uncompared_parts
from ..cluster.file import parse_items
from ..cluster.input import with_inline_services
from ..cluster.workloads import WORKLOADS
from ..diagnosis.check import tracebacks_to
from ..diagnosis.networks.all_cnis import AGENTS
from ..diagnosis.pod_network.agents import DAEMON_CONNECTIONS
from ..felix.detect.health import FELIX_HEALTH
from ..felix.detect.sources import LOCAL_SOURCES
from ..finding import NOTE, Code, Finding
from ..kube_proxy.detect.running import PROXY_ANSWERS
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import node_path
from ..netfilter.nftables.own_table import PREFIXES
from ..node_state.from_capture import CapturedState, capture
from ..node_state.from_files import SavedState
from ..node_state.from_kernel import KernelState
from ..node_state.inside_pods import read_pods
from ..node_state.parts.follower import FOLLOWER, POD_FOLLOWER
from ..node_state.parts.health_checks import ask_health_checks
from ..node_state.parts.host import earlier_runs_fact
from ..node_state.state import NodeState
from ..reconcile.result import RunResult
from ..runs.privileges import lacks_net_admin
from ..state_dir import DEFAULT_PATH, StateDir

#: What a copy of the node's state has besides the parts of ``node_state``.
MORE_PARTS = (ANNOUNCEMENTS, PROXY_ANSWERS, LOCAL_SOURCES, FELIX_HEALTH, AGENTS, DAEMON_CONNECTIONS)
#: A packed response also has this key if checks have crashed.
TRACEBACKS = "tracebacks"
OWN_ROLLBACK = Code(
    "own-rollback", NOTE, "the node has rolled back a write without the controller, and no later run has reported that",
    "Correct the cause before you write that change again", whole_node=True)
_MAX_BYTES = 1 << 30
#: In packed JSON, an object with only this key stands for the bytes with that number.
_ATTACHMENT = "nodenet attachment"


class AuditRequest(NamedTuple):
    """What the action plugin sends to a node. All that can be large is compressed, and reused for many nodes."""

    #: The validated parameters by module.
    modules: dict[str, dict[str, Any]]
    #: The reduced cluster files by their SHA-256.
    clusters: dict[str, bytes]
    #: The modules that the user has not asked for.
    by_default: Sequence[str] = ()
    #: The fields of ``Changes``. The entries are in parts, each a result of :func:`compress`.
    snapshot: str = ""
    changes: Sequence[bytes] = ()
    problem: str = ""
    #: ``Read.start`` of each read, and the results ``state`` of earlier runs. Without these, the node is read now.
    starts: Sequence[float] = (0,)
    states: Sequence[bytes] = ()
    #: Whether to return the state of the node.
    keep_state: bool = False
    #: The ``Workloads`` of this node; None if they are unknown.
    workloads: Sequence[Any] | None = None
    #: The health check node ports to ask, for a request that has no cluster to tell them.
    health_ports: Sequence[int] = ()
    #: The addresses of pods whose routes and rules are read, each with its UID or an empty text.
    pods: Mapping[str, str] = {}
    #: The state directory, for a request that has no module to tell it.
    state_dir: str = DEFAULT_PATH
    #: When the Services were exported, and when the request was made, by the clock of the controller. The first is 0
    #: if they are from the API, or if that is unknown.
    exported_at: float = 0
    sent_at: float = 0
    #: None if no host of the play has ``node_expect``.
    expectations: ExpectationOrder | None = None
    #: The modules that no variable describes. Their last-applied configurations in ``state_dir`` count.
    stored: Sequence[str] = ()
    #: Whether a report wants the table of the node's ways in.
    with_exposure: bool = False

    def comparisons_on(self, node: NodeState) -> StoredComparisons:
        """Return what to compare, with what the node has stored. Raises ``ClusterFileError``."""
        return with_stored(self.comparisons(), self.stored, node, self.state_dir)

    def comparisons(self) -> list[Comparison]:
        """Return what the controller asks to compare. Raises ``ClusterFileError``."""
        exported_at = self.exported_at and on_own_clock(self.exported_at, self.sent_at)
        objects = {sha256: parse_items(sha256, data, trusted=True) for sha256, data in self.clusters.items()}

        def objects_of(params: Mapping[str, Any]) -> Sequence[Any] | None:
            if (in_file := objects.get(params["cluster_sha256"])) is None:
                return None
            return with_inline_services(in_file, params.get("services"), params.get("endpoint_slices"))

        return [Comparison(MODULES[name], MODULES[name].options.from_params(params, check_mode=True),
                           objects_of(params), name in self.by_default, exported_at=exported_at)
                for name, params in self.modules.items()]

    def entries(self) -> list[LogEntry]:
        """Return the changes of the cluster."""
        return [entry for part in self.changes for entry in entries_from_json(decompress(part))]


#: Only reads a node. :func:`state_in` opens the response.
STATE_REQUEST = AuditRequest({}, {}, keep_state=True)


class AuditResponse(TypedDict):
    """What a node returns. Only the state grows with the cluster."""

    #: The results by module.
    modules: dict[str, dict[str, Any]]
    differs: bool
    #: See ``ModuleAudit.alarms``.
    alarms: list[str]
    #: The fields of ``Unmatched`` if nothing else differs, and the results that change if later changes explain it.
    unmatched: Sequence[Any] | None
    if_matched: dict[str, dict[str, Any]]
    #: The compressed result of ``capture``; empty unless the request asks for it.
    state: bytes


def audit_node(request: AuditRequest, open_saved: Callable[[str], NodeState] | None = None) -> AuditResponse:
    """Audit this node, the states in the request, or the files that the option ``saves`` of a module names."""
    kernel = KernelState(read_only=True)
    own_states: list[NodeState] = [CapturedState(decompress(state)) for state in request.states] or [kernel]
    compared = request.comparisons_on(own_states[-1])
    by_source = _by_source(compared.comparisons)
    live = [] if request.states else by_source.get("", [])
    _add_requested_parts(kernel, request, live)
    changes = Changes(request.snapshot, request.entries(), request.problem)
    audits: list[ModuleAudit] = []
    notes = [*_own_rollbacks(live), *(note.to_json() for note in compared.notes)]
    if request.stored and not (by_source or compared.unknown):
        audits.append(nothing_stored(uncompared_parts(kernel, ())))
    for path, comparisons in by_source.items():
        nodes = own_states
        if path:
            nodes = [open_saved(path) if open_saved else SavedState(path, skips_bad_files=True)]
        for node in nodes if request.workloads else ():
            node.facts.setdefault(WORKLOADS.key, request.workloads)
        notes += _pod_follower_findings(nodes[-1])
        audits += audit_requested(request, comparisons, list(map(Read, nodes, request.starts)), changes,
                                  expects_changes=not request.states)
    state = compress(capture(kernel, MORE_PARTS)) if request.keep_state else b""
    return _response([*audits, *compared.unknown], notes, state)


def _by_source(comparisons: Sequence[Comparison]) -> dict[str, list[Comparison]]:
    """Group comparisons by the path of their saved files, which is empty for the node itself."""
    by_source: dict[str, list[Comparison]] = {}
    for comparison in comparisons:
        by_source.setdefault(comparison.params.saves or "", []).append(comparison)
    return by_source


def _response(audits: Sequence[ModuleAudit], notes: Sequence[dict[str, Any]], state: bytes) -> AuditResponse:
    differing = [audited for audited in audits if audited.result.changed]
    unmatched = differing[0].unmatched if len(differing) == 1 else None

    def with_notes(audited: ModuleAudit) -> dict[str, Any]:
        result = audited.to_json()
        return {**result, "findings": [*result["findings"], *notes]}

    return AuditResponse(
        modules={audited.module: with_notes(audited) for audited in audits}, differs=bool(differing),
        alarms=sorted(name for audited in audits for name in audited.alarms), unmatched=unmatched,
        if_matched={audited.module: with_notes(audited.without_differences()) for audited in differing if unmatched},
        state=state)


def nothing_stored(warnings: Iterable[Finding] = ()) -> ModuleAudit:
    """Return the result for a node with which nothing can be compared."""
    return ModuleAudit(KUBE_NAT_CHAINS.name, RunResult(warnings=list(warnings), not_compared=NOTHING_STORED.message(
        "there is nothing to compare, because no module has input, and the node has stored none. Set node_cluster or "
        "nodenet_cluster_api, or a list such as node_egress")))


def _pod_follower_findings(node: NodeState) -> list[dict[str, Any]]:
    fault = node.read(POD_FOLLOWER)
    return [PODS_NOT_FOLLOWED.finding(fault).to_json()] if fault else []


def _own_rollbacks(live: Sequence[Comparison]) -> list[dict[str, Any]]:
    """Return a finding for each rollback of this node that no command has reported."""
    paths = {comparison.params.state_dir for comparison in live}
    return [OWN_ROLLBACK.finding(f"run {note.run_id} was rolled back without the controller: {note.reason}").to_json()
            for path in sorted(paths) for note in runs.untold(StateDir(node_path(path)))]


def _add_requested_parts(kernel: KernelState, request: AuditRequest, live: Sequence[Comparison]) -> None:
    """``live``: the comparisons for which the node is read now."""
    for comparison in live:
        name, state_dir = comparison.module.name, StateDir(node_path(comparison.params.state_dir))
        kernel.facts[earlier_runs_fact(name)] = read_earlier_runs(state_dir, name).to_fact()
    if live or not (request.states or request.modules):
        if request.expectations:
            from ..audit.expected.clients import note_pods
            note_pods(kernel)
        kernel.facts[FOLLOWER.key] = read_follower(kernel, live[0].params.state_dir if live else request.state_dir)
        _add_pods_of_entries(kernel, live)
    if request.workloads:
        kernel.facts[WORKLOADS.key] = request.workloads
    if request.health_ports:
        ask_health_checks(kernel, request.health_ports)
    if request.pods:
        read_pods(kernel, request.pods)


def _add_pods_of_entries(kernel: KernelState, live: Sequence[Comparison]) -> None:
    for comparison in live:
        params = vars(comparison.params)
        if comparison.module.name in PREFIXES and (has_pod_names(params) or has_own_entries(params)):
            read_pods_of_entries(kernel, params["state_dir"])
            return


def audit_requested(request: AuditRequest, comparisons: Sequence[Comparison], reads: Sequence[Read], changes: Changes,
                    expects_changes: bool = False) -> list[ModuleAudit]:
    """Return the result of ``audit`` with the expectations and the ways in. Only the requested code is loaded."""
    audits = audit(comparisons, reads, changes, expects_changes)
    if request.expectations and comparisons:
        from ..audit.expected.traced import with_expectations
        audits = with_expectations(audits, request.expectations, comparisons, reads[-1], changes)
    if request.with_exposure and audits:
        from ..audit.exposure import exposed_ports
        audits[0] = audits[0]._replace(exposure=exposed_ports(reads[-1].node, comparisons))
    return audits


def _try_expectations(request: AuditRequest, order: ExpectationOrder) -> dict[str, Any]:
    from ..audit.expected.traced import NodeObjects
    from ..audit.expected.tried import try_on_node
    read = Read(KernelState(read_only=True), request.starts[-1])
    objects = NodeObjects.of(order, request.comparisons_on(read.node).comparisons, read,
                             Changes(request.snapshot, request.entries()))
    return {TRIED: try_on_node(read.node, objects, order.traced)}


def respond(request: str) -> str:
    """Return the packed ``AuditResponse`` to a packed ``AuditRequest``. Raises ``NetfilterError``."""
    asked = AuditRequest(*unpack(request))
    if asked.expectations:
        order = ExpectationOrder(*asked.expectations)
        if order.traced:
            return pack(_try_expectations(asked, order))
        asked = asked._replace(expectations=order)
    tracebacks: set[str] = set()
    with tracebacks_to(tracebacks.add):
        response = audit_node(asked)
    if lacks_net_admin() and not any(params["saves"] for params in asked.modules.values()):
        # No rule can be read then. That is one error of the task, and no finding about the node.
        errors = _errors_in(response)
        if errors:
            raise NetfilterError(errors[0])
    return pack({**response, TRACEBACKS: sorted(tracebacks)} if tracebacks else response)


def _errors_in(response: AuditResponse) -> list[str]:
    errors = [result["msg"] for result in response["modules"].values() if result.get("failed")]
    if response["state"]:
        errors += [text for text, is_missing in decompress(response["state"])["errors"].values() if not is_missing]
    return errors


def state_in(response: str) -> NodeState:
    """Return the state of the node in the packed response to ``STATE_REQUEST``. Raises ``ValueError``."""
    return CapturedState(decompress(unpack(response)["state"]))


def compress(value: Any, default: Callable[[Any], Any] | None = None) -> bytes:
    """Return a value as compressed JSON. ``default``: see ``json.dumps``."""
    return zlib.compress(json.dumps(value, default=default).encode(), 1)


def decompress(data: bytes, object_hook: Callable[[dict[str, Any]], Any] | None = None) -> Any:
    """Convert a result of :func:`compress`. Raises ``ValueError``."""
    try:
        stream = zlib.decompressobj()
        text = stream.decompress(data, _MAX_BYTES)
    except zlib.error as error:
        raise ValueError(str(error)) from None
    if not stream.eof:
        raise ValueError(f"the data is incomplete, or has more than {_MAX_BYTES} bytes")
    return json.loads(text, object_hook=object_hook)


def pack(value: Any) -> str:
    """Return a value as one compressed text. Ansible neither inspects its parts nor takes them for templates.

    Bytes in the value are already compressed, so they follow the JSON as they are.
    """
    attachments: list[bytes] = []

    def attach(data: bytes) -> dict[str, int]:
        attachments.append(data)
        return {_ATTACHMENT: len(attachments) - 1}

    head = compress(value, attach)
    return b".".join(map(base64.b64encode, (head, *attachments))).decode()


def unpack(text: str) -> Any:
    """Convert a result of :func:`pack`. Raises ``ValueError``."""
    head, *attachments = map(base64.b64decode, text.split("."))
    by_number = dict(enumerate(attachments))
    return decompress(head, (lambda item: by_number.get(item.get(_ATTACHMENT, -1), item)) if attachments else None)
