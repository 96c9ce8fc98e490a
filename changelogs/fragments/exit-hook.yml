---
bugfixes:
  - Roles - A review that fails or is interrupted while it prints its last summary ends with exit code 2, not 0.
