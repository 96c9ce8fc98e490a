---
minor_changes:
  - verify - findings of a node with the same deciding rule, sysctl, route or link are shown as one.
  - verify, explain - add the warnings ``client-address-lost``, ``not-announced`` and ``conntrack-timeout``.
  - verify, explain - find more UDP flows to a host port that lead to a deleted pod, and print the command that
    deletes them.
  - verify - the page and the Markdown report explain their codes. The manual has a heading for each code.
bugfixes:
  - verify - warnings with the same text keep all of their hosts.
  - verify - findings about delivery have the specific fix that ``explain`` prints.
  - verify - a node is not ``broken`` because it has no route to the pods of a Node that is not ready.
  - verify - the summary says ``1 differs``, and the page shows quoted rules as code.
  - service_loop_block - an advertised IPPool that only load balancers use causes no warning.
  - cluster_snapshot - an IPPool that only load balancers use may be inside a network of nodes.
