---
breaking_changes:
  - >-
    Diagnosis (verify) - an audit now checks ``node_expect``, and fails if an entry is not met. With
    ``nodenet_connect``, it also opens these connections, including the forbidden ones. To accept a failure, add
    ``expectation-fails`` or ``forbidden-open`` to ``nodenet_ignore``, for one entry with the subject ``expect:NAME``.
bugfixes:
  - >-
    Diagnosis (verify) - the fix of differing rules no longer advises a write that would break an expectation or cut
    connections.
