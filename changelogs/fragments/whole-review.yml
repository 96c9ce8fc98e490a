---
breaking_changes:
  - Reviews - A node whose packages, sysctls, files, units or agent would change counts as changing, also for
    ``nodenet_fail_on``. A pinned run stops for such a change that its plan did not show. ``plan.json`` has format 11, and
    older plans pin as before.
  - Reviews - With ``node_probe_expectations``, ``--check`` fails if the real run would refuse to write, as with the
    strategy ``free``.
minor_changes:
  - Reviews - The summary and the reports list the changes of each host besides its rules, and the expectations that a
    sysctl repairs.
  - Reviews - Reports and results name no module that only stores its configuration.
  - Change windows - ``plan`` warns if ``apply`` would refuse its variables.
bugfixes:
  - Roles - An export that one node had found to be partial or old was still written on the other nodes.
  - Reviews - Expectations were traced with the new sysctls although tags had left out the prerequisites.
