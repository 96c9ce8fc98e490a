---
security_fixes:
  - Molecule - the log and the reports have no diffs, loop items or output of your other tasks. With a vault password,
    they also lack error messages. ``NODENET_FULL_OUTPUT=true`` prints everything.
  - Input - an export has no values of the headers and query parameters that routes match. ``export`` replaces no file
    that is not an export.
breaking_changes:
  - Molecule - earlier logs of the CI job can have decrypted values. Delete these logs, and change the secrets.
  - Input - if a route matches a secret, export again, and change the secret if it was committed.
