# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An entry of the summary: one edit across all hosts, with its effects."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from textwrap import wrap
from typing import Any, NamedTuple

from ....module_utils.messages import printable
from ....module_utils.text_enum import TextEnum
from ...common.report.host_ranges import compact_hosts

ADDED, REMOVED, CHANGED = "+", "-", "~"
#: The width of the terminal's lines, and the last column in which the hosts begin.
_WIDTH, _HOSTS_COLUMN = 120, 80
_MAX_HARMLESS = 4


class EntryKind(TextEnum):
    """What an entry is about. The summary has them in this order."""

    NODE = "node"
    OPTION = "option"
    FLOATING_IP = "floating IP"
    POOL = "pool"
    RANGE = "blocked range"
    EGRESS = "egress entry"
    INGRESS = "ingress entry"
    SERVICE = "Service"
    #: Any other object.
    OBJECT = "object"
    #: The remaining kinds are no edits. This one stands before all others: who writes the rules of Services.
    WRITER = "writer of Services"
    BROKEN = "broken expectation"
    UNMET = "unmet expectation"
    UNCHECKED = "unknown expectation"
    #: A pool whose effect begins because Calico's jump moves.
    EFFECTIVE = "takes effect"
    #: Pools, floating IPs or blocked ranges that do not do what they are for, or of which that is unknown.
    INEFFECTIVE = "without effect"
    UNTRACED = "unknown effect"
    DRIFT = "drift"
    #: A package, a kernel module, a sysctl, a file, a unit or the agent.
    HOST = "host"
    UNKNOWN = "unknown"
    NOTE = "note"
    #: These two follow the summary: more or fewer clients get to a way in.
    OPENS = "OPENS"
    CLOSES = "CLOSES"


_SIGNS = {EntryKind.DRIFT: "!", EntryKind.UNKNOWN: "?", EntryKind.NOTE: " ", EntryKind.BROKEN: "!",
          EntryKind.UNMET: "!", EntryKind.UNCHECKED: "?", EntryKind.HOST: CHANGED, EntryKind.EFFECTIVE: CHANGED,
          EntryKind.INEFFECTIVE: "!", EntryKind.UNTRACED: "?", EntryKind.WRITER: "!", EntryKind.OPENS: " ",
          EntryKind.CLOSES: " "}
_NO_EDITS = {EntryKind.WRITER: "another writer of Services", EntryKind.EFFECTIVE: "pools that take effect",
             EntryKind.DRIFT: "drift", EntryKind.HOST: "changes of the host",
             EntryKind.INEFFECTIVE: "entries without effect", EntryKind.UNKNOWN: "unknown effects or causes"}
_OF_WAYS = (EntryKind.OPENS, EntryKind.CLOSES)
EDIT_KINDS = tuple(kind for kind in EntryKind if kind not in _SIGNS)
OF_EXPECTATIONS = (EntryKind.BROKEN, EntryKind.UNMET, EntryKind.UNCHECKED)
OF_MISSING_EFFECTS = (EntryKind.INEFFECTIVE, EntryKind.UNTRACED)


class EffectLine(NamedTuple):
    """One effect of an edit."""

    text: str
    #: Whether connections fail that could work before.
    is_loss: bool = False
    #: All frontends or clients that have it. The text names only the first.
    targets: Sequence[str] = ()
    #: How a page shows a line that is no effect: ``warning``, ``used`` or ``unused``.
    style: str = ""


class LossUse(NamedTuple):
    """The tracked connections that a loss would break."""

    text: str
    connections: int
    #: False if there may be more.
    is_complete: bool


