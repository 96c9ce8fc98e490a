# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts variables to the options of modules, for roles, playbooks and audits.

The variables of the roles follow from the options of the modules. A task of a playbook can name the variables that give
some of its options: ``nodenet_task_options: {OPTION: VARIABLE}``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import cache
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.blanks import Blank, is_blank
from ....module_utils.cluster.lenient import list_or_empty, mappings_among, value_at
from ....module_utils.felix.ip_pools import read_pools
from ....module_utils.kube_proxy.objects.cluster import ZONE_LABEL
from ....module_utils.messages import short_repr
from ....module_utils.netfilter.nftables.own_table import EGRESS_MODULE, INGRESS_MODULE, OWN_LISTS
from ....module_utils.option_table import is_set
from ....module_utils.runs.arguments import ARGUMENTS
from ....module_utils.runs.internal_options import INTERNAL_OPTIONS
from ....module_utils.state_dir import DEFAULT_PATH
from ..arguments import given_arguments, given_options
from ..runtime.private_names import task_of, templar_of
from ..runtime.templating import as_text, evaluate, with_variables
from ..terminal import show_warning
from ..typed_text import typed_list
from .blank_variables import blanks_in, is_role_default
from .entry_lists import EXPECT, SEPARATOR, join_entries, parts_of
from .kubespray import kubespray_options
from .option_variables import name_inputs, replacing_options
from .references import References, missing_facts
from .role_defaults import NODE_DEFAULTS, ROLE_DEFAULTS
from .site import is_our_playbook, site_paths
from .variable_table import PLAYBOOK_VARIABLES, VARIABLES

KUBE_PROXY = "kube_nat_chains"
CALICO_MODULES = tuple(name for name in MODULE_ORDER if name not in (KUBE_PROXY, *OWN_LISTS))
#: For their other options, the modules of these lists share the variables of Calico's modules.
EGRESS, INGRESS = OWN_LISTS[EGRESS_MODULE], OWN_LISTS[INGRESS_MODULE]
#: The variables of the role ``node`` by option.
NODE_VARIABLES = {
    "node_name": "node_name", "node_labels": "node_labels", "node_addresses": "node_addresses",
    "expect_plan": "node_expect_plans",
    **{option: f"node_{option}" for option in ("cluster", "state", "state_dir", "families", "backend", "lock_timeout",
                                               "takeover", "verify", "diff_limit", "refuse", "remember", "guard",
                                               "pod_networks")}}
#: The key of a playbook's snapshot that has the files of ``node_cluster``, if they are its source.
OF_NODE_CLUSTER = "of_node_cluster"
#: Options that all modules of Calico have. They share one variable.
_CALICO_OPTIONS = set.intersection(*(set(ARGUMENTS[name]["argument_spec"]) for name in CALICO_MODULES))
#: Options without a variable. The variables of a node list all its entries, or an audit could not find surplus ones.
_INTERNAL = (*INTERNAL_OPTIONS, "kube_proxy_mode", "exclusive")
#: Options that only concern runs that write.
_OF_WRITING = ("remember", "guard", "expect_plan", "refuse")
#: The variables that earlier releases have read, each with its replacement.
_REMOVED = dict.fromkeys(("calico_nat_masq_dataplane", "calico_nat_floating_ip_dataplane"), "calico_nat_dataplane")
#: The variables of the playbooks that select the source, by option of ``cluster_snapshot``.
SOURCE_VARIABLES = {"file": "nodenet_cluster_file", "objects": "nodenet_cluster_objects", "api": "nodenet_cluster_api",
                     "select": "nodenet_select"}
#: The lists with which each of Calico's modules runs, unless ``node_calico_nat`` is set.
_CALICO_LISTS = {"calico_masq": ("pools",), "floating_ip": ("mappings", "objects"),
                 "service_loop_block": ("cidrs", "bgp_configuration"), "calico_host_ips": ("addresses",)}
