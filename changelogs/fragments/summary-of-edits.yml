---
minor_changes:
  - Change windows - the summary has one entry for each edit, with its
    old and new value and with its effects below it. Drift has its own entry.
    ``plan.json`` has the entries in ``entries``.
  - Roles - in check mode, they save the summary in ``nodenet_dir`` if that is
    set, as ``review.html``, ``review.md`` and ``review.json``.
  - Modules - ``option_changes`` also knows the options of a last run without
    ``remember``.
bugfixes:
  - Change windows - a filter for masquerading has no effect on an endpoint whose route
    uses an interface that the filter keeps.
breaking_changes:
  - Change windows - the terminal no longer shows the table of chains
    and rules, and the sentences in ``changes`` have new wording. Scripts should
    read ``entries`` or ``groups`` in ``plan.json``. ``plan.md`` still has the table.
