# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What nodes and controller exchange about the real connections of a write.

A *trial* is the connections from one client to one target. It is repeated in each ``TrialPhase``.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from ...sender.attempts import DNS, UDP, Connection
from ...text_enum import TextEnum
from ..expectation import Expectation

#: A round has enough connections to meet each of so many endpoints.
MOST_ENDPOINTS = 30
#: So many pods of a pool are tried until one works, because a network policy or a sidecar can stop a pod.
MOST_CANDIDATES = 3
#: Standard deviations by which more connections must fail, if an endpoint may have been dead before the write.
_SIGNIFICANT = 3.3


def pod_key(address: str, namespace: int) -> str:
    """Return what tells a pod from a later one with the same address. ``namespace``: the inode of its network."""
    return f"{address} {namespace}"


class TrialPhase(TextEnum):
    """When connections are opened. The values are fields of ``ExpectedTrial``."""

    BEFORE = "before"
    AFTER = "after"
    #: After a rollback.
    AGAIN = "again"


class TrialTarget(NamedTuple):
    """A destination that an expectation names."""

    #: ``ExpectedConnection.label``.
    label: str
    address: str
    port: int
    protocol: str
    #: Among how many a connection chooses at random.
    endpoints: int = 1
    is_sensitive: bool = False
    is_frontend: bool = False
    #: Whether the connections of other hosts can pass the node that has found this target.
    passes_here: bool = True
    #: Address and port with the old rules, if the run changes them.
    old_address: str = ""
    old_port: int = 0
    #: Whether one dead endpoint must be found. Otherwise the first connection that works ends a phase.
    needs_search: bool = True
    #: On a followed node: the Service whose endpoints can end while the write is guarded.
    service: str = ""
    #: A floating IP that moves to another node. Its clients may have to wait for its route.
    is_moving: bool = False
    #: The same address, as its new node tries it itself after the write.
    is_at_new_node: bool = False
    #: Whether the node that has found this target has an endpoint of its Service, and whether it has its address.
    ends_here: bool = False
    is_own_address: bool = False
    #: ``Expectation.seen_as``, if the sender's node is the last one that can change the source.
    seen_as: str = ""
    #: Whether the traces say that this write gives the connections that source.
    gets_source: bool = False

    @property
    def is_searched(self) -> bool:
        """Whether a round has enough connections to meet each endpoint."""
        return self.needs_search and self.endpoints > 1 and not self.is_sensitive

    def connection(self, source: str, phase: str = TrialPhase.AFTER) -> Connection:
        """Return what the sender opens."""
        is_old = self.old_address and phase != TrialPhase.AFTER
        address, port = (self.old_address, self.old_port) if is_old else (self.address, self.port)
        return Connection(source, address, port, DNS if (self.protocol, port) == (UDP, 53) else self.protocol)


class EntryTargets(NamedTuple):
    """An expectation with addresses in place of names."""

    expectation: Expectation
    #: Whether the host has this entry, and its key ``via`` selects the host.
    is_own: bool = True
    targets: Sequence[TrialTarget] = ()
    #: Why other connections of the entry are not tried.
    gaps: Sequence[str] = ()
    #: The addresses or networks that ``from`` names, and their Node if it is known.
    sources: Sequence[str] = ()
    source_node: str = ""
    #: Whether it is no entry of the user: see ``built_in.py``.
    is_built_in: bool = False
    #: For NAMESPACE/*: the Nodes that have such pods.
    client_nodes: Sequence[str] = ()


class Tally(NamedTuple):
    """The connections of a trial in one phase."""

    worked: int = 0
    failed: int = 0
    #: Whether some have failed in each round.
    keeps_failing: bool = False
    #: What a failed one did, such as "timed out".
    error: str = ""
    #: Why the numbers prove nothing.
    gap: str = ""
    #: Whether the gap shows that nothing is left to try: the destination or the last client has ended.
    is_excused: bool = False
    #: Whether a DNS server has said SERVFAIL to all queries. Before a write, that counts as its answer.
    has_only_server_failures: bool = False
    #: The source that one has had instead of ``TrialTarget.seen_as``; ``KEEP`` for the client's own address.
    other_source: str = ""

    @property
    def failed_share(self) -> float:
        """From 0 to 1."""
        return self.failed / max(1, self.worked + self.failed)


