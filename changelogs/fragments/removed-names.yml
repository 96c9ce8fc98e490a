---
breaking_changes:
  - General - the internal modules ``change_step``, ``collect_archive``, ``explain_step``, ``follow_configuration``,
    ``persist_rules``, ``prepare_node`` and ``run_code``, and the filter ``api_access``, are private. Their names begin
    with an underscore, and they can change in any release. In your own tasks, use the roles ``persistence``,
    ``prerequisites`` and ``follow``, or the playbooks ``collect`` and ``explain``.
  - General - the filters ``read_plan``, ``differing_hosts``, ``cluster_source`` and ``route_localnet`` are removed. To
    pin a run to a plan, set ``nodenet_plan``. To get the hosts that differ, use the result ``differing_hosts`` of
    ``plan_report``.