#: The variables for the other options of ``cluster_snapshot``.
_SNAPSHOT_VARIABLES = {"floating_ips": "calico_nat_floating_ip_enabled", "allow_empty": "nodenet_allow_empty"}


def as_switch(name: str, value: Any) -> bool:
    """Return the value of the variable ``name`` as a boolean. Raises ``ValueError``."""
    try:
        return bool(boolean(value))
    except TypeError:
        raise ValueError(f"{name}: {short_repr(value)} is neither true nor false") from None


class Variables:
    """The variables of one task on one host."""

    def __init__(self, values: Mapping[str, Any], templar: Any, extra: Collection[str] = ()) -> None:
        #: The variables as Ansible has passed them, with templates.
        self.raw = values
        #: The names of the extra variables.
        self.extra = extra
        self.templar = templar
        #: See :meth:`evaluated_once`. Each value is kept with its template, so that no id is used again.
        self.kept_values: dict[tuple[str, int], tuple[Any, Any]] | None = None

    @classmethod
    def of_task(cls, action: Any, task_vars: Mapping[str, Any] | None) -> Variables:
        """Return the variables of the task that an action plugin runs."""
        return cls(task_vars or {}, templar_of(action), task_of(action).get_variable_manager().extra_vars)

    def get(self, name: str) -> Any:
        """Return the value of a variable; None if it is not set. Raises ``AnsibleError`` for an invalid template."""
        if name not in self.raw:
            return None
        value = self._value(name)
        if isinstance(value, str) and name.partition(SEPARATOR)[0] in _list_variables():
            # The check of the variable reports a list that cannot be read.
            with suppress(ValueError):
                return typed_list(name, value)
        return value

    def evaluated_once(self) -> Variables:
        """Return variables that keep each value. Otherwise a lookup can give another answer each time it is read."""
        once = Variables(self.raw, self.templar, self.extra)
        once.kept_values = {}
        return once

    def _value(self, name: str) -> Any:
        raw = self.raw[name]
        if raw is None or isinstance(raw, bool):
            return raw
        if self.kept_values is None:
            return evaluate(self.templar, raw)
        if (name, id(raw)) not in self.kept_values:
            self.kept_values[name, id(raw)] = raw, self._evaluate(name, References().of([name], [self.raw]))
        return self.kept_values[name, id(raw)][1]

    def _evaluate(self, name: str, used: Collection[str]) -> Any:
        """Return the value of a template, for which our variables in ``used`` have the values that are kept."""
        values = {}
        # Ansible reports a variable that uses itself.
        for other in used if name not in used else ():
            # The template may handle a variable that is undefined or omitted.
            with suppress(AnsibleError):
                if other.partition(SEPARATOR)[0] in _own_variables() and (value := self.get(other)) is not None:
                    values[other] = as_text(value)
        return evaluate(self.with_values(values).templar if values else self.templar, self.raw[name])

    def read(self, name: str) -> Any:
        """Like :meth:`get`, but raise ``AnsibleActionFail`` with the name if the value cannot be evaluated."""
        if problem := missing_facts(name, self.raw):
            raise AnsibleActionFail(f"{name}: {problem}")
        try:
            return self.get(name)
        except AnsibleError as error:
            raise AnsibleActionFail(f"{name}: {error.message}") from None

    def with_values(self, values: Mapping[str, Any]) -> Variables:
        """Return these variables with further ones, which their templates see, too."""
        extended = self.of_values({**self.raw, **values})
        extended.kept_values = self.kept_values
        return extended

    def with_defaults(self) -> Variables:
        """Return these variables with the defaults of the roles. Variables of the user may refer to them."""
        missing = {name: value for name, value in ROLE_DEFAULTS.items() if name not in self.raw}
        return self.with_values(missing) if missing else self

    def of_values(self, values: dict[str, Any]) -> Variables:
        """Return other variables in the same task, such as those of another host."""
        return Variables(values, with_variables(self.templar, values), self.extra)

    def switch(self, name: str) -> bool | None:
        """Return the value of a switch; None if it is not set. Raises ``ValueError`` if it is no boolean."""
        value = self.read(name)
        return None if value is None else as_switch(name, value)

    def is_on(self, name: str, default: bool = False) -> bool:
        """Like :meth:`switch`, with a default."""
        value = self.switch(name)
        return default if value is None else value


