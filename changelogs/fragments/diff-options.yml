---
minor_changes:
  - >-
    With ``--check --diff``, the modules list the options that change above the diff.
  - >-
    In a plan with ``nodenet_current_endpoints``, the field ``chains`` of a group names the service ports that change,
    as the diff does.
bugfixes:
  - >-
    A plan also names a chain whose rules only change their order if other chains of its table change, too.
  - >-
    The page of a plan no longer shows the first word of the note about ``diff_limit`` as the name of a chain.
  - >-
    If the input has no ServiceCIDR, an audit in nftables mode says that it has not compared the rule for unused
    cluster IPs (note ``service-cidrs-unknown``). Add ``servicecidrs`` to the export.
