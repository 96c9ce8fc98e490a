---
minor_changes:
  - Follow - ``apply`` beside a running kube-proxy stores options that lead to its rules, also while pods move, and the
    follower begins when kube-proxy ends. Stop kube-proxy last.
bugfixes:
  - Follow - an export no longer replaces the objects of a follower that is stopped or outdated. Objects that ``apply``
    has read from the API still do.
  - Follow - the follower lists again after a restore of etcd, repairs the rules as soon as it is up to date, and
    changes its watches with the options.
  - Follow - an error of a Calico module no longer affects Services. Health checks count the endpoints of each family.
  - Follow - an upgrade restarts the follower once, a refused token fails the role, and an audit reports a follower that
    keeps crashing while it loads.
