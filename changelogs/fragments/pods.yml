---
minor_changes:
  - >-
    Modules (floating_ip) - A mapping that names a pod of a Deployment, DaemonSet or Job gets a warning.
  - >-
    Follow - It logs which floating IP has lost or regained its pod, and no longer calls that rule missing.
bugfixes:
  - >-
    Modules (floating_ip) - After an export with a selector, with only some namespaces or of an earlier time, a running pod lost
    its floating IP, and the run succeeded. The node now keeps the rule, and the error says what to export.
  - >-
    Follow - Without the right to read Pods, a floating IP kept its old address without a warning. Runs, reviews,
    audits and the log now name ``nodenet_follow_floating_ips``.
  - >-
    Change windows (preview) - With the Pods of only some namespaces, a Service in another one seemed to have no endpoints.
  - >-
    Change windows (remove) - It failed if ``node_cluster`` was a list or a directory.
