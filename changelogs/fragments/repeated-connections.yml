minor_changes:
  - Diagnosis - the last line of ``verify`` and the manual say "unverified paths" instead of "open ways". The keys of results are the same.
