---
bugfixes:
  - >-
    Follow - The playbook ``follow`` installs the token of the service account's newest Secret, and creates a Secret
    only if the account has none. So you can install a new token before you revoke the old one. The playbook now lists
    the token Secrets in ``kube-system``. If you have replaced a token by deleting its Secret and running the playbook,
    replace it again. A cluster that signs tokens with an RSA key gives the same token to a Secret with the same name.
