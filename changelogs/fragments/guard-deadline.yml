bugfixes:
  - Change windows - each ``systemctl daemon-reload`` on a node restarted the timer of its guard, and so delayed the
    rollback. The deadline now stays.
