---
breaking_changes:
  - Change windows - A node whose packages, sysctls, files, units or agent would change counts as changing,
    also for ``nodenet_fail_on``. A pinned run stops for such a change that its plan did not show. ``plan.json`` has format 11, and
    older plans pin as before.
  - Change windows - With ``node_probe_expectations``, ``--check`` fails if the real run would refuse to write, as with the
    strategy ``free``.
minor_changes:
  - Change windows - The summary and the reports list the changes of each host besides its rules, and the expectations that a
    sysctl repairs.
  - Change windows - Reports and results name no module that only stores its configuration.
  - Change windows - ``plan`` warns if ``apply`` would refuse its variables.
bugfixes:
  - Roles - An export that one node had found to be partial or old was still written on the other nodes.
  - Change windows - Expectations were traced with the new sysctls although tags had left out the prerequisites.