class Options(NamedTuple):
    """The options of one run of a module."""

    values: dict[str, Any]
    #: The variable that gave each option, or that the user would set for it. Also ``EntryList.places``.
    variables: dict[str, str]

    def name_variables(self, message: str) -> str:
        """Return a message of the module with the names of variables instead of those of options."""
        return replacing_options(self.variables)(name_inputs(message, self.variables, self.values))

    def given(self, module: str) -> Options:
        """Return those that are set, see ``given_options``. Raises ``AnsibleActionFail``."""
        spec = ARGUMENTS[module]["argument_spec"] if module in ARGUMENTS else {}
        try:
            return Options(given_options(spec, self.values), self.variables)
        except ValueError as error:
            raise AnsibleActionFail(self.name_variables(str(error))) from None


class _Given(NamedTuple):
    """The value of one option."""

    variable: str
    value: Any
    #: See ``EntryList``.
    places: Mapping[str, str] = {}
    #: The variables that would give a value or entries, if they were not blank.
    blank_names: Collection[str] = ()


def task_options(module: str, arguments: Mapping[str, Any], variables: Variables) -> Options:
    """Return the options of a module's own task. Its ``arguments`` apply where no variable does."""
    given = _named_options(variables)
    options = Options({**arguments, **given.values}, given.variables).given(module)
    if module in (*ARGUMENTS, "nftables_readiness"):
        options.values.update(kubespray_options(options.values, variables.get))
    _add_blanks(options, _blanks_of_task(module, {name: arguments[name] for name in arguments.keys() - given.values}))
    return options


def unstored_modules(variables: Variables, has_cluster: bool = False) -> list[str]:
    """Return those of :func:`audited_modules` whose configuration the user does not want to keep on the node."""
    def is_stored(module: str) -> bool:
        name, value = _first_set([_role_name(module, "remember"), "node_remember"], variables)
        return value is not None and as_switch(name, value)

    modules = audited_modules(variables, has_calico=False, has_cluster=has_cluster)
    return [module for module in modules if not is_stored(module)]


def role_options(module: str, arguments: Mapping[str, Any], variables: Variables,
                 blanks_of_cluster: Iterable[Blank] = ()) -> Options:
    """Return the options that a role gives a module. ``arguments``, from ``module_defaults``, have the lowest rank."""
    given, blanks = _role_options(module, variables)
    options = Options({**Options(dict(arguments), {}).given(module).values, **given.values}, given.variables)
    options.values.pop("exclusive", None)
    of_defaults = {name: arguments[name] for name in arguments.keys() - {"exclusive", *given.values}}
    _add_blanks(options, [*blanks, *blanks_of_cluster, *_blanks_of_task(module, of_defaults)])
    _warn_about_state_dirs(module, variables)
    options.values.update(kubespray_options(options.values, variables.get))
    return options


def is_given(name: str, variables: Variables) -> bool:
    """Return whether a variable of a module has a value, also through a suffix."""
    return _option_value([name], variables, {}).value is not None


def cluster_option(module: str, variables: Variables) -> Any:
    """Return the files that ``role_options`` puts into the option ``cluster``, and evaluate no other option."""
    return _cluster_files(*_first_set([_role_name(module, "cluster"), "node_cluster"], variables), variables)


def snapshot_options(arguments: Mapping[str, Any], variables: Variables) -> Options:
    """Return the options of ``cluster_snapshot`` in a playbook: ``arguments``, and what the user's variables say."""
    given = _with_a_value({option: variables.read(name) for option, name in _SNAPSHOT_VARIABLES.items()})
    return Options({**arguments, **given}, {**SOURCE_VARIABLES, **_SNAPSHOT_VARIABLES})


