---
bugfixes:
  - Modules - On a node with many Services, a new pod gets its egress entry and its floating IP much sooner, also while a run writes these Services.
