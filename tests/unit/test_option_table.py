# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Everything about an option follows from its field in a table."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import Configuration
from ansible_collections.metal.nodenet.plugins.module_utils.agent.modules import MODULES
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.detect import detect
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips.chains import absent_rules
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import PARAMETERS, CalicoOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.parameter import Parameter, felix_option
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import EarlierRuns
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import LAST_APPLIED

_STORED = sorted((Path(__file__).parents[1] / "upgrade/releases").glob("**/applied/*.json"))
_PREFIX = Parameter("logPrefix", str, "calico-packet")


@dataclass(frozen=True)
class _Options(CalicoOptions):
    log_prefix: str = felix_option("str", _PREFIX, since="3.30")


def _detected(**given):
    checked = ArgumentSpecValidator(**_Options.module_arguments()).validate({"state": "rendered", **given})
    assert not checked.error_messages
    options = _Options.from_params(checked.validated_parameters)
    configuration = {"apiVersion": "projectcalico.org/v3", "kind": "FelixConfiguration",
                     "metadata": {"name": "default"}, "spec": {"logPrefix": "cluster"}}
    detection = detect(absent_rules, options, RunContext(options, ()), EarlierRuns(), [configuration])
    detection.params.check()
    return detection.params.log_prefix, detection.detected.get("log_prefix", {}).get("source")


def test_one_field_gives_an_option_of_felix_its_argument_its_detection_and_its_versions(monkeypatch):
    monkeypatch.setitem(PARAMETERS, _PREFIX.name, _PREFIX)
    assert _detected() == ("cluster", "FelixConfiguration default")
    assert _detected(log_prefix="task") == ("task", None)
    assert _detected(calico_version="3.29") == ("calico-packet", "default")
    with pytest.raises(ValueError, match="log_prefix: 'task' is not supported by calico_version 3.29"):
        _detected(calico_version="3.29", log_prefix="task")


def test_the_parameters_that_releases_have_stored_survive_the_conversion():
    modules = set()
    for path in _STORED:
        stored = Configuration.from_json(LAST_APPLIED.read(json.loads(path.read_text()), path.name), "", path.stem)
        options = stored.options_for_rerun(MODULES[stored.module].options)
        assert Configuration.of(stored.module, options, ()).params == stored.params, path
        modules.add(stored.module)
    assert modules == set(MODULES)
