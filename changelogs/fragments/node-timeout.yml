---
minor_changes:
  - playbooks - the progress names the nodes that a task waits for.
bugfixes:
  - >-
    playbooks - a node that hangs, or whose SSH session freezes, no longer keeps a playbook waiting for ever. It fails
    after ``nodenet_node_timeout`` (240 seconds for one command, more in large clusters), and the other nodes are
    reported. Raise the variable if one of your probes takes longer.
  - >-
    verify, plan, collect, nftables_readiness - after Ctrl-C or SIGTERM, the reports have the results of the finished
    nodes. Only the other nodes are errors.