def audit_options(module: str, variables: Variables) -> Options:
    """Return the options that the role ``node`` would pass to a module, without those that only concern writing."""
    options, _blanks = _role_options(module, variables, without=_OF_WRITING)
    return Options(_with_a_value({**options.values, **kubespray_options(options.values, variables.get)}),
                   options.variables)


def audited_modules(variables: Variables, has_calico: bool, has_cluster: bool = False) -> list[str]:
    """Return the modules that are switched on, or that have input and are not switched off. Raises ``ValueError``.

    ``has_calico``: all of Calico's modules count as having input. ``has_cluster``: so does the module for Services.
    """
    modules = [KUBE_PROXY] if variables.is_on("node_kube_nat", has_cluster or _has_service_input(variables)) else []
    modules += calico_modules(variables, has_calico)
    modules += [module for module, name in OWN_LISTS.items() if name in variables.raw or parts_of(name, variables.raw)]
    return sorted(modules, key=MODULE_ORDER.index)


def calico_modules(variables: Variables, has_calico: bool = False) -> list[str]:
    """Return those of :func:`audited_modules` that write Calico's rules."""
    switch = variables.switch("node_calico_nat")
    if switch is False:
        return []
    return [module for module in CALICO_MODULES if variables.is_on(prefix_of(module), True)
            and (switch or has_calico or has_own_list(module, variables.raw, variables.read))]


def has_own_list(module: str, names: Collection[str], read: Callable[[str], Any]) -> bool:
    """Return whether a host has the entries of one of Calico's modules. ``[]`` is a list, and null is none.

    ``names``: the variables of the host. ``read`` returns the value of one.
    """
    lists = [f"{prefix_of(module)}_{option}" for option in _CALICO_LISTS[module]]
    return any(read(name) is not None for base in lists for name in (base, *parts_of(base, names)))


def _has_service_input(variables: Variables) -> bool:
    """A null in ``node_cluster`` or ``kube_nat_services`` counts, so that the module reports the lost value."""
    raw, sources = variables.raw, ("nodenet_cluster_file", "nodenet_cluster_objects", "nodenet_cluster_api",
                                   "nodenet_inventory_cluster", "kube_nat_cluster", "kube_nat_state")
    if any(raw.get(name) is not None for name in sources) or parts_of("kube_nat_services", raw):
        return True
    return any(name in raw and not is_role_default(name, raw[name]) for name in ("node_cluster", "kube_nat_services"))


def cluster_paths(value: Any, variables: Variables) -> Any:
    """Return the value of a variable such as ``node_cluster`` with the paths that it has in the user's playbooks."""
    folder = variables.raw.get("playbook_dir")
    return site_paths(value, str(folder)) if is_our_playbook(folder) else value


def prefix_of(module: str) -> str:
    """Return what the variables of a module begin with."""
    return "kube_nat" if module == KUBE_PROXY else f"calico_nat_{module.removeprefix('calico_')}"


@cache
def role_variables(module: str) -> Mapping[str, str]:
    """Return the variable of each option in the module's own role."""
    return {option: _role_name(module, option) for option in ARGUMENTS[module]["argument_spec"]
            if option not in _INTERNAL}


@cache
def _own_variables() -> set[str]:
    """Return the variables of the collection. Users have others with the same prefixes."""
    return {*PLAYBOOK_VARIABLES, *ROLE_DEFAULTS, *NODE_VARIABLES.values(), *map(prefix_of, CALICO_MODULES), EXPECT,
            "node_kube_nat", "node_calico_nat",
            *(name for module in MODULE_ORDER for name in role_variables(module).values())}


@cache
def _list_variables() -> set[str]:
    """Return the variables that are lists, of the playbooks and of the modules for rules."""
    names = {name for name, variable in VARIABLES.items() if variable.type in ("list", "paths", "pattern")}
    return names.union(name for module in MODULE_ORDER for option, own in role_variables(module).items()
                       if ARGUMENTS[module]["argument_spec"][option].get("type") == "list"
                       for name in (own, NODE_VARIABLES.get(option, own)))


