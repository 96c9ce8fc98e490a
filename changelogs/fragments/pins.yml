---
bugfixes:
  - Roles - one ``ansible-playbook`` saves one review for all its plays and roles, and prints one pin. A refusal names
    what the run has already written.
  - Roles - ``nodenet_plan`` pins the role unless only the inventory sets it, and a run does not replace its own plan.
  - Roles - variables of the user that begin with ``node_`` keep their types.
  - Change windows - a plan that shows the move of a floating IP no longer permits its loss. A run that leaves one on no
    node says so.
  - Change windows - a plan finds its snapshot after its directory has moved, and may have a byte order mark.
  - Change windows - ``rollback`` no longer reports a refused run of the role after a later one has succeeded.
