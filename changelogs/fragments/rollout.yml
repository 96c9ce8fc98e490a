---
major_changes:
  - >-
    Roles - With ``node_probe_expectations``, ``site.yml`` needs only one ordinary play. The role judges all nodes
    once, and writes those that change: first a canary, if possible one with pods, and then batches that fit the
    forks.
minor_changes:
  - >-
    Change windows - A guarded run of the role ends with the table of ``apply``. Both add the command that undoes the
    run, and save ``result.md`` and ``result.json`` in ``nodenet_dir``.
  - >-
    Change windows - A review or a guarded run warns if it repeats a change that was rolled back, and says when and
    why.
  - >-
    Roles - A changing node needs five executions instead of eleven, and a pin adds none.
  - >-
    Roles - Notes of the steps ``prerequisites`` and ``persistence`` are printed once for all hosts, after the recap.
  - >-
    Roles (review) - The review warns if ``serial`` separates the old and the new node of a floating IP.
breaking_changes:
  - >-
    Roles - With ``node_probe_expectations``, one play is no longer one batch. To write all its nodes at once, set
    ``nodenet_serial: 100%``. The role now reads that variable, and its review pins it. A ``site.yml`` with a review
    play and ``serial`` keeps working, and you can remove both.
  - >-
    Change windows - The default batches of ``apply`` have no more nodes than Ansible has forks. For larger ones,
    raise ``--forks`` or set ``nodenet_serial``. The old and the new node of a floating IP share a batch, whatever its
    size.
  - >-
    Roles - A real run fails on a node with the armed guard of another run, even if it has nothing to change. If your
    play arms that guard itself, name it in ``node_guard``.
bugfixes:
  - >-
    Roles - The canary could be a node without changes, so that the first real write broke a whole batch.
  - >-
    Roles - If all changing hosts of a batch became unreachable, the next batch was still written.
  - >-
    Roles - A run after a cancelled job succeeded without changes, and the guard of that job then removed the rules.
  - >-
    Change windows - With more nodes in a batch than forks, guards could expire during a harmless write.
  - >-
    Change windows - A floating IP that moved to a node in a later batch was down between the two batches.
