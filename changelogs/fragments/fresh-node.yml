---
bugfixes:
  - >-
    Modules - check mode, the review of the roles and ``plan`` work on a node that does not have iptables, ipset or nft
    yet. They show the rules, and warn that a real run needs the package. So the first run with ``node_refuse`` needs no
    separate run for the prerequisites. Rules that cannot be read without the command are an error that names them.
  - >-
    Roles (prerequisites) - if apt cannot install a package, the role updates the package lists and tries once more.
    Check mode leaves the lists as they are, and warns.
