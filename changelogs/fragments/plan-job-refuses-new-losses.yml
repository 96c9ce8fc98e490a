---
bugfixes:
  - Change windows - the generated CI job ``plan`` refuses only the losses that a push adds, so a merged ``Accept-Loss``
    no longer fails the following pushes. The jobs also read that line if a squash has indented it. To get the new jobs,
    move your CI file away, and run ``molecule_init`` again.
