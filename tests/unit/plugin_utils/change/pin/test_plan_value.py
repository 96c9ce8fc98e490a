"""A plan as the value of a statistic."""

from __future__ import annotations

import json
import random
import re
from pathlib import Path

import pytest
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import read_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.plan_value import value_of_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import given_value

RELEASE = Path(__file__).resolve().parents[4] / "upgrade/releases/05b6b2a1"
PATH = min(RELEASE.rglob("plan.json"))


def plan_for(nodes):
    chance, plan = random.Random(nodes), json.loads(PATH.read_text())
    names = [f"node{number}" for number in range(nodes)]
    for groups in plan["pins"].values():
        groups[0]["hosts"] = names
    return {**plan, "hosts": {name: {module: chance.randbytes(32).hex() for module in plan["hosts"]["node1"]}
                              for name in names}}


def test_the_value_is_one_word_with_all_that_the_file_pins():
    value = value_of_plan(json.loads(PATH.read_text()))
    assert re.fullmatch(r"nodenet-plan:[\w-]+", value)
    read, stored = (read_plan(path) for path in (given_value("nodenet_plan", value), str(PATH)))
    assert all(read[key] == stored[key] for key in ("hosts", "losses", "pins", "created", "versions"))
    assert read["snapshot"] == {key: stored["snapshot"].get(key) for key in ("sha256", "objects_sha256", "format")}


def test_300_nodes_on_which_all_modules_differ_fit():
    assert len(read_plan(given_value("nodenet_plan", value_of_plan(plan_for(300))))["hosts"]) == 300


@pytest.mark.parametrize(("value", "message"), [
    (lambda: value_of_plan({**plan_for(3), "failed": {"node1": "unreachable"}}), "has not read all its hosts"),
    (lambda: value_of_plan(plan_for(1000)), "Review fewer hosts at once"),
    (lambda: value_of_plan(plan_for(3))[:-8], "no whole value"), (lambda: "nodenet-plan:", "no whole value")])
def test_a_value_without_a_whole_plan_is_refused(value, message):
    with pytest.raises(AnsibleActionFail, match=f"nodenet_plan: .*{message}"):
        given_value("nodenet_plan", value())


@pytest.mark.parametrize(("text", "names"), [("", []), (" \n", []), ("shop/a,\r\nshop/b\n", ["shop/a", "shop/b"])])
def test_accepted_names_can_come_from_a_form(text, names):
    assert (given_value("nodenet_accept", text) or []) == names


@pytest.mark.parametrize("form", ['"{}"', "'{}'", ' "{}",\n', "[{}]", '["{}"]', '"nodenet_review_plan": "{}",',
                                  '\\"{}\\"', '{}"'])
def test_a_value_can_be_pasted_with_what_surrounds_it(form):
    value = value_of_plan(plan_for(3))
    assert given_value("nodenet_plan", form.format(value)) == given_value("nodenet_plan", value)


@pytest.mark.parametrize("form", ['"{}"', "'{}'", "[{}]", '["{}"]'])
def test_a_path_can_be_typed_with_quotes_or_brackets(form):
    assert given_value("nodenet_plan", form.format(PATH)) == str(PATH)


@pytest.mark.parametrize(("text", "message"), [
    (lambda value: value[5:], "too long for a path"), (lambda value: f'"{value}", "{value}" x', "too long for a path"),
    (lambda value: f'"{value[:-8]}"', "no whole value"), (lambda _value: '""', "an empty string")])
def test_a_damaged_value_is_refused_without_being_repeated(text, message):
    with pytest.raises(AnsibleActionFail, match=message) as caught:
        given_value("nodenet_plan", text(value_of_plan(plan_for(3))))
    assert len(caught.value.message) < 250
