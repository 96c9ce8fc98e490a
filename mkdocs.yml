---
# The manual as a site. "mkdocs serve" shows it, and "make lint" builds it. docs/README.md has the same contents.
site_name: metal.nodenet
strict: true
hooks:
  - tests/tools/site_docs.py
theme:
  name: readthedocs
  # It would load a script from another site.
  highlightjs: false
  navigation_depth: 3
extra_css:
  - site.css
plugins:
  - search
markdown_extensions:
  # Code blocks in lists
  - pymdownx.superfences
  # CHANGELOG.md has a backslash before all punctuation.
  - pymdownx.escapeall
  - toc:
      permalink: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
exclude_docs: |
  *.dot
# variable-index.md links to these.
not_in_nav: |
  /modules/
  /plugins/
nav:
  - Contents: README.md
  - Guide:
      - Install and begin: overview.md
      - First write: guide/first-write.md
      - Modules: guide/modules.md
      - Recipes: guide/recipes.md
      - Molecule: molecule.md
  - Change windows:
      - Review, write, undo: runbook.md
      - Troubleshooting: troubleshooting.md
      - CI and AWX: ci.md
      - The follower: follow.md
      - Switch to nftables: nftables.md
  - Diagnose:
      - Audit and explain: audit.md
      - Preview manifests: preview.md
  - Reference:
      - Modules:
          - kube_nat_chains: modules/kube_nat_chains.md
          - calico_masq: modules/calico_masq.md
          - floating_ip: modules/floating_ip.md
          - service_loop_block: modules/service_loop_block.md
          - calico_host_ips: modules/calico_host_ips.md
          - egress_nat: modules/egress_nat.md
          - Shared options and results: modules/shared.md
      - Roles:
          - node: roles/node/README.md
          - kube_nat: roles/kube_nat/README.md
          - calico_nat: roles/calico_nat/README.md
          - prerequisites: roles/prerequisites/README.md
          - persistence: roles/persistence/README.md
          - follow: roles/follow/README.md
      - Concepts: concepts.md
      - Input: input.md
      - Index: variable-index.md
      - Variables: variables.md
      - Losses and expectations: losses.md
      - Codes: findings.md
      - CNIs and firewalls: other-programs.md
      - Reports and exit codes: reports.md
      - Limits: limits.md
      - Support and upgrades: versions.md
      - Security: security.md
      - Performance: performance.md
      - Changelog: CHANGELOG.md
  - Develop:
      - Contributing: CONTRIBUTING.md
      - Architecture: architecture.md
      - Design notes: develop/design-notes.md
      - Extend and debug: develop/extending.md
      - Budgets: develop/budgets.md
      - Tests with real programs: develop/tests.md
      - Scenarios: scenarios.md
