---
minor_changes:
  - >-
    Input - a list that is typed as a text, and begins with a quoted item, is read as YAML. If it is not valid, the run
    stops and names the variable.
  - >-
    Input - quotes or brackets around a single path are always removed, also if a file has them in its name.
    For such a file, write ``./[name]``.
  - Molecule - the settings of a scenario can be saved as UTF-16, as Windows PowerShell does.
