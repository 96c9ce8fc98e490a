---
breaking_changes:
  - follow role - run the role again. Its unit now has the capability ``SYS_ADMIN`` and may create network namespaces,
    which it needs on a node where other programs change nftables all the time.
bugfixes:
  - All modules, audits and the node agent - reads, writes and rollbacks now finish while another program, such as
    fail2ban or Felix, changes nftables many times a second. With many rules they waited without limit, and a guard did
    not roll back.
  - All modules - a list that the kernel ends with an error is no longer taken for an empty one.
