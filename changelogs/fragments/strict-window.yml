---
major_changes:
  - With ``nodenet_strict`` set to true, ``apply`` demands a reviewed plan, a probe and a guard. It refuses hosts that are
    no Nodes, and dropped or rejected connections that the plan did not show. The example inventory sets it.
minor_changes:
  - The playbooks ``plan`` and ``apply`` run all modules of a node in one task, so their output is much shorter. The guard
    of a node is armed right before its rules are written.
  - The file ``plan.json`` has format 3, with the dropped and rejected connections that the plan shows. Older plans are
    still accepted, and count as plans that have shown none.
bugfixes:
  - The playbook ``apply`` refuses a switch such as ``nodenet_commit_confirm`` that is neither true nor false, and a probe
    whose ``retries`` or ``delay`` is no number. Before, such a switch counted as false.
