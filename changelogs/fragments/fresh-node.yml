---
bugfixes:
  - >-
    Modules - check mode, the review of the roles and ``plan`` work on a node that does not have iptables, ipset or nft
    yet. They show the rules, and warn that a real run needs the package. So the first run with ``node_refuse`` needs no
    separate run for the prerequisites. Rules that cannot be read without the command are an error that names them.
  - >-
    Roles (prerequisites) - if apt cannot install a package, the role updates the package lists and tries once more.
    Check mode leaves the lists as they are, and warns.
  - >-
    Change windows - with ansible-core 2.22, a value of a vault that is part of a host name, such as the domain, no
    longer lists the node twice in the last table. Secrets stay masked in the output.
  - >-
    Molecule - the scenario finds the collection if ``collections_path`` in ``ansible.cfg`` names its place.
    ``molecule_init`` copies that setting into ``molecule.yml``. Add it yourself to a scenario that you already have.
minor_changes:
  - >-
    General - from ansible-core 2.23 on, which deprecates it, no action returns ``skipped``. Such a task is then printed
    as ``ok``. The result of a module that a variable has switched off has ``skip_reason`` in all versions.
