---
minor_changes:
  - Modules - ``ansible-doc`` shows less than 600 lines for each module that writes rules, and begins with what a task
    needs and replaces. The manual has the long explanations, and the fields of the results.
  - Modules - The options that only the collection sets are now the one option ``internal``. Tasks can still use their
    old names.
bugfixes:
  - Modules - A diff and the counts in ``plan`` no longer have the rules whose only change is Felix's id in their
    comment. The written rules are the same.
