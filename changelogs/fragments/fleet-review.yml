---
minor_changes:
  - Roles - A review reads each node once, however long the others take.
  - Roles - ``review.md`` fits into a comment on GitHub. It and the page have the command with the pin.
  - Change windows - A warning that differs only in each host's own value stands once in the summary.
  - Change windows - Beside a pin, the accepted names are printed without codes.
  - Change windows - If an unreachable node stops a pinned run, the message has the ``--limit`` for the others.
bugfixes:
  - Roles - A later play no longer drops the broken expectation or the gate of an earlier one, or doubles the numbers for AWX.
  - Roles - A check that is cut short names the hosts that it has not reached, and is never "no loss".
  - Roles - ``--check`` makes the review again if a later play has it in ``nodenet_plan``.
