# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lists that reach Ansible as a text with brackets or quotes."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleActionFail
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.arguments import given_options
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import given_value
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import VARIABLES

FORMS = ["[{},{}]", "[ {}, {}, ]", '["{}", "{}"]', "['{}','{}']", '"{},{}"', '"{}","{}"', '{}","{}', "'[{},{}]'",
         '"{}"\r\n"{}"\n']
LISTS = [name for name, variable in VARIABLES.items() if variable.type in ("list", "paths")
         and variable.elements != "dict"]


@pytest.mark.parametrize("name", LISTS)
def test_each_list_of_the_playbooks_is_read(name):
    items = list(VARIABLES[name].choices[:2]) or ["10.96.0.0/12", "fd00::/108"]
    if name == "nodenet_serial":
        items = ["1", "50%"]
    assert [given_value(name, form.format(*items)) for form in FORMS] == [items] * len(FORMS)


@pytest.mark.parametrize("name", ["node_families", "node_cluster", "node_expect__a", "kube_nat_nodeport_addresses",
                                  "calico_nat_service_loop_block_cidrs__lab", "nodenet_hosts"])
def test_each_reader_of_a_variable_gets_the_list(name):
    variables = Variables({name: "[a,b]", "node_name": "[a,b]"}, Templar(loader=DataLoader()))
    assert (variables.read(name), variables.read("node_name")) == (["a", "b"], "[a,b]")


@pytest.mark.parametrize(("text", "value"), [
    ("[a]", ["a"]), ("[]", []), ('[{"cidr": "10.0.0.0/8"}]', [{"cidr": "10.0.0.0/8"}]), ("a,b", "a,b"),
    ("[fd00::1]:80", "[fd00::1]:80"), ("[[fd00::1]:80,b]", ["[fd00::1]:80", "b"]), ("[old]/c.yml", "[old]/c.yml"),
    ("[0.0.0.0/0,::/0,fd00::,*.yml,!a,no,010]", ["0.0.0.0/0", "::/0", "fd00::", "*.yml", "!a", "no", "010"]),
    ("['a,b', 'c']", ["a,b", "c"]), ("[{'a': True},\n]", [{"a": True}]),
    ('[\n\t{"a":1,"b":null}\n]', [{"a": 1, "b": None}]),
    ('{"a":"b","c":"d"}', '{"a":"b","c":"d"}')])
def test_the_option_of_a_module_is_read(text, value):
    assert given_options({"x": {"type": "list"}}, {"x": text}) == {"x": value}


@pytest.mark.parametrize(("text", "message"), [
    ("[1,", r"'\[1,' is a text with a bracket.* ends at the first space. Write a,b"), ("[,]", "is empty"),
    ("[1,,2]", "is empty"), ("[{token:secret}]", r"'\[{' is a text.* a dictionary"), ('""', "is not a list"),
    ("[" + "1," * 9000, "does not end with one"), ('["a" "b"]', "neither JSON nor YAML"),
    ('["a",' + "[" * 9000 + "]" * 9001, "neither JSON nor YAML")], ids=range(8))
def test_an_uncertain_list_is_refused_with_its_cause(text, message):
    with pytest.raises(AnsibleActionFail, match=f"nodenet_accept: .*{message}") as caught:
        given_value("nodenet_accept", text)
    assert len(caught.value.message) < 300


def test_a_path_in_brackets_has_one_meaning_whatever_files_exist(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "[out]").mkdir()
    assert (given_value("nodenet_dir", "[out]"), given_value("nodenet_dir", "./[out]")) == ("out", "./[out]")
