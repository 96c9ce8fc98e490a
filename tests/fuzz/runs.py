# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run modules without a node. The result is the text that would be written, or an error message."""

from __future__ import annotations

import contextlib
import re
from collections import Counter
from collections.abc import Callable
from typing import Any, NamedTuple
from unittest import mock

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.agent import modules
from ansible_collections.metal.nodenet.plugins.module_utils.agent.session import run_session
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import with_one_file
from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, DesiredState
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.sets import ipset_restore_input, plan_sets
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import EarlierRuns, ModuleDefinition
from ansible_collections.metal.nodenet.plugins.module_utils.runs.internal_options import packed, unpacked
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from fuzz.restore import Rule, parse_ipset_input, parse_restore_input

MODULES = {"kube_nat_chains": kube_nat_chains, "calico_masq": calico_masq, "floating_ip": floating_ip,
           "service_loop_block": service_loop_block, "calico_host_ips": calico_host_ips}

#: The maximal length of a message.
MAX_MESSAGE = 2000
_UNPRINTABLE = re.compile(r"[\x00-\x08\x0a-\x1f\x7f-\x9f\ud800-\udfff\u2028\u2029\u202a-\u202e]")


class _ArgumentsTaken(Exception):
    """Stops a module after it has passed its argument spec to Ansible."""


def _validator(name: str) -> ArgumentSpecValidator:
    arguments: dict[str, Any] = {}

    def take_arguments(**options: Any) -> None:
        options.pop("supports_check_mode")
        arguments.update(options)
        raise _ArgumentsTaken

    with mock.patch.object(MODULES[name], "AnsibleModule", take_arguments), contextlib.suppress(_ArgumentsTaken):
        MODULES[name].main()
    return ArgumentSpecValidator(**arguments)


_validators = {name: _validator(name) for name in MODULES}


class Output(NamedTuple):
    """The result of a successful run."""

    #: By address family.
    desired: dict[str, DesiredState]
    rules: dict[str, list[Rule]]
    #: The members of each ipset.
    sets: dict[str, list[str]]
    #: The input for ``iptables-restore``, by address family.
    texts: dict[str, str]
    warnings: list[str]


class Rejected(NamedTuple):
    """The message of an expected error."""

    message: str


def module_params(name: str, **options: Any) -> dict[str, Any] | None:
    """Return the parameters that Ansible passes to a module for these options, None if Ansible rejects them."""
    try:
        result = _validators[name].validate(packed({"state": "rendered", **options}))
    except (TypeError, ValueError, AttributeError, RecursionError, OverflowError):
        return None  # errors of Ansible's type conversion
    if result.error_messages:
        return None
    return with_one_file(unpacked(result.validated_parameters, modules.MODULES[name].options.argument_spec()))


def run(name: str, params: dict[str, Any]) -> Output | Rejected:
    """Run a module with ``state: rendered``. Parse what ``state: present`` would write on an empty node."""
    warnings: list[str] = []
    return result_of(lambda: _run(params, modules.MODULES[name], warnings))


def _run(params: dict[str, Any], entry: ModuleDefinition, warnings: list[str]) -> Output:
    options = entry.options.from_params(params, check_mode=True)
    result = run_session(entry, options, RunContext(options, entry.tables))
    warnings += map(text_of, result.warnings)
    for warning in warnings:
        check_text(warning)
    for family in params["families"] or FAMILIES:
        for text in result.rendered[family].values():
            parse_restore_input(text)
    context = RunContext(options, entry.tables)
    found = entry.detect(options, context, EarlierRuns(), None)
    provider = entry.build(found.params, found.objects, context)
    desired = {family: provider.desired(family, None) for family in params["families"] or FAMILIES}
    texts, rules, sets = {}, {}, {}
    for family, one in desired.items():
        written = "".join(restore_inputs(plan_family({}, one)))
        texts[family], rules[family] = written, parse_restore_input(written)
        sets.update(parse_ipset_input(ipset_restore_input(plan_sets({}, one), family)) if one.sets else {})
    return Output(desired, rules, sets, texts, warnings)


def result_of(action: Callable[[], Any]) -> Any:
    """Return the result of an action, or :class:`Rejected` for an expected error. Other exceptions fail the test."""
    try:
        return action()
    except (NetfilterError, ClusterFileError, ObjectError) as error:
        return Rejected(check_text(str(error)))
    except ValueError as error:
        # Invalid options raise ValueError with the name of the option. Errors of Python's own functions do not have it.
        assert error.__class__ is ValueError, repr(error)[:MAX_MESSAGE]
        assert re.match(r"[a-z_.\[\]0-9]+: ", str(error)), str(error)[:MAX_MESSAGE]
        return Rejected(check_text(str(error)))


def check_text(text: str) -> str:
    """Check that a message is short and has one line of printable characters."""
    assert len(text) <= MAX_MESSAGE, f"{len(text)} characters: {text[:300]}"
    assert not _UNPRINTABLE.search(text), repr(text)
    return text


def rule_counts(output: Output) -> Counter[tuple[str, str, str, str]]:
    """Count each rule, identified by family, table, chain and text."""
    return Counter((family, rule.table, rule.chain, rule.text) for family,
                   rules in output.rules.items() for rule in rules)
