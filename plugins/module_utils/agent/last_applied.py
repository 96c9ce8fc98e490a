# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last-applied configuration: what each module applied last, stored on the node so that its agent can repeat it."""

from __future__ import annotations

import gzip
import hashlib
import os
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, NamedTuple

from ..cluster.lenient import mappings_among, value_at
from ..felix.names import set_name
from ..netfilter.nftables.model import NFT_FAMILIES
from ..netfilter.rules.addresses import family_of
from ..reconcile.states import BESIDE_FELIX, KEPT_INSIDE, ModuleOptions
from ..state_dir import APPLIED, CACHE, CACHE_SUFFIX, PENDING, StateDir
from ..stored.format import NewerFormatError, StateError

#: The modules whose configuration can be stored, in the order in which the node agent runs them. The filter is first,
#: so that no port is open while the others are written.
MODULE_ORDER = ("ingress_filter", "kube_nat_chains", "calico_masq", "floating_ip", "service_loop_block",
                "calico_host_ips", "egress_nat")

#: A module's parameters, as Ansible validated them. They are stored as JSON.
Params = dict[str, Any]
#: Gets a module whose configuration cannot be read, and the error.
OnDamage = Callable[[str, StateError], None]

#: Parameters that concern a single run are not stored. These are their values when the node agent repeats a run.
_SINGLE_RUN: Params = {"remember": False, "guard": None, "expect_plan": None, "diff_limit": 1, "state_dir": "",
                       "remote_src": True, "cluster_sha256": None, "saves": None, "refuse": [], "review": False,
                       "kube_proxy_mode": None, "node_candidates": None, "blanks": None, "cluster_read_at": None,
                       "expect_followed": None, "keep_reachable": None, "cluster_versions": None, "pod_addresses": None,
                       "leave_to_owner": None, "default_refusal": None, "pod_pools": None, "other_nodes": None,
                       "run_addresses": None}
#: These modules need ``allow_empty`` only for the run that removes their rules, so it is not stored either.
_ALLOW_EMPTY_ONCE = ("floating_ip", "service_loop_block")
#: The options with objects that change in a cluster without anybody's edit, and the lists that can have such objects.
_OF_CLUSTER = ("cluster", "named_pods")
_OBJECT_LISTS = ("services", "endpoint_slices", "hosts", "objects", "pools", "bgp_configuration")
#: These options only say how a run works.
OF_PROCEDURE = ("allow_empty", "lock_timeout", "takeover", "verify")
_GZIP_MAGIC = b"\x1f\x8b"


