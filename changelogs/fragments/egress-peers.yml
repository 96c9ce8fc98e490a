---
bugfixes:
  - Diagnosis (explain) - to tell whether masquerading is missing, up to three other nodes are tried. A node without
    pods, or one that could not be read, ended the comparison.
