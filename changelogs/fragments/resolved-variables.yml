---
breaking_changes:
  - >-
    General - each playbook checks the type, choices and limits of its variables before it reads a cluster or a node.
    These inputs now fail. In ``plan`` and ``molecule_init``, an unknown effect in ``nodenet_refuse``, such as
    ``loss``. In ``plan`` and ``apply``, one in any ``*_refuse`` of any host, also if its module is switched off. An
    empty text for ``nodenet_dir``, ``nodenet_cluster_file``, ``nodenet_reports`` or ``follow_state_dir``. Null or a
    list as an item of ``nodenet_reports``. ``false`` for ``nodenet_serial`` or ``nodenet_proposed_base``. Several
    paths in ``nodenet_saves``. ``true`` or ``false`` for a number, and ``0`` for a path or for a list of names. A
    word other than true or false in ``nodenet_slice`` or ``nodenet_follow_floating_ips``. Any wrong value that a run
    did not use, such as ``nodenet_pod_deadline: 0`` without pods, or ``nodenet_commit_confirm_timeout: 1`` without a
    guard. Correct the value, or remove the variable.
  - >-
    General - a new plan pins ``node_persistence``, which modules store their configuration, and the directory in
    which they do. ``apply`` refuses other values. Give ``plan`` the same ``node_persistence``, ``*_remember`` and
    ``node_state_dir`` as ``apply``.
minor_changes:
  - >-
    General - a null for a gate or a protection, such as ``nodenet_refuse``, ``nodenet_strict`` or
    ``nodenet_fail_on``, gets a warning. So does an empty text that counts as not set, such as ``-e nodenet_plan=``.
    Write ``[]`` or ``false`` to switch one off.
bugfixes:
  - >-
    General - ``plan`` no longer passes a loss if ``nodenet_refuse`` has a misspelled effect.
  - >-
    General - null counts as not set for ``nodenet_dir``, ``nodenet_archive`` and the options of ``explain`` and
    ``verify``.
