---
minor_changes:
  - verify - the advice for rules that differ, and that of the finding ``other-option``, is worded more clearly. The
    codes are the same.
