# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The examples of docs/losses.md, and the loss of docs/runbook.md, run as written on simulated nodes."""

from __future__ import annotations

import pytest
from support.harness.first_steps import PLAIN_COMMANDS, PLAIN_PAGE, section_of
from support.harness.fleet import TOP
from support.harness.manual_page import driver_setup, wrong_outputs

_EXPORT, _REVIEW, _WRITE, _UNDO = PLAIN_COMMANDS
_RULES = "$(ip netns exec node2 iptables-save)"


def hidden(commands):
    return f"<!-- setup: {commands} -->\n"


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_the_runbook_and_the_page_on_losses_run_as_written(tmp_path):
    wrong = wrong_outputs("\n".join([
        hidden(f". {TOP}/tests/support/networks/readme_nodes.sh"),
        driver_setup(),
        PLAIN_PAGE,
        section_of("runbook.md", "Accept a loss"),
        hidden(f'grep -q 203.0.113.0/24 <<<"{_RULES}"'),
        section_of("runbook.md", "Roll back or remove"),
        hidden(f'test -z "$(grep 203.0.113.0/24 <<<"{_RULES}")"\nrm group_vars/nodes/block.yml'),
        (TOP / "docs/losses.md").read_text(encoding="utf-8"),
        # The page ends with another site.yml.
        hidden(f"add_service default new 82\n{_EXPORT.splitlines()[-1]}\n{_REVIEW}{_WRITE}"),
        hidden(f'grep -q 10.96.0.82 <<<"{_RULES}"')]), tmp_path)
    assert not wrong, "".join(f"The page has:\n{block.text}The output is:\n{printed}" for block, printed in wrong)
