---
bugfixes:
  - >-
    Follow - the rollback of a handover keeps the present endpoints, and the follower goes on, also if a Service was
    created, deleted or given other addresses or ports between the end of kube-proxy and the run. Before, the old rules
    returned with their endpoints, and nothing updated them.
