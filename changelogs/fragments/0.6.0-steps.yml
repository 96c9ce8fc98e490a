---
breaking_changes:
  - >-
    All - Step 1. Run ``site.yml --check --diff`` or ``plan`` with the new version. A null, an empty text or a wrong value
    that now fails is named there, before anything is written.
  - >-
    All - Step 2. On nodes with nft 1.1.2 or later and rules in nftables, run the role or ``apply`` once before kube-proxy or
    Felix starts there. That repairs the sets of earlier releases.
