---
bugfixes:
  - Molecule - The modules' own tasks get the review and the verdict of the role, also for a comparison that is
    unfinished. Without an export, the review shows the old and the new pod of a floating IP by name.
  - Roles (review) - An egress entry that names pods is a loss if an edit replaces it with one for other pods.
breaking_changes:
  - Molecule - A deleted task counts as the removal of its entries. Without an export, a floating IP that gets a pod
    which the base does not name is a loss. Accept these with ``Accept-Loss``. ``node_refuse`` and ``node_accept`` now
    also decide about the losses of own tasks.
