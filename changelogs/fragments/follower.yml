---
bugfixes:
  - Follow - a run that has read the cluster from the API writes its objects beside an outdated follower,
    also if that follower has just saved its older ones.
