---
minor_changes:
  - Change windows - Reviews and the gate are faster with many Services, because they trace only one of those that no rule tells apart.
bugfixes:
  - Change windows - If one edit undoes an effect and a later one causes it again, the summary always lists it under the later edit.
  - Roles - In a check before the first write, the results of Calico's modules no longer repeat the new Services.
