# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each reader takes the objects from the API group that Calico reads. ``tests/live`` has the real API server."""

from __future__ import annotations

import json
import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.store import Store
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import ClusterFile, read_input
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.watch import Watcher, WatchOptions
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.transport import connected
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.api import read_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from support.drivers.recording import recording
from support.fakes.cluster_api import PATHS, TOKEN, ClusterApi, api_server
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, service
from support.samples.calico_groups import NEW, OLD, PLURALS, calico_object, information, pool, pools_in

KINDS = ["Node", "IPPool", "BGPConfiguration", "FelixConfiguration", "ClusterInformation"]
OLD_POOLS, NEW_POOLS = [(OLD, "first")], [(NEW, "added"), (NEW, "first")]
INFORMATION = {group: f"/apis/{group}/clusterinformations" for group in (OLD, NEW)}


class Cluster:
    """A server with one store for each group. The new one has a pool more."""

    def __init__(self, api):
        self.connection = {"host": api.host, "api_key": TOKEN}
        self.api, self.old, self.new = api, ClusterApi(), ClusterApi()
        self.new.version = 1000
        api.paths = {**PATHS, **{
            "/namespaces/default/".join(path.rsplit("/", 1)): kind for path, kind in PATHS.items()}}
        api.put(kubernetes_node("node1"), service(), endpoint_slice("10.244.1.5"))
        for group, store in ((OLD, self.old), (NEW, self.new)):
            store.paths = {f"/apis/{group}/{plural}": (group, kind) for kind, plural in PLURALS.items()}
            store.put(pool(group, "first"))
            api.stores[f"/apis/{group}/"] = store
        self.new.put(pool(NEW, "added"))

    def set_ready(self, old, new):
        """Write the ClusterInformation of each group, unless its value is None."""
        for group, store, is_ready in ((OLD, self.old, old), (NEW, self.new, new)):
            store.put(*([] if is_ready is None else [information(group, is_ready)]))

    def refuse(self, store, status):
        store.errors = dict.fromkeys(store.paths, status)

    def forbid_information(self):
        """Act as for the ClusterRole that earlier releases gave to ``follow``."""
        self.old.errors[INFORMATION[OLD]] = self.new.errors[INFORMATION[NEW]] = 403

    def read(self):
        warnings, listings = [], {}
        items = read_api(KINDS, 500, 5, warnings, listings, **self.connection)[1]
        # A kind that is listed counts as read, also without objects.
        return pools_in(items) if "IPPool" in listings else None, " ".join(warnings)


@pytest.fixture
def cluster():
    with api_server({}) as api:
        yield Cluster(api)


@pytest.mark.parametrize(("old", "new", "pools", "is_doubtful"), [
    pytest.param(True, None, OLD_POOLS, False, id="new definitions are installed"),
    pytest.param(True, False, OLD_POOLS, False, id="the new group is locked"),
    pytest.param(False, False, OLD_POOLS, False, id="objects are copied"),
    pytest.param(False, True, NEW_POOLS, False, id="migrated"),
    pytest.param(None, True, NEW_POOLS, False, id="Calico has never used the old group"),
    pytest.param(True, True, NEW_POOLS, True, id="moved by hand"),
    pytest.param(None, None, NEW_POOLS, True, id="no ClusterInformation")])
def test_the_locks_of_a_migration_choose_the_group(cluster, old, new, pools, is_doubtful):
    cluster.set_ready(old, new)
    read, warning = cluster.read()
    assert read == pools
    assert "does not tell which ones it reads" in warning if is_doubtful else not warning


@pytest.mark.parametrize("status", [200, 403, 404, 500, 503])
@pytest.mark.parametrize("is_ready", [True, None])
def test_calicos_api_server_is_only_a_view_and_may_be_down(cluster, status, is_ready):
    cluster.set_ready(is_ready, None)
    cluster.new.objects = cluster.old.objects
    if status != 200:
        cluster.refuse(cluster.new, status)
    assert cluster.read() == (OLD_POOLS, "")


def test_a_left_over_api_service_is_a_warning_and_the_pools_are_unknown(cluster):
    cluster.refuse(cluster.old, 404)
    cluster.refuse(cluster.new, 503)
    pools, warning = cluster.read()
    assert pools is None
    assert warning.count("delete the left-over APIService v3.projectcalico.org") == 1
    api = {**cluster.connection, "page_size": 500, "timeout": 5}
    assert "left-over APIService" in " ".join(read_objects(parse_names("10.244.1.5", "default/web"), api)[1])


def test_a_group_that_cannot_be_read_is_never_empty(cluster):
    cluster.new.delete("IPPool", "", "first")
    cluster.new.delete("IPPool", "", "added")
    cluster.refuse(cluster.old, 403)
    for is_ready in (None, False):
        cluster.set_ready(None, is_ready)
        pools, warning = cluster.read()
        assert pools is None
        assert "Allow the verb list for the resource ippools" in warning


