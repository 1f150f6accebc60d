"""Waiting for findings. tests/lint/findings.sh takes wait_finding(MEMBER, "id") as the test of that row."""

from ..base.wait import wait_until

# Seconds in which a finding has to come, and to go. For the few that take longer by design, pass EVENTUALLY.
PROMPTLY = 30


def findings(member, wanted=None, about=None):
    """What `member` reports, with this id and about that member's name, if they are given."""
    return [row for row in member.ask("status")["findings"]
            if wanted in (None, row["id"]) and about in (None, row["member"])]


def wait_finding(member, wanted, about=None, deadline=PROMPTLY):
    return wait_until(lambda: findings(member, wanted, about),
                      f"{member.title} to report {wanted}", deadline=deadline)[0]


def wait_no_finding(member, wanted=None, about=None, deadline=PROMPTLY):
    def gone():
        assert findings(member, wanted, about) == []
        return True
    wait_until(gone, f"{member.title} to report no {wanted or 'finding'}", deadline=deadline)
