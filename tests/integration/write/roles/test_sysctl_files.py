# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The warnings about other files with sysctls agree with what systemd-sysctl does."""

from __future__ import annotations

import os

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.sysctl_files import override_warnings, with_value

SYSTEMD_SYSCTL = "/usr/lib/systemd/systemd-sysctl"
FORWARD = "net.ipv4.ip_forward"
OWN = f"{FORWARD}=1\n"
OFF = f"{FORWARD} = 0"
DEFAULT_OFF = "net.ipv4.conf.default.forwarding = 0"
#: The other files, and the one that wins. None stands for a link to /dev/null.
CASES = {
    "new links": ({"etc/99-a.conf": DEFAULT_OFF}, "etc/99-a.conf"),
    "new links, earlier": ({"etc/10-a.conf": DEFAULT_OFF}, ""),
    "new links, and a write without a change": (
        {"etc/95-a.conf": DEFAULT_OFF, "etc/99-b.conf": "net.ipv4.conf.all.forwarding=1"}, "etc/95-a.conf"),
    "only new links forward": ({"etc/95-a.conf": OFF, "etc/99-b.conf": "net.ipv4.conf.default.forwarding=1"},
                               "etc/95-a.conf"),
    "later": ({"etc/99-a.conf": OFF}, "etc/99-a.conf"),
    "earlier": ({"etc/10-a.conf": OFF}, ""),
    "the name counts, not the directory": ({"usr/99-a.conf": OFF}, "usr/99-a.conf"),
    "hidden by the same name": ({"usr/99-a.conf": OFF, "run/99-a.conf": ""}, ""),
    "masked": ({"usr/99-a.conf": OFF, "etc/99-a.conf": None}, ""),
    "set again": ({"etc/95-a.conf": OFF, "run/99-b.conf": OWN}, ""),
    "not read": ({"etc/99-a.conf.bak": OFF, "etc/99-b.conf": f"# {OFF}\n ; {OFF}"}, ""),
    "slashes": ({"etc/99-a.conf": "net/ipv4/ip_forward=0"}, "etc/99-a.conf"),
    "may fail": ({"etc/99-a.conf": f"-{OFF}"}, "etc/99-a.conf"),
    "left alone": ({"etc/99-a.conf": f"-{FORWARD}"}, "etc/99-a.conf"),
    "a pattern skips a named key": ({"etc/99-a.conf": "net.ipv4.ip_forwar?=0"}, ""),
    "second name": ({"etc/99-a.conf": "net.ipv4.conf.all.forwarding=0"}, "etc/99-a.conf"),
    "pattern for the second name": ({"etc/99-a.conf": "net.ipv4.conf.*.forwarding=0"}, "etc/99-a.conf"),
    "excluded": ({"etc/99-a.conf": "net.ipv4.conf.*.forwarding=0\n-net.ipv4.conf.all.forwarding\n"
                                   "-net.ipv4.conf.default.forwarding"}, ""),
    "an equal line keeps its place": ({"etc/10-a.conf": OWN, "etc/20-b.conf": "net.ipv4.conf.all.forwarding=0"},
                                      "etc/20-b.conf"),
}


def warnings_in(folder):
    return override_warnings({FORWARD: "1"}, str(folder / "etc/90-nodenet.conf"), OWN,
                             [str(folder / name) for name in ("etc", "run", "usr")], str(folder / "sysctl.conf"))


@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists(SYSTEMD_SYSCTL), reason="needs systemd-sysctl")
@pytest.mark.parametrize(("files", "winner"), CASES.values(), ids=CASES)
def test_a_warning_names_the_file_that_wins_at_boot(nft_node, tmp_path, files, winner):
    for name in ("etc", "run", "usr"):
        (tmp_path / name).mkdir()
    for name, text in files.items():
        if text is None:
            (tmp_path / name).symlink_to("/dev/null")
        else:
            (tmp_path / name).write_text(text + "\n")
    # As in check mode, the role's own file does not exist yet.
    assert [text.split()[0] for text in warnings_in(tmp_path)] == ([str(tmp_path / winner)] if winner else [])

    (tmp_path / "etc/90-nodenet.conf").write_text(OWN)
    nft_node.exec("sysctl", "-qw", f"{FORWARD}=0")
    nft_node.exec("unshare", "--mount", "sh", "-ec",
                  f"mount --bind {tmp_path}/etc /etc/sysctl.d; mount --bind {tmp_path}/usr /usr/lib/sysctl.d; "
                  f"mount -t tmpfs tmpfs /run; cp -r {tmp_path}/run /run/sysctl.d; {SYSTEMD_SYSCTL} --prefix=/net/ipv4")
    nft_node.add_interface("later", [])
    values = nft_node.exec("sysctl", "-n", FORWARD, "net.ipv4.conf.later.forwarding").split()
    assert ("0" in values) == bool(winner)


def test_sysctl_conf_counts_at_boot_only_through_a_link(tmp_path):
    (tmp_path / "etc").mkdir()
    (tmp_path / "sysctl.conf").write_text(OFF)
    [warning] = warnings_in(tmp_path)
    assert f"when sysctl --system or tuned runs, with the line '{OFF}'" in warning
    (tmp_path / "etc/99-sysctl.conf").symlink_to("../sysctl.conf")
    [warning] = warnings_in(tmp_path)
    assert f"99-sysctl.conf (a link to {tmp_path}/sysctl.conf) overrides" in warning
    assert "at the next boot" in warning


@pytest.mark.parametrize(("before", "after"), [
    ("", OWN), (f"# mine\n{FORWARD} = 1", f"# mine\n{FORWARD} = 1"), ("vm.a = 3", f"vm.a = 3\n{OWN}"),
    (f"{OFF}\n\nvm.a = 3\nnet/ipv4/ip_forward=0\n", f"{OWN}\nvm.a = 3\n")])
def test_other_lines_of_the_file_stay(before, after):
    assert with_value(before, FORWARD, "1") == after
