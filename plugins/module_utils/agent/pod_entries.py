# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The configurations whose rules change with the pods of the node, for the follower, healing and rollbacks.

A task without ``remember`` stores no last-applied configuration. If its entries name pods, it leaves the same content
in a runtime file, so that they follow these pods until the next reboot. So does one with a guard, for an undo.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import TYPE_CHECKING

from ..announcements.noted_addresses import ANNOUNCED, note_addresses, noted_addresses
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import EGRESS_MODULE, FLOATING_IP_MODULE, INGRESS_MODULE, PREFIXES, TABLE
from ..pods.records import read_pod_record, write_bindings, write_pod_record
from ..reconcile.owner import is_followed_node
from ..reconcile.states import KEPT_INSIDE
from ..runtime_files import FOLLOW_PODS, UNSTORED, is_running, read_runtime_file, write_runtime_file
from ..state_dir import FOLLOW, PENDING, StateDir
from ..stored.format import StateError
from ..stored.formats import LAST_APPLIED
from .commit_confirm.guard import configuration_in_force
from .last_applied import Configuration, refer_to_copy, store, store_cluster_file
from .lock import keep_only, locked
from .opened_filter import is_opened
from .own_entries import has_pod_names, needs_service

if TYPE_CHECKING:
    from ..node_state.state import NodeState
    from ..pods.local import LocalPod
    from ..reconcile.context import RunContext
    from ..reconcile.states import RunOptions

POD_MODULES = (FLOATING_IP_MODULE, EGRESS_MODULE)
#: Seconds that a run gives the follower for a pod that has just come or gone, and for the end of an update.
_FOLLOWING_TIME, _LOCK_TIME = 3.0, 10.0
_RETRY_SECONDS = 0.03


def read_unstored(state_dir: StateDir, module: str) -> Configuration:
    """Return the configuration of a task that has stored none. It has no ``params`` if there is none."""
    content = read_runtime_file(UNSTORED.format(module))
    if content.get("state_dir") == state_dir.path:
        # A damaged file counts as none, like all files in /run.
        with suppress(StateError, KeyError):
            return Configuration.from_json(LAST_APPLIED.read(content["configuration"], module), module, module)
    return Configuration(module, None)


def write_unstored(state_dir: StateDir, configuration: Configuration) -> None:
    """Replace that configuration. One without ``params`` is removed."""
    content = {"state_dir": state_dir.path, "configuration": LAST_APPLIED.stamp(configuration.to_json())}
    write_runtime_file(UNSTORED.format(configuration.module), {} if configuration.params is None else content,
                       misleads_if_old=True)


def names_pods(configuration: Configuration | None) -> bool:
    """Return whether the entries of a configuration name pods."""
    return configuration is not None and has_pod_names(configuration.params or {})


def is_watched(configuration: Configuration) -> bool:
    """Return whether a service of the node writes the rules of a configuration: for new pods, or after a flush."""
    return needs_service(configuration.params or {})


def keep_until_reboot(state_dir: StateDir, old: Configuration, configuration: Configuration, options: RunOptions,
                      before_write: Callable[[], None]) -> bool:
    """Keep a configuration that is watched, or that an undo may need. Return True if it is new to the follower.

    It is for a task without ``remember`` on a node without a last-applied configuration. ``old``: the one in force.
    """
    has_watcher = is_watched(old) or is_watched(configuration)
    if not (has_watcher or options.guard or old.params):
        return False
    new = old.without_families(options.families) if options.state == "absent" and options.families else configuration
    is_new = has_watcher and not old.has_same_options(new)
    if options.check_mode:
        return is_new
    if is_new:
        before_write()
    new, cluster_file = refer_to_copy(state_dir, new)
    store_cluster_file(state_dir, new, cluster_file)
    write_unstored(state_dir, new)
    return is_new


def record_pods(configuration: Configuration, context: RunContext) -> None:
    """Bring the runtime files about pods and announcements up to date, after a run that has applied a configuration."""
    module, options = configuration.module, context.options
    # A run without changes has not written the note.
    note_addresses(module, (configuration.markers or {}).get(ANNOUNCED, ()), context.families())
    if options.state == "absent":
        write_pod_record(module, {})
        # A rollback needs the bindings of earlier entries.
        if options.guard is None and not any(map(read_pod_record, POD_MODULES)):
            write_bindings({})


def kept_configuration(state_dir: StateDir, module: str) -> Configuration | None:
    """Return the configuration in force if a service of the node must keep its rules. Raises ``StateError``."""
    stored = configuration_in_force(state_dir, module)
    if stored is not None:
        is_kept = is_watched(stored) or _has_own_part(stored) or read_pod_record(module)
        return stored if is_kept else None
    unstored = read_unstored(state_dir, module)
    return unstored if is_watched(unstored) and not (module == INGRESS_MODULE and is_opened(state_dir)) else None


def _has_own_part(configuration: Configuration) -> bool:
    """Return whether the rules of a configuration have a part in the collection's own table."""
    with suppress(TypeError):
        return any(TABLE in marker for marker in (configuration.markers or {}).get("nftables", ()))
    # Healing reports damaged markers.
    return False


