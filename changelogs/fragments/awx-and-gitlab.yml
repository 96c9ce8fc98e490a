---
bugfixes:
  - >-
    General - AWX lists the whole review, result and audit, and the names to accept. It showed only the first 1,024
    characters of each.
  - >-
    Change windows - the workflow for AWX in the manual ends with a job that fails after a rollback. Add that job to
    your workflow, or a failed window stays green.
  - >-
    Change windows - the execution environment in the manual installs git before it installs the collection.
  - >-
    Roles (review) - the manual says that the pin, the guard and the rollback cover only the collection's roles, and no
    other roles or tasks of the same playbook.
  - >-
    Molecule - in a branch pipeline of GitLab, the jobs molecule and preview use GitLab's trial merge only if it is of
    the job's commit, and a fork fetches it from the project that has the merge request. The job preview compares with
    the target of the request, not always with the default branch. To get these jobs, move your CI files away and run
    ``molecule_init`` again.
