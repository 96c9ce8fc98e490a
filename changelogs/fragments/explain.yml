---
bugfixes:
  - >-
    Diagnosis (explain) - If ``ansible_host`` or another setting of the connection was computed from
    ``inventory_hostname``, it read the first host in place of each other node.
