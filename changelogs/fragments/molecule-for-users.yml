---
minor_changes:
  - >-
    The new playbook ``molecule_init`` copies a Molecule scenario into your repository. It applies your variables to
    containers with the names and addresses of your nodes, and tests your Services, masquerading, floating IPs and
    blocked ranges with real packets. See ``docs/molecule.md``.
bugfixes:
  - >-
    The Molecule scenarios run in the installed collection, where they matched no host and succeeded. A scenario now
    fails if it lacks a step, a playbook, a host or a check. They no longer need the collection ``containers.podman``.
