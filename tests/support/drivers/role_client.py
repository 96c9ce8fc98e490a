# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stands for ``ansible-playbook`` in a shell script. See ``driven_command`` in ``role.py``.

    role_client.py REQUESTS EVENTS ARGUMENTS...

The two paths lead to the standard input and output of ``role_process.py``.
"""

import json
import os
import sys

if __name__ == "__main__":
    # The server has read Ansible's settings long ago.
    inventory = ["-i", os.environ["ANSIBLE_INVENTORY"]] if "ANSIBLE_INVENTORY" in os.environ else []
    message = {"argv": ["ansible-playbook", *inventory, *sys.argv[3:]], "folder": os.getcwd(), "namespace": "",
               "environment": dict(os.environ), "output": [f"/proc/{os.getpid()}/fd/{number}" for number in (1, 2)]}
    with open(sys.argv[1], "w", encoding="utf-8") as requests, open(sys.argv[2], encoding="utf-8") as events:
        while True:
            print(json.dumps(message), file=requests, flush=True)
            if "code" in (event := json.loads(events.readline())):
                sys.exit(event["code"])
            message = None
