# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Returns the state of a node from its saved files, or from its file in an archive of ``collect``."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ....module_utils.files.content import InputFile, read_text
from ....module_utils.messages import one_line
from ....module_utils.node_state.from_capture import CapturedState
from ....module_utils.node_state.from_files import SavedState
from ....module_utils.node_state.state import NodeState
from ....module_utils.stored.formats import COLLECTED_NODE
from .saves import SavedNode


def saved_state(saved: SavedNode) -> NodeState:
    """Return the state in a node's saved files. Raises ``ValueError`` and ``NetfilterError``."""
    if saved.collected:
        with collected_fields(saved.collected) as fields:
            return CapturedState(fields["states"][-1])
    return SavedState(saved.path, saved.files, saved.bundle, skips_bad_files=True)


@contextmanager
def collected_fields(file: InputFile) -> Iterator[dict[str, Any]]:
    """Yield the content of a node's file. Raises ``StateError``, and ``ValueError`` also for errors in the block."""
    try:
        fields = COLLECTED_NODE.read(json.loads(read_text(file.path)), file.title)
        if not 0 < len(fields.get("states", ())) == len(fields.get("starts", ())) or any(
                state.keys() != {"parts", "errors", "facts", "notes"} for state in fields["states"]):
            raise ValueError("the state of the node is incomplete")
        yield fields
    except (ValueError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError(f"saves: {file.title} is damaged: {one_line(error)}. Run collect again") from None
