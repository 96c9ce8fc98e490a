---
bugfixes:
  - Change windows (preview) - a changed label of pods also gets a warning if a policy tests only whether it exists, or a
    part of its value.
