# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The inventories of the manual, exactly as they are written, give the same through the role and through apply."""

import json
import shutil
from contextlib import ExitStack
from typing import Any, NamedTuple

import pytest
from support.harness.first_steps import FILES, PLAIN_FILES
from support.harness.fleet import TOP
from support.networks.manual_site import NODES, OUTSIDE, SERVICES, ManualSite, export
from support.packets.servers import working

PLAIN, GUIDE, EXAMPLE = "docs/follow.md", "docs/guide/first-write.md", "playbooks/example"
#: The commands that review and write, and the name of the review.
WAYS = {"role": (["site.yml", "--check"], "site.yml", "review"),
        "apply": (["metal.nodenet.plan"], "metal.nodenet.apply", "plan")}


class Window(NamedTuple):
    review: Any
    rules: Any
    hosts: Any
    expectations: Any
    files: Any


def _save_files(page, folder):
    for name, text in (FILES if page == GUIDE else PLAIN_FILES).items():
        (folder / name).write_text(text)
    if page == EXAMPLE:
        shutil.copytree(TOP / EXAMPLE, folder, dirs_exist_ok=True)
    (folder / "cluster.json").write_text(export())


def _content(review):
    """Return the lines of a review without those about the file itself and about the command."""
    own = ("To write exactly this", "- created:", "- source:", "- Hosts:", "<details>", "<summary>", "</details>")
    return [line for line in review.read_text().splitlines() if line and not line.startswith(own)]


def _window(page, way, folder):
    review, write, name = WAYS[way]
    reports = folder / ".nodenet"
    folder.mkdir()
    _save_files(page, folder)
    with ExitStack() as stack:
        site = ManualSite(stack, folder, list(SERVICES)[:None if page == GUIDE else -1])
        before = site.rules()
        site.run(*review)
        assert site.rules() == before
        site.run(write, "-e", f"nodenet_plan={reports.name}/{name}.json")
        expected = {(f"pod{number}", *target) for number in (1, 2) for target in (*SERVICES.values(), (OUTSIDE, 8080))}
        assert working(site.hosts, expected, 1) == expected
        result = json.loads((reports / "result.json").read_text())
        files = {host: machine.exec("sh", "-ec", "systemctl is-active nodenet-heal.timer; ls /var/lib/nodenet; "
                                    "cat /etc/sysctl.d/90-nodenet.conf") for host, machine in site.machines.items()}
        window = Window(_content(reports / f"{name}.md"), site.rules(), result["hosts"], result["expectations"], files)
        site.run("metal.nodenet.rollback")
        assert site.rules() == before != window.rules
    return window


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("page", [GUIDE, PLAIN, EXAMPLE])
def test_role_and_apply_leave_the_same_rules_review_and_result(page, tmp_path):
    role, apply = (_window(page, way, tmp_path / way) for way in WAYS)
    assert role == apply
    assert "2 nodes: 2 to change" in role.review[1]
    assert {host: outcome["result"] for host, outcome in role.hosts.items()} == dict.fromkeys(NODES, "changed")
