---
minor_changes:
  - Roles (review) - the summary has one edit for each egress entry and each changed key of a mapping, and says whether
    they are in effect. To remove an egress entry, ``announce``, ``outgoing`` or a port is a loss.
  - Diagnosis - traces evaluate ``snat to ip saddr``.
bugfixes:
  - Roles (review) - a floating IP whose address keepalived has moved along with its pod is no longer refused because
    sshd listens on all addresses.
