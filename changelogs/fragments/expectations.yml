---
minor_changes:
  - Change windows - ``node_expect`` lists connections that must work, or must not. The role, ``plan`` and ``apply``
    refuse a run that breaks one, and Molecule sends them as real packets. ``plan.json`` has format 8.
  - Change windows - the review of a role also writes a JUnit file.
  - Roles - runs warn if pods are in no pool, a floating IP leads to a pod of another node,
    ``nodeport_addresses`` match no address, or pods need ``detect_local`` for a load balancer. Molecule fails for the
    first three.
  - Molecule - the settings ``playbook``, ``tags`` and ``skip_tags`` let converge run your own playbook.
  - Molecule - ``molecule_init`` takes the inventory from ``ansible.cfg``.
    ``nodenet_inventories`` writes one scenario for each.
bugfixes:
  - Molecule - finds the repository's filter plugins, tests hosts of another subnet, and keeps the check of a load
    balancer whose clients are in a blocked range.
  - Molecule - the CI jobs pass on the variables that select the image, and run in a merge queue.
    GitHub no longer cancels a waiting
    job ``plan``. To get this, move the old CI files away, and run ``molecule_init`` again.
