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
  - Change windows - no module writes under a guard whose agent cannot read the stored formats of this version. Confirm
    such a run or roll it back first. Its rollback still works.
  - Change windows - the option ``--wait`` of the agent's command ``roll-back`` is removed. Use ``--deadline``.
  - Follow - if you upgrade from a version before 0.9.0, run ``metal.nodenet.follow`` while the API is reachable, and
    before the next write.
  - Diagnosis (explain) - the variable ``service`` is removed, because inventories have their own use for that name. Use
    ``destination``. A run in which ``service`` names another destination stops.
  - Molecule - a ``settings.yml`` beside ``molecule.yml`` stops the scenario and ``molecule_init``. Move it to
    ``config/settings.yml``. The base of a pull request can still have it in the old place.
  - Modules - the option ``details`` of ``plan_report`` is removed. The page and ``plan.json`` name the chains and sets.
bugfixes:
  - Roles (review) - a plan that is passed without its snapshot, as in AWX, stays valid if only the conditions of Nodes
    have changed, or if another controller compresses the same objects differently.
