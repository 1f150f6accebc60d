"""A reader of the guide, who types it into interactive login shells of booted servers (confluent_machine.py)."""

import re

from .pages import blocks, literals, read_page, replay


class Reader:
    """Types on mgt1, unless a line has the prompt of another server."""

    def __init__(self, room):
        self.room = room
        self.mgt1, self.mgt2, self.mgt3, *_ = room.servers.values()

    def switch_on(self, *names):
        """Boots servers that were killed, from the disks that they have now."""
        servers = self.room.servers
        for name in names:
            servers[name].names.close()
            servers[name] = self.room.SERVER(self.room, name, servers[name].host)
        self.mgt1, self.mgt2, self.mgt3, *_ = servers.values()
        for name in names:
            servers[name].wait()

    def type(self, line, statuses=(0,)):
        name, command = re.fullmatch(r"(?s)(?:\[root@(\w+)\])?(?:# )?(.*)", line).groups()
        status, out = self.room.servers[name or "mgt1"].at_prompt(command)
        print(f"{line}\n{out}")
        assert status in statuses, (line, out)
        return out

    def block(self, page, heading, number=0):
        """In a block with prompts, the other lines are output."""
        lines = blocks(heading, page)[number]
        prompted = [line for line in lines if line.startswith(("# ", "[root@"))]
        return "".join(map(self.type, prompted or ["set -e\n" + "\n".join(lines)]))

    def transcript(self, page, events=None):
        def answer(line):
            # In a pipe, standard output is buffered, and errors may overtake it.
            out, err = self.type(f"{{ {line}; }} 2>/tmp/errors; echo ====; cat /tmp/errors").split("====\n")
            return out + err, err + out
        return replay(literals(read_page(f"docs/{page}")), answer, events)
