---
minor_changes:
  - Molecule scenario for users - each different set of variables gets a container, up to 6 unless ``max_hosts`` is set.
    The step verify names the hosts whose variables were not tested. The step converge replaces the containers if other
    hosts are chosen.
  - Molecule scenario for users - each run writes ``nodenet-junit.xml`` to the scenario's directory, also if it fails.
bugfixes:
  - Molecule scenarios - the containers work on machines with AppArmor, such as Debian and Ubuntu. They also run without
    SELinux separation.
  - Molecule scenario for users - a misspelled or invalid variable of any host fails the run. The setting
    ``own_variables`` lists variables that have another purpose.
  - Molecule scenario for users - verify fails if the variables have changed since converge, instead of testing the old
    rules.