class Configuration(NamedTuple):
    """What one module applies."""

    module: str
    #: The parameters that describe the node; None for ``state: absent``.
    params: Params | None
    #: The SHA-256 of the cluster file, if the module reads one. The cache has a copy with this name.
    cluster_sha256: str | None = None
    #: What the healer looks at; see ``healing/markers.py``.
    markers: Mapping[str, Any] | None = None
    #: The options whose values later runs do not inherit; see ``Detection.explicit``. None if they are unknown.
    explicit: list[str] | None = None
    #: See ``ModuleDefinition.kept``. None until the run has a plan.
    kept: Mapping[str, Any] | None = None
    #: How many runs have written the objects of their cluster file because the node's follower had no current ones.
    generation: int = 0
    #: Which entries a role has written; see ``role_entries.py``. None if that is unknown.
    role_note: Mapping[str, Any] | None = None

    @property
    def source(self) -> str:
        """Names the objects that a controller has written last; empty without a cluster file.

        The follower notes it with its objects. While it stays the same, the rules have those, and not the file's.
        """
        if self.cluster_sha256 and self.generation:
            return f"{self.cluster_sha256}+{self.generation}"
        return self.cluster_sha256 or ""

    def with_source_of(self, other: Configuration) -> Configuration:
        """Return these options with the cluster file of another configuration."""
        params = {**(self.params or {}), "cluster": (other.params or {})["cluster"]}
        return self._replace(params=params, cluster_sha256=other.cluster_sha256, generation=other.generation)

    def has_same_options(self, other: Configuration) -> bool:
        """Return whether two configurations differ at most in the objects of the cluster."""
        if self.params is None or other.params is None:
            return False
        names = {*self.params, *other.params}.difference(OF_PROCEDURE, cluster_options(self.params, other.params))
        return all(self.params.get(name) == other.params.get(name) for name in names)

    def with_objects_of(self, present: Configuration) -> Configuration:
        """Return these options with the objects of a later configuration, as far as that has them."""
        if self.params is None or present.params is None:
            return self
        result = self._replace(params=with_present_objects(self.params, present.params))
        if self.params.get("cluster") and present.params.get("cluster"):
            result = result.with_source_of(present)
        if KEPT_INSIDE in (self.kept or {}) and (inside := (present.kept or {}).get(KEPT_INSIDE)):
            result = result._replace(kept={**(self.kept or {}), KEPT_INSIDE: inside})
        return result

    @property
    def is_beside_felix(self) -> bool:
        """See ``ModuleOptions.beside_felix``."""
        return bool((self.kept or {}).get(BESIDE_FELIX))

    def moved_beside_felix(self) -> Configuration:
        """Return a configuration of ``floating_ip`` with which the node agent never writes Felix's chains."""
        return self._replace(kept={**(self.kept or {}), BESIDE_FELIX: True})

    @classmethod
    def of(cls, module: str, options: ModuleOptions, explicit: Iterable[str]) -> Configuration:
        """Return the configuration of a module that was called with these options."""
        if options.state == "absent":
            return cls(module, None)
        stored = {name: value for name, value in options.to_params().items() if name not in _SINGLE_RUN}
        if module in _ALLOW_EMPTY_ONCE:
            stored.pop("allow_empty", None)
        for name in ("named_pods", "pod_networks"):
            if not stored.get(name):
                stored.pop(name, None)
        return cls(module, stored, options.cluster_sha256 or None, explicit=sorted(explicit))

    def options_for_rerun(self, table: type[ModuleOptions]) -> ModuleOptions:
        """Return the options with which the node agent runs the module. Raises ``KeyError`` and ``ValueError``."""
        params = {**_SINGLE_RUN, "allow_empty": False, **(self.params or {}), "state": "present"}
        return table.from_params(params).with_kept(self.kept or {})

    def backends(self) -> dict[str, str]:
        """Return the iptables backend that has the rules of each family; none in nftables mode."""
        try:
            return {family: str(backend) for family, backend, *_marker in (self.markers or {})["rules"]}
        except (KeyError, TypeError, ValueError):
            # The check of the markers reports the damage.
            return {}

    def families(self) -> set[str]:
        """Return the address families in which the configuration has rules or sets."""
        return {family for family in NFT_FAMILIES if any(self._markers_of(family).values())}

    def without_families(self, removed: Iterable[str]) -> Configuration:
        """Return what is left of the configuration when the rules of these families are removed."""
        remaining = self.families().difference(removed)
        if self.params is None or not remaining:
            return Configuration(self.module, None)
        family = remaining.pop()
        return self._replace(params={**self.params, "families": [family]}, markers=self._markers_of(family))

    def _markers_of(self, family: str) -> dict[str, Any]:
        markers = self.markers or {}
        try:
            selected: dict[str, Any] = {
                kind: [marker for marker in markers[kind] if marker[0] in (family, NFT_FAMILIES[family])]
                for kind in markers.keys() - {"sets", "announced"}}
            if announced := [address for address in markers.get("announced", ()) if family_of(address) == family]:
                selected["announced"] = announced
            selected["sets"] = {name: has_members for name, has_members in markers["sets"].items()
                                if name.startswith(set_name(family, ""))}
        except (LookupError, TypeError, AttributeError):
            # The check of the markers reports the damage.
            return {}
        return selected

    def to_json(self) -> dict[str, Any]:
        """Return the content of the configuration's file."""
        if self.params is None:
            return {"module": self.module, "removed": True}
        return {"module": self.module, "params": self.params, "explicit": self.explicit,
                "cluster_sha256": self.cluster_sha256, "markers": dict(self.markers or {}),
                "kept": dict(self.kept or {}), "generation": self.generation, "role_note": self.role_note}

    @classmethod
    def from_json(cls, found: Mapping[str, Any], path: str, module: str) -> Configuration:
        """Read the content of ``path``. Raises ``StateError`` if it is damaged."""
        if found.get("module") != module or module not in MODULE_ORDER:
            raise StateError(f"{path} is damaged: it belongs to module {found.get('module')!r}")
        if found.get("removed") is True:
            return cls(module, None)
        params, sha256, markers = found.get("params"), found.get("cluster_sha256"), found.get("markers")
        if not isinstance(params, dict) or not isinstance(markers, dict) or not isinstance(sha256, (str, type(None))):
            raise StateError(f"{path} is damaged: params, cluster_sha256 or markers are missing")
        explicit = found.get("explicit")
        if explicit is not None and not (isinstance(explicit, list) and all(isinstance(one, str) for one in explicit)):
            raise StateError(f"{path} is damaged: explicit is {explicit!r}")
        for key, kind in (("kept", dict), ("generation", int), ("role_note", (dict, type(None)))):
            if not isinstance(found.get(key), kind):
                raise StateError(f"{path} is damaged: {key} is {found.get(key)!r}")
        return cls(module, params, sha256, markers, explicit, found["kept"], found["generation"],
                   found.get("role_note"))


