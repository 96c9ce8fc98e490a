---
minor_changes:
  - Modules - The attribute ``async`` of each module says whether it supports that keyword. Of the public modules, only
    ``connection_probe``, ``ipvs_cleanup`` and ``packet_trace`` do.
