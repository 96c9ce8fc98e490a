# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options that all modules share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

from ..netfilter.backend_names import AUTO, BACKENDS
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..option_table import OptionTable, option
from ..state_dir import DEFAULT_PATH
from ..trace.compare.effects import REFUSABLE

if TYPE_CHECKING:
    from ..node_state.state import NodeState

STATES = ("present", "absent", "rendered", "gathered")
#: The kept value of a configuration that has ``ModuleOptions.beside_felix``.
BESIDE_FELIX = "beside_felix"
#: The kept value with what runs have found to be inside the cluster.
KEPT_INSIDE = "inside"
_COMPUTING = ("present", "rendered")
_Options = TypeVar("_Options", bound="ModuleOptions")


@dataclass(frozen=True)
class RunOptions(OptionTable):
    """How a run works. The documentation fragment ``netfilter`` describes these options."""

    state: str = option("str", "present", choices=list(STATES))
    families: Sequence[str] | None = option("list", elements="str", choices=list(FAMILIES))
    backend: str = option("str", AUTO, choices=[AUTO, *BACKENDS])
    lock_timeout: int = option("int", 10)
    takeover: bool = option("bool", False)
    verify: bool = option("bool", True)
    diff_limit: int = option("int", 5000)
    state_dir: str = option("path", DEFAULT_PATH)
    remember: bool = option("bool", False)
    guard: str | None = option("str")
    expect_plan: str | None = option("str")
    refuse: Sequence[str] | None = option("list", elements="str", choices=REFUSABLE)
    saves: str | None = option("path")
    #: For a followed node: when the run has read ``cluster`` from the API, and the source that its verdict has judged.
    cluster_read_at: float | None = option("float")
    expect_followed: bool | None = option("bool")
    #: ``host`` and ``port`` of Ansible's connection. See ``lockout.py``.
    keep_reachable: Mapping[str, Any] | None = option("dict")
    #: Set for a user's task, unless ``refuse`` is empty. Its key ``connection`` is like ``keep_reachable``, and
    #: ``remembers`` says whether the task itself sets ``remember``.
    default_refusal: Mapping[str, Any] | None = option("dict")
    #: With ``state: absent``: a running kube-proxy or Felix keeps its rules, and that is no error.
    leave_to_owner: bool | None = option("bool")
    #: The stamp of the cluster file; see ``cluster/versions.py``.
    cluster_versions: str | None = option("str")
    #: See ``blanks.py``.
    blanks: Sequence[Mapping[str, Any]] | None = option("list", elements="dict")
    #: Whether a run without ``families`` has IPv6 also on a node on which that is switched off.
    COVERS_DISABLED_FAMILIES: ClassVar[bool] = False

    def families_on(self, node: NodeState, include_disabled: bool = False) -> Sequence[str]:
        """Return the address families that a run with these options manages on a node."""
        return self.families or node.families(include_disabled or self.COVERS_DISABLED_FAMILIES)

    def check_run(self) -> None:
        """Raise ``NetfilterError`` if no run is possible with these options."""
        check_numbers(self.lock_timeout, self.diff_limit)
        if self.saves and not (self.check_mode and self.state == "present"):
            raise NetfilterError("saves: saved rules can only be compared. Use check mode and state: present")

    @property
    def has_desired_state(self) -> bool:
        """True if the run computes rules from its input."""
        return self.state in _COMPUTING

    @property
    def plan_check(self) -> str:
        """The option that has checked the plan, so that the run may write nothing else; empty if there is none."""
        if self.expect_plan is not None:
            return "expect_plan"
        return "refuse" if self.refuse else ""

    @property
    def is_audit(self) -> bool:
        """True if this run only compares. Other runs in check mode predict what a run that writes will do."""
        return self.check_mode and self.state == "present" and not (self.takeover or self.remember or self.saves)


@dataclass(frozen=True)
class ModuleOptions(RunOptions):
    """What all modules that change rules have. The documentation fragment ``cluster`` describes the cluster file."""

    #: Ansible gives a list, and ``with_one_file`` makes one path of it.
    cluster: str | None = option("list", elements="path")
    remote_src: bool = option("bool", False)
    #: The checksum that the file ``cluster`` on the node must have.
    cluster_sha256: str | None = option("str")
    node_name: str | None = option("str")
    #: The Nodes that the inventory's name and ``ansible_host`` fit. They count if no Node has the name of the host.
    node_candidates: Sequence[str] | None = option("list", elements="str")
    #: Only some modules have these three as options.
    exclusive: bool = True
    allow_empty: bool = False
    review: bool = False
    #: Detected for ``floating_ip``: all its rules are in the collection's own table, and Felix keeps its chains.
    beside_felix: bool = False
    #: A run that computes rules needs one of these options. Only ``cluster`` goes with another. Empty if it needs none.
    INPUTS: ClassVar[tuple[str, ...]] = ()
    #: The options that restrict what gets rules. Without their values, a node has more rules.
    LIMITS: ClassVar[tuple[str, ...]] = ()

    @classmethod
    def module_arguments(cls) -> dict[str, Any]:
        """Return the keyword arguments of ``AnsibleModule``."""
        if not cls.INPUTS:
            return {"argument_spec": cls.argument_spec()}
        inline = cls.inline_inputs()
        return {"argument_spec": cls.argument_spec(), "mutually_exclusive": [inline] if len(inline) > 1 else [],
                "required_if": [("state", state, cls.INPUTS, True) for state in _COMPUTING]}

    @classmethod
    def from_params(cls: type[_Options], params: Mapping[str, Any], check_mode: bool = False) -> _Options:
        """Convert validated parameters. Those of audits, previews and stored files lack some of the controller."""
        return super().from_params({"cluster_versions": None, "named_pods": None, "pod_addresses": None,
                                    "leave_to_owner": None, "default_refusal": None, "pod_networks": None,
                                    "run_addresses": None, **params}, check_mode)

    @classmethod
    def inline_inputs(cls) -> list[str]:
        """Return the options whose entries replace those of the cluster file."""
        return [name for name in cls.INPUTS if name != "cluster"]

    @property
    def has_inline_data(self) -> bool:
        """True if the task lists its entries. A cluster file still gives configuration and all other objects."""
        return any(getattr(self, name) is not None for name in self.inline_inputs())

    def with_kept(self: _Options, _kept: Mapping[str, Any]) -> _Options:
        """Return a copy with the values of ``ModuleDefinition.kept``. Raises ``ValueError`` if they are damaged."""
        return self


def check_numbers(lock_timeout: int, diff_limit: int) -> None:
    """Raise ``NetfilterError`` if a number is out of range."""
    if lock_timeout < 1:
        raise NetfilterError(f"lock_timeout: {lock_timeout} seconds is too short. Use at least 1 second.")
    if diff_limit < 0:
        raise NetfilterError(f"diff_limit: {diff_limit} is negative. Use a number of lines, or 0 for no limit.")