def cluster_options(old: Mapping[str, Any], new: Mapping[str, Any]) -> list[str]:
    """Return the options in which only the cluster makes two runs differ.

    Objects with a ``resourceVersion`` come from the cluster, like those in a file. Others are written by hand.
    """
    lists = [name for name in _OBJECT_LISTS if old.get(name) is not None and new.get(name) is not None
             and any(map(is_exported, (old[name], new[name])))]
    return [*_OF_CLUSTER, *lists]


def is_exported(objects: Any) -> bool:
    """Return whether the value of an option has objects of the cluster."""
    return any(value_at(item, "metadata", "resourceVersion") or value_at(item, "items")
               for item in mappings_among(objects if isinstance(objects, list) else [objects]))


def with_present_objects(old: Mapping[str, Any], new: Mapping[str, Any]) -> Params:
    """Return old options with the objects of new ones. A pod that only the old entries name stays as it was."""
    params = {**old, **{name: new[name] for name in cluster_options(old, new)
                        if old.get(name) is not None and new.get(name) is not None}}
    if old.get("named_pods") or new.get("named_pods"):
        params["named_pods"] = {**(old.get("named_pods") or {}), **(new.get("named_pods") or {})}
    return params


def cluster_copy(state_dir: StateDir, sha256: str) -> str:
    """Return the path of a cluster file in the cache."""
    return state_dir.file(CACHE, sha256 + CACHE_SUFFIX)


def refer_to_copy(state_dir: StateDir, configuration: Configuration) -> tuple[Configuration, bytes | None]:
    """Replace the path of the cluster file by that of its copy in the cache.

    Returns also the content of the copy if the cache does not have it yet, for :func:`store`.
    """
    params, sha256 = configuration.params, configuration.cluster_sha256
    if params is None or not params.get("cluster"):
        return configuration, None
    content = None
    if sha256 is None or not os.path.exists(cluster_copy(state_dir, sha256)):
        content = _read_compressed(params["cluster"])
        sha256 = hashlib.sha256(content).hexdigest()
        if os.path.exists(cluster_copy(state_dir, sha256)):
            content = None
    params = {**params, "cluster": cluster_copy(state_dir, sha256)}
    return configuration._replace(params=params, cluster_sha256=sha256), content