class Entry(NamedTuple):
    """One edit, or several of a kind that are alike."""

    kind: EntryKind
    title: str
    hosts: Sequence[str]
    #: The old and the new value.
    detail: str = ""
    sign: str = CHANGED
    effects: Sequence[EffectLine] = ()
    warnings: Sequence[str] = ()
    is_loss: bool = False
    #: All variables, options, addresses or objects that are edited. The title names only the first.
    names: Sequence[str] = ()
    #: The subjects of the verdict that it is about.
    subjects: Sequence[str] = ()
    is_accepted: bool = False
    #: The Services that it affects, as ``namespace/name``.
    services: Sequence[str] = ()
    #: The manifests that cause it, besides those that change these Services.
    files: Sequence[str] = ()
    #: False if ``detail`` names the hosts, or if they do not matter.
    shows_hosts: bool = True
    #: For drift: a line for each of the first rules that no run has written.
    rules: Sequence[str] = ()
    #: The ``CausedChange`` of each loss, and who uses them; None if nobody has counted that.
    lost_rows: Sequence[Any] = ()
    use: LossUse | None = None
    #: The other changes. Some can give hosts outside another source.
    harmless_rows: Sequence[Any] = ()
    #: Whether what it adds cannot work. That is no loss, because it did not work before.
    is_faulty: bool = False
    #: Whether it adds a range for the cluster's own use, in which no other host is expected.
    is_own_range: bool = False
    #: Where floating IPs lead on their new hosts.
    pods: Sequence[str] = ()

    @property
    def is_in_use(self) -> bool:
        """Whether a tracked connection would fail if it were opened again."""
        return bool(self.use and self.use.connections)

    @property
    def edits(self) -> int:
        """The number of edits that it stands for."""
        return 0 if self.kind in _SIGNS else len(self.names) or 1

    @property
    def label(self) -> str:
        """What stands before the sign; usually empty."""
        if self.kind in _OF_WAYS:
            return self.kind.value
        if self.kind == EntryKind.BROKEN:
            return "BREAK (accepted)" if self.is_accepted else "BREAK"
        if self.kind == EntryKind.UNMET:
            return "UNMET (accepted)" if self.is_accepted else "UNMET"
        if self.is_loss:
            return "Loss (accepted)" if self.is_accepted else "Loss"
        return "Accepted" if self.is_accepted else ""

    @property
    def is_red(self) -> bool:
        """Whether it needs the reviewer's attention, unless it is accepted."""
        return self.is_loss or self.kind == EntryKind.UNMET

    @property
    def mark(self) -> str:
        """The character before the title."""
        return _SIGNS.get(self.kind, self.sign)

    @property
    def head(self) -> str:
        """The title with the old and the new value."""
        return f"{self.title}: {self.detail}" if self.detail else self.title

    @property
    def where(self) -> str:
        """The hosts, as they follow the head."""
        return compact_hosts(self.hosts) if self.shows_hosts else ""

    @property
    def warning(self) -> str:
        """All warnings."""
        return "; ".join(self.warnings)

    @property
    def shown_effects(self) -> list[EffectLine]:
        """The lines below the head: all losses, the first other effects, and the warnings."""
        harmless = [effect for effect in self.effects if not effect.is_loss]
        if len(harmless) > _MAX_HARMLESS + 1 and self.kind not in _OF_WAYS:
            harmless[_MAX_HARMLESS:] = [EffectLine(f"and {len(harmless) - _MAX_HARMLESS} more effects, none a loss")]
        use = [EffectLine(self.use.text, style="used" if self.is_in_use else "unused")] if self.use else []
        return [*(effect for effect in self.effects if effect.is_loss), *use, *map(EffectLine, self.rules), *harmless,
                *(EffectLine(f"Warning: {warning}", style="warning") for warning in self.warnings)]

    @property
    def texts(self) -> list[str]:
        """The entry as one sentence for each loss, or else as one with its other effects."""
        verb = {ADDED: "added", REMOVED: "removed"}.get(self.sign)
        head = f"{self.title} {'are' if self.edits > 1 else 'is'} {verb}" if verb else self.title
        head += f": {self.detail}" if self.detail else ""
        if self.where:
            head += f" {'from' if self.sign == REMOVED and not self.detail else 'on'} {self.where}"
        losses = [f"{head}; {effect.text}" for effect in self.effects if effect.is_loss]
        others = [] if self.is_loss else [effect.text for effect in self._replace(warnings=()).shown_effects]
        return losses or ["; ".join([head, *others])]

    @property
    def text(self) -> str:
        """The first of these sentences, for messages."""
        return self.texts[0]

    def data(self) -> dict[str, Any]:
        """Return an item of ``entries`` in plan.json."""
        return {"kind": self.kind.value, "sign": self.mark.strip(), "title": self.title, "names": list(self.names),
                "change": self.detail, "hosts": list(self.hosts), "loss": self.is_loss, "accepted": self.is_accepted,
                "subjects": list(self.subjects), "warnings": list(self.warnings),
                "use": self.use and self.use._asdict(),
                "effects": [{"text": effect.text, "loss": effect.is_loss, "targets": list(effect.targets)}
                            for effect in self.effects]}


def terminal_lines(entries: Sequence[Entry]) -> Iterator[tuple[str, bool]]:
    """Yield the lines for the terminal, each with whether it is red."""
    heads = [printable(f"{_label_and_mark(entry):<7} {entry.head}") for entry in entries]
    column = max((len(head) for head in heads if len(head) <= _HOSTS_COLUMN), default=0)
    for entry, head in zip(entries, heads, strict=True):
        is_red = entry.is_red and not entry.is_accepted
        yield from ((line, is_red) for line in _wrapped(f"{head:<{column}}  {entry.where}".rstrip()))
        for effect in entry.shown_effects:
            yield from ((line, is_red and effect.is_loss) for line in _wrapped(f"{'':10}{printable(effect.text)}"))


def _label_and_mark(entry: Entry) -> str:
    return f"{entry.label.replace('Loss', 'LOSS'):<5} {entry.mark}".rstrip()


def _wrapped(line: str) -> list[str]:
    return wrap(line, _WIDTH, subsequent_indent=" " * 12, break_long_words=False, break_on_hyphens=False)


def count_of(entries: Sequence[Entry]) -> str:
    """Return a text such as ``5 edits, 2 with losses``, without notes and expectations; empty without entries."""
    counted = [entry for entry in entries if entry.kind not in (EntryKind.NOTE, EntryKind.UNTRACED, *OF_EXPECTATIONS)]
    if not counted:
        return ""
    edits, losing = sum(bool(entry.edits) for entry in counted), sum(entry.is_loss for entry in counted)
    kinds = {entry.kind for entry in counted}
    parts = [counted_as(edits, "edit", "edits")] if edits else []
    parts += [name for kind, name in _NO_EDITS.items() if kind in kinds]
    text = " and ".join(parts)
    return f"{text}, {losing} with {'a loss' if losing == 1 else 'losses'}" if losing else text


def counted_as(number: int, singular: str, plural: str) -> str:
    """Return a number with its noun."""
    return f"{number} {singular if number == 1 else plural}"
