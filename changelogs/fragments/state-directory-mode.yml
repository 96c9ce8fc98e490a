---
bugfixes:
  - >-
    The state directory on a node gets the mode 0700 also if a plan creates it. Before, it got the mode of root's umask.
    With the umask 002, all later runs refused it. Its subdirectories and files were always private.
