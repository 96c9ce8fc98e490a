---
breaking_changes:
  - General - the internal modules ``change_step``, ``collect_archive``, ``explain_step``, ``follow_configuration``,
    ``persist_rules``, ``prepare_node`` and ``run_code``, and the filter ``api_access``, are private. Their names begin
    with an underscore, and they can change in any release. In your own tasks, use the roles ``persistence``,
    ``prerequisites`` and ``follow``, or the playbooks ``collect`` and ``explain``.
  - General - the filters ``read_plan``, ``differing_hosts``, ``cluster_source`` and ``route_localnet`` are removed. To
    pin a run to a plan, set ``nodenet_plan``. To get the hosts that differ, use the result ``differing_hosts`` of
    ``plan_report``.
  - Roles (review) - a run that is pinned with ``nodenet_plan`` to a plan of another version of the collection stops
    before it writes. Write the plans that you have reviewed before you upgrade, or review again afterwards.
  - Input - the checksum of a cluster snapshot changes once, because the file has another gzip header. So the first run
    after the upgrade reports a new stored configuration. The rules stay the same.
bugfixes:
  - Roles (review) - a plan that is passed without its snapshot, as in AWX, stays valid if only the conditions of Nodes
    have changed, or if another controller compresses the same objects differently.
