---
bugfixes:
  - The demo and the Molecule scenarios no longer fail now and then because a request gets the source port of an earlier
    one that was meant to get no reply.
