---
major_changes:
  - >-
    verify also finds rules of other programs, routes, sysctls and flows that break services. Such a node has the new
    verdict ``broken``, which fails the playbook. To fail only as before, set ``nodenet_fail_on: [differs, failed]``.
    ``nodenet_ignore`` leaves out findings by code and subject.
minor_changes:
  - >-
    packet_trace evaluates all nftables tables, routes, sysctls, existing flows and the reply. The command ``trace`` has
    the options ``--address``, ``--out-interface`` and ``--source-port``, and prints its notes after the result.
bugfixes:
  - >-
    packet_trace gives percentages only for random choices, no longer calls a packet delivered that is only sent on to a
    gateway, and handles interface names of 15 characters and ipsets with ``nomatch``, ``netmask`` or ``list:set``.
  - Files in UTF-16 in a cluster directory are read. They were skipped, so a run removed the rules of their Services.
  - Saved listings of nft can have handles, and spaces instead of tabs.