def pod_configurations(state_dir: StateDir) -> list[Configuration]:
    """Return the configurations in force whose rules depend on pods or addresses, except damaged ones."""
    configurations = []
    for module in POD_MODULES:
        # Healing reports a damaged file.
        with suppress(StateError):
            stored = configuration_in_force(state_dir, module)
            configuration = stored or read_unstored(state_dir, module)
            if names_pods(configuration) or (stored and read_pod_record(module)):
                configurations.append(configuration)
    return configurations


def configurations_with_inside(state_dir: StateDir) -> list[Configuration]:
    """Return the configurations in force whose rules depend on the networks of pods, except damaged ones."""
    configurations = []
    for module in PREFIXES:
        # Healing reports a damaged file.
        with suppress(StateError):
            configuration = configuration_in_force(state_dir, module) or kept_configuration(state_dir, module)
            if configuration and KEPT_INSIDE in (configuration.kept or {}):
                configurations.append(configuration)
    return configurations


def replace_in_force(state_dir: StateDir, configuration: Configuration) -> None:
    """Put a configuration where the one in force is. Needs the lock. Raises ``StateError``."""
    module = configuration.module
    if configuration_in_force(state_dir, module) is None:
        write_unstored(state_dir, configuration)
    else:
        store(state_dir, configuration, guarded=state_dir.exists(PENDING, f"{module}.json"))


def needs_follower(state_dir: StateDir) -> bool:
    """Return whether the node has pods to follow, addresses to announce or a part of the table ``nodenet`` to keep.

    Raises ``StateError`` if only a damaged file could tell.
    """
    errors = []
    for module in PREFIXES:
        try:
            if kept_configuration(state_dir, module):
                return True
        except StateError as error:
            errors.append(error)
    if has_lasting_work(state_dir):
        return True
    if errors:
        raise errors[0]
    return False


def has_lasting_work(state_dir: StateDir) -> bool:
    """Return whether the service stays without a configuration: for announced addresses, or an opened filter."""
    return announces_addresses() or is_opened(state_dir)


def announces_addresses() -> bool:
    """Return whether a write since the last boot has left addresses to announce."""
    return any(map(noted_addresses, POD_MODULES))


def has_pod_follower() -> bool:
    """Return whether a program follows the pods of this node."""
    return is_running(FOLLOW_PODS) or is_running(FOLLOW)


def unfollowed_warnings(state_dir: StateDir, configuration: Configuration, node: NodeState) -> list[str]:
    """Return a warning if the user has installed the follower, and it cannot find the pods of the entries."""
    if not (names_pods(configuration) and is_followed_node(state_dir)):
        return []
    from ..pods.local import SHOWS_NAMES
    from ..pods.names import LOG_FOLDER

    if node.read(SHOWS_NAMES):
        return []
    return [f"this node has no names of pods in {LOG_FOLDER}, so a new pod gets its entries only from the next run "
            "with an export, also with nodenet_follow_floating_ips"]


def is_outdated(module: str, pods: Sequence[LocalPod]) -> bool:
    """Return whether the rules of a module in ``pod_configurations`` may have other pods. Raises ``NetfilterError``."""
    # Healing loads this only on nodes with such entries.
    from ..pods.lookup import has_other_pods

    try:
        return has_other_pods(read_pod_record(module), pods)
    except (KeyError, TypeError, AttributeError):
        return True


def with_present_markers(configuration: Configuration) -> Configuration:
    """Return a configuration with the markers that its rules have with the present pods."""
    return configuration._replace(markers=read_pod_record(configuration.module).get("markers", configuration.markers))


@contextmanager
def between_pod_updates(node: NodeState, lock: Callable[[], AbstractContextManager[object]]) -> Iterator[None]:
    """Hold a lock while the rules have the pods of a node state. A pod that is just starting is then no difference.

    If the follower does not catch up, the node state has the present pods, and the difference is real.
    """
    modules = [module for module in POD_MODULES if read_pod_record(module)]
    if not (modules and has_pod_follower()):
        with lock():
            yield
        return
    from ..pods.local import LOCAL_PODS, read_pods

    deadline, is_stale = time.monotonic() + _FOLLOWING_TIME, False
    while True:
        with lock():
            is_late = time.monotonic() > deadline
            pods = read_pods(is_stale or is_late)
            is_stale = not is_late and any(is_outdated(module, pods) for module in modules)
            if not is_stale:
                node.facts[LOCAL_PODS.key] = pods
                yield
                return
        time.sleep(_RETRY_SECONDS)


def read_rules_with_pods(state_dir: StateDir, node: NodeState) -> None:
    """Give a new node state its pods, and the rules that belong to them. Whoever compares these reports an error."""
    if not (any(map(read_pod_record, POD_MODULES)) and has_pod_follower() and state_dir.exists()):
        return
    from ..pods.local import LOCAL_PODS
    from ..reconcile.node_rules import read_node_rules

    if LOCAL_PODS.key in node.facts:
        return
    with suppress(NetfilterError), between_pod_updates(node, lambda: locked(state_dir, None, _LOCK_TIME)):
        for family in node.families():
            node.own_table(family)
        # The rules of many Services take seconds to read.
        keep_only([FLOATING_IP_MODULE])
        if read_pod_record(FLOATING_IP_MODULE):
            for family in node.families():
                read_node_rules(node, family)