def test_the_old_objects_do_not_silently_replace_new_ones_that_cannot_be_read(cluster):
    cluster.set_ready(False, True)
    cluster.new.errors[f"/apis/{NEW}/ippools"] = 403
    with pytest.raises(ClusterFileError, match="v3/ippools: 403"):
        cluster.read()
    cluster.refuse(cluster.new, 503)
    with pytest.raises(ClusterFileError, match="503"):
        cluster.read()
    cluster.refuse(cluster.new, 403)
    pools, warning = cluster.read()
    assert pools == OLD_POOLS
    assert "can be outdated. Allow the verbs list and watch in the API group projectcalico.org" in warning


def test_explain_reads_all_kinds_from_the_new_group(cluster):
    cluster.set_ready(False, True)
    kinds = PLURALS.keys() - {"ClusterInformation"}
    for group, store in ((OLD, cluster.old), (NEW, cluster.new)):
        store.put(*(calico_object(group, kind, "default") for kind in kinds - {"IPPool"}))
    items, notes = read_objects(parse_names("10.244.1.5", "default/web"),
                                {**cluster.connection, "page_size": 500, "timeout": 5})
    assert {(item["kind"], item["apiVersion"]) for item in items if item["kind"] in kinds} == {
        (kind, NEW) for kind in kinds}
    assert notes == []


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("has_old_role", [False, True])
@pytest.mark.parametrize("period", [0, 3600])
@pytest.mark.slow
def test_a_watch_moves_with_calico_and_never_loses_a_pool(cluster, has_old_role, period):
    cluster.set_ready(True, None)
    copied, cluster.new.objects = cluster.new.objects, {}
    if has_old_role:
        cluster.forbid_information()
    log = []
    pools = Store(50, log.append).add("IPPool", [])
    with connected({**cluster.connection, "timeout": 5}) as new_transport:
        watcher = Watcher(new_transport(), RESOURCES["IPPool"], pools,
                          WatchOptions(group_period=period, warn=log.append))
        watcher.attempt(1)
        assert pools_in(pools.items()) == OLD_POOLS
        cluster.new.objects = copied
        cluster.set_ready(False, True)
        if period:
            # The end of the migration comes before the next look.
            cluster.old.put(pool(OLD, "last"))
            cluster.old.delete("IPPool", "", "first")
        watcher.attempt(1)
        assert pools_in(pools.items()) == NEW_POOLS
        assert len(log) == has_old_role
        cluster.refuse(cluster.new, 503)
        watcher.version = ""
        watcher.attempt(1)
        assert pools_in(pools.items()) == NEW_POOLS


@pytest.mark.slow
def test_the_recorder_moves_with_calico(cluster, tmp_path):
    cluster.set_ready(True, None)
    with recording(tmp_path, ["IPPool"], **cluster.connection) as log:
        cluster.set_ready(False, True)

        def has_recorded(name):
            return log.wait_for(time.monotonic()) == "" and name in {change.key[2] for change in log.changes}

        wait_until(lambda: has_recorded("added"), "the new group is listed")
        cluster.new.put(pool(NEW, "last"))
        assert has_recorded("last")
        assert all(change.value for change in log.changes)


def _version(item, version):
    return {**item, "metadata": {**item["metadata"], "resourceVersion": version}}


BOTH = [pool(OLD, "first"), pool(NEW, "first"), pool(NEW, "added")]


@pytest.mark.parametrize(("items", "pools", "warning"), [
    ([*BOTH, information(OLD, False), information(NEW, True)], NEW_POOLS, ""),
    ([*BOTH, information(OLD, False), information(NEW, False)], OLD_POOLS, ""),
    ([*BOTH, information(OLD, True)], OLD_POOLS, ""),
    (BOTH, NEW_POOLS, "does not tell"),
    ([_version(pool(group, "first"), "7") for group in (OLD, NEW)], OLD_POOLS, ""),
    ([pool(OLD, "first"), information(OLD, False)], OLD_POOLS, "can be outdated: IPPool. Export them"),
    ([pool(OLD, "first"), pool(NEW, "added"), information(OLD, True)], [*OLD_POOLS, (NEW, "added")], "")])
@pytest.mark.parametrize("files", [1, 2])
def test_files_with_both_groups(tmp_path, items, pools, warning, files):
    paths, warnings = [tmp_path / f"{number}.json" for number in range(files)], []
    for number, path in enumerate(paths):
        path.write_text(json.dumps({"kind": "List", "items": items[number::files]}))
    assert pools_in(load_cluster(list(map(str, paths)), warnings.append)) == pools
    assert [warning in text for text in warnings] == ([True] if warning else [])
    if files == 1:
        # As with remote_src.
        assert pools_in(read_input(ClusterFile(str(paths[0])), [])) == pools
