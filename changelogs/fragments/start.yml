minor_changes:
  - General - runs start sooner. The controller keeps the collection's bytecode and the archive for nodes in ``~/.ansible/nodenet-code``,
    which you can delete at any time.
