---
bugfixes:
  - Follow - after the rollback of a handover from kube-proxy, ``nodenet-follow`` goes on with the old options, and a
    rollback that leaves it without options warns.
  - Follow - an upgrade or a restart during an outage of the API no longer fails the health checks.
  - Follow - a restore of etcd is also noticed if the API servers are restarted one after the other.
