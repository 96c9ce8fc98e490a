---
minor_changes:
  - >-
    Molecule - ``review.md`` begins with the result of the whole run, its first cause and a way out. It is also written
    for bad input. If a connection arrives at the wrong pod, verify names the floating IP, Service or rule that took it.
  - Molecule - The scenario uses the vault password files that ``ansible.cfg`` names.
bugfixes:
  - >-
    Molecule - A new export in which the pod of a floating IP has restarted or moved no longer fails the review. The
    containers have the pods of the base while its rules are written, and those of the change afterwards.
  - >-
    Molecule - A playbook that fails is reported with its task and message. It gets advice only if the cause is known,
    and ``Accept-Loss`` is no longer offered where it cannot help.
