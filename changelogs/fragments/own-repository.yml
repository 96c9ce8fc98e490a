---
breaking_changes:
  - >-
    Molecule - A playbook that flushes kube-proxy's rules fails the scenario, also before the role. Let the firewall
    replace only its own rules. If your nodes have no kube-proxy, set ``node_kube_nat: true``.
  - >-
    Molecule - The review of a change refuses a loss of a module's own task whose options have changed. Accept it with
    ``Accept-Loss`` in a commit message.
minor_changes:
  - >-
    Molecule - ``molecule_init`` lets the scenario run the playbook that uses the collection, and stops at an export
    with the environment of Pods. In a scenario that you have, set ``playbook`` in ``config/settings.yml``.
  - >-
    Molecule - The scenario tests the modules' own tasks by their options. Without an export, it also makes up the pods
    of expectations.
  - >-
    Molecule - The review names changed playbooks and roles that have not run, and addresses that only the containers
    have.
  - >-
    Molecule - The scenario is faster, and shows the progress of the image's build. New CI files keep that image between
    runs, and publish the log.
bugfixes:
  - >-
    Molecule - A flush after the role is also noticed on a node with egress entries.
