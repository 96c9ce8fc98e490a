---
minor_changes:
  - >-
    Input - The playbook ``metal.nodenet.export`` writes a sorted export with all kinds, and only the fields that the
    collection reads. Unlike that of kubectl, it has no environments of Pods, so you can commit it.
