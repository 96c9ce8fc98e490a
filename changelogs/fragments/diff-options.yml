minor_changes:
  - With ``--check --diff``, the modules list the options that change above the diff.
  - In a plan with ``nodenet_current_endpoints``, the field ``chains`` of a group names the service ports that change, as
    the diff does.
bugfixes:
  - A plan also names a chain whose rules only change their order if other chains of its table change, too.
  - The page of a plan no longer shows the first word of the note about ``diff_limit`` as the name of a chain.
  - An audit in nftables mode no longer says ``ok`` about the rule for unused cluster IPs if the input has no ServiceCIDR.
    It compares all other rules, and says ``not compared`` with the finding ``service-cidrs-unknown``. By default, that
    verdict does not fail the audit. Add ``servicecidrs`` to the export.
