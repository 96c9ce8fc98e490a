---
minor_changes:
  - >-
    Roles - in check mode, ``review.json`` is a plan. ``-e nodenet_plan=`` pins a real run of the role, or ``apply``, to
    it. ``nodenet_plan`` in the inventory still pins only ``apply``.
  - >-
    Change windows - the option that a refusal prints accepts only the lost connections of that refusal. ``plan.json``
    has these names in ``verdict.accept``, and has the format 7. Bare names and patterns keep their meaning.
  - >-
    Roles - a warning names the protections of ``apply`` that are set, and that a role lacks. ``nodenet_fail_on`` with
    ``changes`` gets one in the roles, ``apply`` and ``remove``.
breaking_changes:
  - >-
    Change windows - the ``*_refuse`` variables act alike in the roles, ``plan``, ``apply`` and ``remove``. ``plan`` now
    fails on each effect that ``apply`` would refuse, the roles obey all effects in ``nodenet_refuse``, and ``remove``
    obeys ``nodenet_refuse``. To remove all rules although losses are refused, add ``-e 'nodenet_accept=*'``.
  - >-
    Roles - ``nodenet_plan`` as an extra variable or a variable of the play was ignored, and now pins the role.
bugfixes:
  - >-
    Roles - the variables and the export of a host are evaluated once, so the role and ``apply`` write the options that
    were judged. A lookup ran up to twelve times for each host.
  - >-
    Roles - after a refusal, no host writes, also with the strategy ``free`` or in a later play.
  - >-
    Roles - a review that fails removes the files of the last one.
  - >-
    Roles - a task no longer reports an old result of the role's first task, as it did with ``--step``. With ``-vvv``,
    it shows the arguments of its module again.
