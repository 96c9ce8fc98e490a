---
minor_changes:
  - >-
    Follow - on a followed node, the modules, the roles and ``apply`` use the objects of ``nodenet-follow``, and change
    only options. Their results have ``followed``. A plan for such a node stays valid while pods move. Rollback
    snapshots have the format 6, and last-applied configurations the format 7.
  - >-
    Follow - after a reboot, and while ``nodenet-follow`` is stopped, the node restores its rules from the objects that
    ``nodenet-follow`` has saved last.
bugfixes:
  - >-
    Follow - a ``nodenet-follow`` with outdated objects no longer overwrites the newer rules of a run or of kube-proxy.
  - >-
    Follow - ``apply`` and a rollback no longer take a followed node back to older endpoints. ``nodenet-follow`` keeps
    writing while a guard is armed, also from the first write of a handover.
  - >-
    Follow - a restarted ``nodenet-follow`` answers health checks at once, also under a guard. In nftables mode, it
    listens only on the addresses of node ports.
