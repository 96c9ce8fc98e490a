---
minor_changes:
  - >-
    Roles (review) - The review of a role, ``plan`` and ``apply`` warn if two hosts can be the same machine, or if the
    ``ansible_host`` of a host belongs to another Node. Hosts with different ports or jump hosts get no warning.
  - Molecule - The scenario warns about such hosts of the inventory in its output and in ``review.md``.
