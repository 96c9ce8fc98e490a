---
minor_changes:
  - prerequisites role - it is one task, with one call to a node that needs no package. It warns if another file
    overrides one of its sysctls at boot.
  - persistence role - it is one task, with one call to a node on which nothing changes.
  - roles - they have the tag ``nodenet``, and the tag of their name.
  - The collection no longer depends on ``ansible.posix``.
bugfixes:
  - prerequisites role - on release 10 of the Red Hat family, it installs ``kernel-modules-extra`` also in nftables mode.
  - prerequisites role - it no longer sets ``route_localnet`` on a node whose service rules cannot be read. It warns.
