"""Members whose clocks jump while a test waits for their findings."""

from .clock import Clock

DAY = 86400


class Hurried:
    """A member that is asked for its findings while the clocks of the site jump, so that nobody waits for the polls."""

    def __init__(self, member, clocks):
        self.member, self.clocks, self.title = member, clocks, member.title

    def ask(self, operation):
        for clock in self.clocks:
            clock.jump(0.5)
        return self.member.ask(operation)


def hurried_pair(world, folder):
    """mgt1 as seen in a hurry, mgt2, and the clock of mgt2."""
    members, clocks = [], []
    for name in ("mgt1", "mgt2"):
        (folder / name).mkdir()
        clocks.append(Clock(folder / name))
        members.append(world.agent(name, start=False, name=name, ttl=300))
        members[-1].env.update(clocks[-1].env)
        members[-1].start()
    mgt1, mgt2 = members
    assert mgt2.join(mgt1, mgt1.invite("mgt2")).rc == 0
    world.settled(members)
    return Hurried(mgt1, clocks), mgt2, clocks[1]
