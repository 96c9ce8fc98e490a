---
breaking_changes:
  - >-
    Modules - a task fails if it would remove a floating IP, pool, blocked range or egress entry that a role has
    written. Move the task's entries to the role's variables, or set ``exclusive: false``. For the old behaviour, set
    ``refuse: []``.
  - >-
    Modules - ``refuse: [losses]`` refuses the same losses as a role, and each list that is not empty also refuses to
    lock Ansible out. For the old behaviour, name single effects, or set ``refuse: []``.