def _read_compressed(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError as error:
        raise StateError(f"cluster: {path} cannot be copied to the cache: {error.strerror}") from None
    return data if data.startswith(_GZIP_MAGIC) else gzip.compress(data, mtime=0)


def read(state_dir: StateDir, folder: str, module: str) -> Configuration | None:
    """Read a configuration from ``applied`` or ``pending``. Raises ``StateError`` if the file is damaged."""
    found = state_dir.read_json(folder, module + ".json")
    return None if found is None else Configuration.from_json(found, state_dir.file(folder, module + ".json"), module)


def read_all(state_dir: StateDir) -> list[Configuration]:
    """Read all last-applied configurations, in ``MODULE_ORDER``. Raises ``StateError`` if any file is damaged."""
    check_names(state_dir)
    return read_each(partial(read, state_dir, APPLIED))


def check_names(state_dir: StateDir) -> None:
    """Raise ``StateError`` if a file among the last-applied configurations belongs to no module."""
    unknown = [name for name in state_dir.names(APPLIED) if name not in {module + ".json" for module in MODULE_ORDER}]
    if unknown:
        raise StateError(f"{state_dir.file(APPLIED, unknown[0])} does not belong to any module. Remove it.")


def read_each(read_module: Callable[[str], Configuration | None],
              on_damage: OnDamage | None = None) -> list[Configuration]:
    """Return the configurations with rules that ``read_module`` returns, in ``MODULE_ORDER``.

    ``on_damage`` gets each module that cannot be read, and the others are still returned. Without it, the
    ``StateError`` is raised. The rules of such a module are unknown, so the caller must leave them as they are.
    """
    configurations = []
    for module in MODULE_ORDER:
        try:
            configuration = read_module(module)
        except StateError as error:
            if on_damage is None:
                raise
            on_damage(module, error)
            continue
        if configuration is not None and configuration.params is not None:
            configurations.append(configuration)
    return configurations


def has_configuration(state_dir: StateDir, module: str) -> bool:
    """Return whether a module has a last-applied configuration, or gets one when a run is confirmed."""
    return any(state_dir.exists(folder, f"{module}.json") for folder in (APPLIED, PENDING))


def is_stored(state_dir: StateDir, configuration: Configuration, guarded: bool) -> bool:
    """Return True if this is already the module's last-applied configuration. The markers may differ."""
    module = configuration.module
    try:
        stored = ((read(state_dir, PENDING, module) if guarded else None) or read(state_dir, APPLIED, module)
                  or Configuration(module, None))
    except StateError as error:
        # A damaged file can still be deleted.
        if configuration.params is None and not isinstance(error, NewerFormatError):
            return False
        raise
    return ((stored.params, stored.source) == (configuration.params, configuration.source)
            and stored.explicit in (None, configuration.explicit) and configuration.kept in (None, stored.kept))


def store(state_dir: StateDir, configuration: Configuration, guarded: bool = False,
          cluster_file: bytes | None = None) -> None:
    """Store a configuration. Under a guard it is pending until the run is confirmed."""
    name = configuration.module + ".json"
    store_cluster_file(state_dir, configuration, cluster_file)
    if guarded:
        state_dir.write_json(configuration.to_json(), PENDING, name)
    elif configuration.params is None:
        state_dir.remove(APPLIED, name)
    else:
        state_dir.write_json(configuration.to_json(), APPLIED, name)


def store_cluster_file(state_dir: StateDir, configuration: Configuration, cluster_file: bytes | None) -> None:
    """Write the content that :func:`refer_to_copy` has returned."""
    if cluster_file is not None and configuration.cluster_sha256 is not None:
        state_dir.write(cluster_file, CACHE, configuration.cluster_sha256 + CACHE_SUFFIX)
