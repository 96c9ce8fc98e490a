# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pages of the manual run as written. ``support/harness/manual_page.py`` describes the marks of their blocks.

With ``NODENET_REFRESH=1``, the real output replaces each block of output that is wrong. Shorten it with ``...`` then.
"""

from __future__ import annotations

import os
import re
from contextlib import ExitStack

import pytest
from support.harness.first_steps import section_of
from support.harness.fleet import TOP
from support.harness.manual_page import blocks_of, driver_setup, matches, with_outputs, wrong_outputs
from support.networks.quick_site import QuickSite

PAGES = ["preview.md"]
#: The test in tests/lab that runs each page, or each of its sections.
LAB_PAGES = {"runbook.md": "test_recipes.py", "guide/recipes.md": "test_recipes.py",
             "troubleshooting.md": "test_troubleshooting.py", "follow.md": "test_follow_migration.py"}


@pytest.mark.play
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", PAGES)
def test_the_page_runs_as_written(name, tmp_path):
    path = TOP / "docs" / name
    page = path.read_text(encoding="utf-8")
    wrong = wrong_outputs(page, tmp_path)
    if os.environ.get("NODENET_REFRESH"):
        path.write_text(with_outputs(page, wrong), encoding="utf-8")
    else:
        assert not wrong, "".join(f"The page has:\n{block.text}The output is:\n{printed}" for block, printed in wrong)


@pytest.mark.play
@pytest.mark.timeout(1800)
def test_the_readme_the_guide_and_the_page_on_modules_run_in_one_directory(tmp_path):
    """The guide's sections that need an API server run in tests/lab/test_keep_kube_proxy.py."""
    readme, modules = ((TOP / name).read_text(encoding="utf-8") for name in ("README.md", "docs/guide/modules.md"))
    nodes = f"<!-- setup: . {TOP}/tests/support/networks/readme_nodes.sh; prepare_readme -->\n"
    works, fails = (f"\n<!-- setup: {start} nc -z -w 1 192.0.2.25 25 {end} -->\n"
                    for start, end in (("", ""), ("if", "; then exit 1; fi")))
    listed = ("<!-- setup: ansible-playbook -i inventory.yml metal.nodenet.remove --check >listed\n"
              "grep 'floating IP 192.0.2.25:25: connections no longer reach' listed -->\n")
    guide = [section_of("guide/first-write.md", heading) + check for heading, check in (
        ("Review and write", works), ("Undo", fails), ("Run again", listed + works), ("Remove", fails))]
    wrong = wrong_outputs("".join([nodes, readme, fails, driver_setup(), *guide, modules]), tmp_path)
    assert not wrong, "".join(f"The page has:\n{block.text}The output is:\n{printed}" for block, printed in wrong)


@pytest.mark.slow
def test_the_exit_codes_of_the_guide(tmp_path):
    with ExitStack() as stack:
        site = QuickSite(stack, tmp_path, "role")
        site.export(emptied=["shop/cart"])
        assert "LOSS" in site.review().ok().stdout
        assert site.review(node_refuse=["losses"]).code == 2
        site.fleet.nodes["node2"].close()
        stack.callback(site.fleet.nodes["node2"].open)
        assert site.review().code == 4
        assert site.review(node_refuse=["losses"]).failed("Losses are refused").code == 4


def test_each_page_with_marked_blocks_is_listed():
    marked = {path.name for path in (TOP / "docs").glob("*.md") if blocks_of(path.read_text(encoding="utf-8"))}
    # test_change_pages.py runs losses.md.
    assert marked == {*PAGES, *LAB_PAGES, "losses.md"} - {"guide/recipes.md"}


@pytest.mark.parametrize("name", ["guide/recipes.md", "troubleshooting.md"])
def test_each_recipe_and_each_symptom_has_a_test(name):
    tests = (TOP / "tests/lab" / LAB_PAGES[name]).read_text(encoding="utf-8")
    headings = re.findall(r"(?m)^## (.*)", (TOP / "docs" / name).read_text(encoding="utf-8"))
    assert headings and [heading for heading in headings if f'"{heading}"' not in tests] == []


@pytest.mark.parametrize(("expected", "is_right"), [
    ("a 1\nb\nc\n", True), ("...\nb\n...\n", True), ("a ...\n...\nb\nc\n", True),
    ("a 1\nc\n", False), ("...\nb\n", False), ("...\nc\n...\nb\n...\n", False), ("a\n...\n", False)])
def test_only_dots_stand_for_omitted_output(expected, is_right):
    assert matches(expected, "\na 1\nb  \nc\n") == is_right


def _page(commands, mark="run"):
    return (f"<!-- file: a/b -->\n```\nit's\n```\n<!-- {mark} -->\n```sh\n{commands}\n```\n"
            "<!-- output -->\n```\nold\n```\n")


def test_a_wrong_output_is_found_and_can_be_replaced(tmp_path):
    page = "<!-- setup: FILE=a/b -->\n" + _page("cat $FILE\nfalse", "run: fails")
    assert with_outputs(page, wrong_outputs(page, tmp_path)) == page.replace("old", "it's")


@pytest.mark.parametrize("page", [_page("false\necho old"), _page("echo old", "run: fails")], ids=["fails", "succeeds"])
def test_an_unexpected_exit_code_fails_the_page(page, tmp_path):
    with pytest.raises(AssertionError, match="has stopped at these commands"):
        wrong_outputs(page, tmp_path)
