# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The content of the HTML page. tests/integration/change/playbooks/test_report_page.py opens it in a browser."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import DiffEntry, Section
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.diagram import Diagram, draw_diagram
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.rules import changed_chains
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.services import service_changes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.text import (
    format_percent,
    shorten,
    show_invisible,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.traffic import PLAN
from support.samples.reports import Part, build_result, build_service, record

WEB = build_service("default/web:http", "10.96.0.80:80", ["10.1.0.1:80", "10.1.0.2:80"], ["10.1.0.2:80", "10.1.0.3:80"])
GONE = build_service("shop/cart:http", "10.96.0.9:80", ["10.1.0.5:80"], [])


# --- texts ---

@pytest.mark.parametrize(("text", "shown"), [
    ("default/web:http → ok", "default/web:http → ok"), ("web\u202egnp", "web<U+202E>gnp"), ("\ud800", "<U+D800>"),
    ("a\u200bb\x00", "a<U+200B>b<U+0000>"), (7, 7)])
def test_invisible_characters_are_shown(text: Any, shown: Any) -> None:
    assert show_invisible(text) == shown


def test_long_texts_lose_their_middle() -> None:
    assert shorten("0123456789", 10) == "0123456789"
    assert shorten("0123456789ab", 10) == "01234…89ab"


def test_percent() -> None:
    assert (format_percent([50.0, 50.0]), format_percent([33.33, 100])) == ("50 %", "33.3–100 %")


# --- rules ---

def test_a_diff_is_divided_into_chains() -> None:
    entry = DiffEntry("ipv4 nat", [
        Section("A", ["-A A -j 1", "-A A -j 2"], ["-A A -j 1", "-A A -j 3"], "default/web (tcp)"),
        Section("B", ["-A B -j 1"], [], remark="only the rules that differ"),
        Section("C", [], ["add C 10.0.0.1"], kind="set")])
    found = {chain.name: (chain.title, list(chain.lines)) for chain in changed_chains(entry)}
    assert found == {
        "A": ("default/web (tcp)", [(" ", "-A A -j 1"), ("-", "-A A -j 2"), ("+", "-A A -j 3")]),
        "B": ("(only the rules that differ)", [("-", "-A B -j 1")]),
        "C": ("", [("+", "add C 10.0.0.1")]),
    }


def test_rules_far_from_a_change_are_left_out() -> None:
    rules = [f"-A A -j {number}" for number in range(20)]
    entry = DiffEntry("ipv4 nat", [Section("A", rules, rules[1:19])])
    [chain] = changed_chains(entry)
    assert [sign for sign, _rule in chain.lines] == ["-", " ", " ", " ", "@", " ", " ", " ", "-"]


def test_a_diff_over_the_limit_has_a_summary() -> None:
    [chain] = changed_chains(DiffEntry("ipv4 nat", note="9 chains added (not shown)"))
    assert (chain.name, chain.title) == ("9 chains added (not shown)", "")
    assert not chain.lines


# --- traffic ---

def changes(folder: Path, *parts: Part, **fields: Any) -> Any:
    record(folder, "a", **build_result(*parts, **fields))
    return service_changes(read_fleet(folder, ["a"], {}).groups, PLAN)


def test_equal_changes_of_several_groups_are_shown_once(tmp_path: Path) -> None:
    record(tmp_path, "a", **build_result(WEB))
    record(tmp_path, "b", **build_result(WEB, GONE))
    cart, web = service_changes(read_fleet(tmp_path, ["a", "b"], {}).groups, PLAN)
    assert (cart.name, cart.hosts, cart.effects) == ("shop/cart:http", ["b"], ["rejected"])
    assert (web.name, web.hosts, web.effects) == ("default/web:http", ["a", "b"], ["other endpoints"])
    page = render_page(plan_page(read_fleet(tmp_path, ["a", "b"], {}), {}))
    assert '<span class="badge harmful">rejected</span>' in page
    assert '<span class="badge">other endpoints</span>' in page
    # Both sources have the same paths.
    assert [(frontend.destination, frontend.sources) for frontend in web.frontends] == [
        ("10.96.0.80:80", ("pods", "this node"))]


def draw(folder: Path, *parts: Part) -> Diagram:
    return draw_diagram(changes(folder, *parts)[0].frontends, PLAN)


def test_a_diagram_shows_removed_and_added_paths(tmp_path: Path) -> None:
    diagram = draw(tmp_path, WEB)
    assert [(box.kind, box.label, box.note) for box in diagram.boxes if box.kind != "chain"] == [
        ("frontend", "10.96.0.80:80", "from pods, this node"), ("result", "10.1.0.1:80", "removed (50 %)"),
        ("result", "10.1.0.2:80", "50 %"), ("result", "10.1.0.3:80", "added (50 %)")]
    assert [line.state for line in diagram.lines] == ["kept", "kept", "removed", "added"]


def test_new_failures_differ_from_new_endpoints(tmp_path: Path) -> None:
    states = {box.label: box.state for box in draw(tmp_path, GONE).boxes}
    assert (states["rejected"], states["10.1.0.5:80"]) == ("added harmful", "removed")


def test_lines_end_at_boxes_and_boxes_do_not_overlap(tmp_path: Path) -> None:
    [direct] = WEB[1][:1]
    outside = {**direct, "destination": "192.0.2.1:30080", "source": "outside"}
    for side in ("before", "after"):
        # This frontend has one chain more, so the lines of the other one pass its column.
        outside[side] = [{**outcome, "chains": ["KUBE-NODEPORTS", "KUBE-EXT-X", *outcome["chains"][1:]]}
                         for outcome in direct[side]]
    diagram = draw(tmp_path, (WEB[0], [direct, outside]))
    columns = sorted({box.x for box in diagram.boxes})
    assert len(columns) == 4
    for box in diagram.boxes:
        assert (box.x > 0, box.x + box.width < diagram.width, 0 < box.y < diagram.height) == (True, True, True)
        below = [other.y - box.y for other in diagram.boxes if other.x == box.x and other.y > box.y]
        assert min(below, default=99) > 42
    ends = {(line.x1, line.y1) for line in diagram.lines} | {(line.x2, line.y2) for line in diagram.lines}
    assert all((box.x, box.y + 21) in ends or (box.x + box.width, box.y + 21) in ends for box in diagram.boxes)


def test_one_box_stands_for_many_endpoints_that_do_not_change(tmp_path: Path) -> None:
    endpoints = [f"10.1.0.{number}:80" for number in range(100)]
    diagram = draw(tmp_path, build_service("default/web", "10.96.0.80:80", endpoints, endpoints[1:]))
    assert [box.label for box in diagram.boxes if box.kind == "result"][0] == "10.1.0.0:80"
    assert [box.label for box in diagram.boxes if box.kind == "result"][-1] == "91 more"


def test_a_diagram_shows_masquerading_only_if_it_changes(tmp_path: Path) -> None:
    [change] = WEB[1][:1]
    masqueraded = [{**outcome, "masqueraded": True} for outcome in change["before"]]
    diagram = draw(tmp_path, (WEB[0], [{**change, "before": masqueraded, "effects": ["unmasqueraded"]}]))
    assert [box.state for box in diagram.boxes if box.label == "source masqueraded"] == ["removed"]
    assert "source masqueraded" not in [box.label for box in draw(tmp_path, WEB).boxes]


def test_paths_in_circles_are_drawn(tmp_path: Path) -> None:
    [change] = WEB[1][:1]
    sides = {side: [{"result": "dropped", "percent": 100, "chains": chains}]
             for side, chains in {"before": ["A", "B", "C"], "after": ["B", "A", "A", "C"]}.items()}
    assert draw(tmp_path, (WEB[0], [{**change, **sides}])).boxes


# --- the page ---

@pytest.mark.slow
def test_a_large_plan_is_a_small_page(tmp_path: Path) -> None:
    for number in range(20):
        # Each group has 100 services that no other group has.
        record(tmp_path, f"node-{number:04d}", **build_result(*(
            build_service(f"group-{number}/service-{at}:http", f"10.96.{number}.{at}:80",
                          ["10.244.1.12:8080", "10.244.2.12:8080"], ["10.244.1.12:8080", "10.244.3.9:8080"])
            for at in range(100))))
    fleet = read_fleet(tmp_path, sorted(folder.name for folder in tmp_path.iterdir()), {})
    for number, group in enumerate(fleet.groups):
        group.hosts.extend(f"node-{at:04d}" for at in range(20 + number, 1000, 20))
    assert (len(fleet.groups), len(fleet.changed_hosts)) == (20, 1000)
    html = render_page(plan_page(fleet, {}))
    assert 100_000 < len(html.encode()) < 3_000_000
    assert html.count("<svg") == 100
    for omitted in ("1500 more services", r"\d+ more changed chains"):
        assert re.search(omitted + r"\. The file plan\.md has all of them, up to 1 MB\.", html)


def test_a_page_loads_nothing(tmp_path: Path) -> None:
    record(tmp_path, "a", **build_result(WEB))
    html = render_page(plan_page(read_fleet(tmp_path, ["a"], {}), {"source": "https://192.0.2.1"}))
    assert not re.search(r"(src|href|action)=\"(?!#)|url\(|@import|unsafe", html)
    assert "default-src 'none'; style-src 'sha256-" in html