#: The results after a write if nothing is left to try.
NO_CLIENT_LEFT = Tally(gap="its source pod has ended, and the node has no other", is_excused=True)
NO_ENDPOINT_LEFT = Tally(gap="its pods have ended", is_excused=True)


class ExpectedTrial(NamedTuple):
    """One client and one target of an expectation."""

    #: ``Expectation.text``.
    entry: str
    target: TrialTarget
    #: Empty for the address that the sender's routes select.
    source: str = ""
    #: The inode of the pod's network namespace; 0 for the sender itself.
    namespace: int = 0
    has_client: bool = True
    before: Tally = Tally()
    after: Tally | None = None
    again: Tally | None = None
    #: The ``pod_key`` of another pod that could connect before the write, and those of the pods that could not.
    spare: str = ""
    unfit: tuple[str, ...] = ()
    #: Whether other clients have not reached the target, so that a short wait is enough unless this one does.
    is_hopeless: bool = False

    @property
    def client(self) -> str:
        """The ``pod_key`` of the source."""
        return pod_key(self.source, self.namespace)

    @property
    def has_worked(self) -> bool:
        """Whether the write has something to break."""
        return bool(self.before.worked) and not self.before.gap

    @property
    def is_broken(self) -> bool:
        """Whether the write must be undone."""
        if self.after is None or self.target.is_moving:
            return False
        if self.target.gets_source and self.after.other_source:
            return True
        return self.has_worked and self.is_worse(self.after)

    def fails(self, tally: Tally) -> bool:
        """Return whether a dead endpoint, or worse, explains the failures. Lost packets cause far fewer."""
        return not tally.gap and tally.keeps_failing and tally.failed_share >= 1 / (3 * self.target.endpoints)

    def is_worse(self, later: Tally) -> bool:
        """Return whether connections get a new wrong source, or keep failing more often than before the write."""
        old = self.before
        if later.other_source not in ("", old.other_source):
            return True
        if not self.fails(later):
            return False
        was_sound = not self.fails(old) and self.target.endpoints <= MOST_ENDPOINTS
        if was_sound or not later.worked:
            return True
        old_count, new_count = old.worked + old.failed, later.worked + later.failed
        share = (old.failed + later.failed) / (old_count + new_count)
        deviation = math.sqrt(share * (1 - share) * (1 / old_count + 1 / new_count))
        return later.failed_share - old.failed_share > _SIGNIFICANT * deviation


class TrialSet(NamedTuple):
    """The trials of one sender. It gets this record, and returns it with the results of a phase."""

    #: The time limit of a phase.
    seconds: float
    entries: Sequence[EntryTargets] = ()
    trials: Sequence[ExpectedTrial] = ()
    #: The pods of each pool get trials of their own. ``pod_networks`` are further places in which pods can be.
    pools: Sequence[str] = ()
    pod_networks: Sequence[str] = ()
    #: The sender's Node, and some others that have pods.
    node: str = ""
    peers: Sequence[str] = ()
    #: Entry and label of each break that is accepted. An empty label stands for all.
    accepted: Sequence[Sequence[str]] = ()
    #: The floating IPs that move to another node, those that move to this one, and those whose pod is gone.
    moving: Sequence[str] = ()
    arriving: Sequence[str] = ()
    released: Sequence[str] = ()
    #: The ports on which Ansible logs in.
    login_ports: Sequence[int] = ()
    #: The entries whose traces on this node stay as they are, and those whose receivers get another source address.
    unchanged: Sequence[str] = ()
    with_new_source: Sequence[str] = ()
    #: The entries that the review has found not met.
    unmet: Sequence[str] = ()
    #: Whether the node has found a broken trial without the controller, and rolls back.
    is_undone: bool = False
    #: Whether the user has not asked for trials. A lack of pods, rights or ready endpoints then stops no write.
    is_optional: bool = False
    #: The labels of the targets that no client of the last batch has reached before its write.
    hopeless: Sequence[str] = ()
