---
bugfixes:
  - Change windows - ``rollback`` changes nothing after an ``apply`` that has failed before it armed a guard, or after a
    refused real run of the role ``node``. It used to undo the good run before it. It now prints the command for that.
