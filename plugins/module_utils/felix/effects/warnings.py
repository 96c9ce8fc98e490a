# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The warnings and the result of a module about the effects of its entries."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from ...finding import WARNING, Code, Message
from ...messages import first_names
from .records import EffectState, EntryEffect

WITHOUT_EFFECT = Code(
    "without-effect", WARNING,
    "the rules of a pool, floating IP, blocked range or other entry are present, but packets do not do what it asks "
    "for",
    "Remove the cause that the message names. docs/other-programs.md says what works beside each CNI")


def effect_warnings(effects: Iterable[EntryEffect]) -> list[Message]:
    """Return one warning for all entries that are without effect for the same reason."""
    alike = defaultdict(list)
    for effect in effects:
        if effect.state == EffectState.WITHOUT_EFFECT:
            alike[effect.reason].append(effect.title)
    return [WITHOUT_EFFECT.message(f"{first_names(titles)} {'are' if titles[1:] else 'is'} without effect: {reason}")
            for reason, titles in alike.items()]


def effects_field(effects: Iterable[EntryEffect]) -> list[dict[str, Any]]:
    """Return the result ``entry_effects``."""
    return [{"kind": effect.kind.value, "entry": effect.entry, "family": effect.family, "state": effect.state.value,
             "reason": effect.reason} for effect in effects]