def _named_options(variables: Variables) -> Options:
    names: Mapping[str, str] = variables.get("nodenet_task_options") or {}
    values = {option: variables.read(name) for option, name in names.items()}
    if "cluster" in values:
        values["cluster"] = _cluster_files(names["cluster"], values["cluster"], variables) or None
    return Options(_with_a_value(values), dict(names))


def _role_name(module: str, option: str) -> str:
    if option in ("entries", "pod_networks"):
        return NODE_VARIABLES.get(option) or OWN_LISTS[module]
    if module == KUBE_PROXY or option not in _CALICO_OPTIONS:
        return f"{prefix_of(module)}_{option}"
    return "calico_nat_expect_plans" if option == "expect_plan" else f"calico_nat_{option}"


def _role_options(module: str, variables: Variables, without: Collection[str] = ()) -> tuple[Options, list[Blank]]:
    for removed in _REMOVED.keys() & variables.raw.keys():
        raise AnsibleActionFail(f"{removed} no longer exists. Set {_REMOVED[removed]} instead")
    values: dict[str, Any] = {}
    sources: dict[str, str] = {}
    blanks: list[Blank] = []
    for option, own in role_variables(module).items():
        if option in without:
            continue
        names = [own, NODE_VARIABLES[option]] if option in NODE_VARIABLES else [own]
        # Modules, guard and node agent share one state directory.
        if option == "state_dir" and own not in variables.extra:
            names.remove(own)
        if not without:
            # An audit has no check for vanished Services, so it needs no switch.
            names = _with_playbook_switch(names, variables)
        spec = ARGUMENTS[module]["argument_spec"][option]
        given = _option_value(names, variables, spec)
        if given.variable.endswith("_expect_plans"):
            given = given._replace(value=_plan_of(module, given.variable, given.value))
        values[option] = given.value
        sources.update({option: given.variable, **given.places})
        if option not in _OF_WRITING:
            blanks += _blanks_of_variables(option, spec, given, variables)
    values = Options(_with_a_value(values), sources).given(module).values
    if "cluster" in values and not boolean(values.get("remote_src"), strict=False):
        values["cluster"] = _cluster_files(sources["cluster"], values["cluster"], variables)
    if listed := _listed_pod_networks(values, variables):
        values["pod_networks"] = [*check_type_list(values.get("pod_networks", [])), *listed]
    return Options(values, sources), blanks


def _listed_pod_networks(values: Mapping[str, Any], variables: Variables) -> list[str]:
    """Return the networks of pods that other modules are given, if a module with these options needs them.

    A pool without masquerading is left out, because it can stand for a network of servers.
    """
    if not (values.get("entries") or any(raw.get("outgoing") for raw in mappings_among(values.get("mappings")))):
        return []
    spec = ARGUMENTS["calico_masq"]["argument_spec"]["pools"]
    networks = [*list_or_empty(value_at(variables.read("kube_nat_detect_local"), "cidrs"))]
    # Those modules report invalid ones.
    with suppress(ValueError, TypeError):
        pools = read_pools(_option_value(["calico_nat_masq_pools"], variables, spec).value or ())[0]
        networks += [pool.network.text for pool in pools if pool.masquerade and not pool.lb_only]
    return sorted({str(network) for network in networks if not str(network).endswith("/0")})


def _with_playbook_switch(names: list[str], variables: Variables) -> list[str]:
    """Return the variables of an option. If ``nodenet_allow_empty`` is true, it replaces ``kube_nat_allow_empty``."""
    if names == ["kube_nat_allow_empty"] and boolean(variables.read("nodenet_allow_empty"), strict=False):
        return ["nodenet_allow_empty"]
    return names


def _blanks_of_variables(option: str, spec: Mapping[str, Any], given: _Given, variables: Variables) -> list[Blank]:
    is_part = bool(parts_of(given.variable.partition(SEPARATOR)[0], variables.raw))
    blanks = [Blank(name, [option], variables.read(name) is None, is_part) for name in given.blank_names
              if not is_role_default(name, variables.raw[name])]
    nested = blanks_in(option, spec, given.value, {option: given.variable, **given.places})
    return [*blanks, *(blank for blank in nested if blank.is_nested)]


def _blanks_of_task(module: str, arguments: Mapping[str, Any]) -> list[Blank]:
    specs = ARGUMENTS[module]["argument_spec"] if module in ARGUMENTS else {}
    return [blank for option in sorted(arguments.keys() & specs.keys() - {"blanks", *_OF_WRITING})
            for blank in blanks_in(option, specs[option], arguments[option], {})]


def _add_blanks(options: Options, blanks: Iterable[Blank]) -> None:
    if items := [blank._asdict() for blank in blanks]:
        options.values["blanks"] = items


def _option_value(names: list[str], variables: Variables, spec: Mapping[str, Any]) -> _Given:
    name, value = _first_set(names, variables)
    parts = {part: variables.read(part) for part in parts_of(name, variables.raw)}
    consulted = [*names[:names.index(name) + 1], *parts]
    if name == "node_labels":
        consulted.append("node_zone")
    blank_names = [other for other in consulted if other in variables.raw and is_blank(variables.read(other))]
    if name == "node_labels" and (zone := variables.read("node_zone")):
        return _Given("node_zone", {ZONE_LABEL: zone}, blank_names=blank_names)
    # For these two variables of the role node, the empty value is the default.
    if name in ("node_labels", "node_addresses") and value in ({}, []):
        value = None
    given = _joined(name, value, parts, variables, spec) if parts else _Given(name, value)
    return given._replace(blank_names=blank_names)


def _joined(name: str, value: Any, parts: Mapping[str, Any], variables: Variables, spec: Mapping[str, Any]) -> _Given:
    values = {name: value, **parts} if name in variables.raw else parts
    lists = given_arguments(dict.fromkeys(values, spec), values)
    if not lists:
        return _Given(name, None)
    try:
        joined = join_entries(name, lists)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None
    return _Given(next(filter(lists.get, lists), next(iter(lists))), joined.entries, joined.places)


def _cluster_files(name: str, value: Any, variables: Variables) -> Any:
    """Return the files for the option ``cluster``. A playbook that has read ``node_cluster`` uses its snapshot."""
    snapshot = variables.raw.get("fleet_snapshot") or {}
    if name == "node_cluster" and "fleet_source" in variables.raw and OF_NODE_CLUSTER in snapshot:
        return [snapshot["path"]]
    return cluster_paths(value, variables)


def _first_set(names: Iterable[str], variables: Variables) -> tuple[str, Any]:
    """Return the first variable that has a value, and the value; otherwise the last variable, and None."""
    for name in names:
        value = variables.read(name)
        if value is not None:
            return name, value
    if name in variables.raw and name in NODE_DEFAULTS:
        # Null has replaced the default of the role.
        return name, variables.with_values({name: NODE_DEFAULTS[name]}).read(name)
    return name, None


def _plan_of(module: str, name: str, plans: Any) -> Any:
    if plans and not isinstance(plans, Mapping):
        raise AnsibleActionFail(f"{name}: {short_repr(plans)} is not a dictionary with a plan for each module")
    return (plans or {}).get(module)


def _with_a_value(values: Mapping[str, Any]) -> dict[str, Any]:
    return {option: value for option, value in values.items() if is_set(option, value, is_variable=True)}


def _warn_about_state_dirs(module: str, variables: Variables) -> None:
    shared = variables.get("node_state_dir")
    for name, harmless in ((role_variables(module)["state_dir"], shared), ("persistence_state_dir", DEFAULT_PATH)):
        path = variables.get(name)
        if path not in (None, shared, harmless) and name not in variables.extra:
            show_warning(f"{name}: {path} is ignored, because modules, guard and node agent must share one "
                         "directory. Set node_state_dir instead")
