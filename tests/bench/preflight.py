"""Starts confluent once, as the benchmarks do. Exits with 1 and says why if they could not use it."""

import importlib.util
import os
import pathlib
import shutil
import sys

from following import Server, ask, in_namespaces, prepare
from harness.base.wait import Timeout, wait_until
from harness.confluent.real import CONFLUENT, PROGRAM, START

TOOLS = ("ip", "ipmi_sim", "nft", "nginx", "openssl", "ss", "unshare")


def start(folder: str) -> None:
    prepare(folder, CONFLUENT)
    server = Server("mgt1", folder)
    server.start("confluent", "sh", "-euc", START, "sh", server.home, sys.executable, *PROGRAM)
    process = server.processes["confluent"]
    try:
        wait_until(lambda: process.poll() is not None or ask(server.socket, "retrieve", "/"), "an answer", deadline=60)
        if process.returncode is None:
            return
        reason = f"exited with status {process.returncode}"
    except Timeout:
        reason = "did not answer within 60 s"
    output = pathlib.Path(server.home, "confluent.log").read_text(encoding="utf-8", errors="replace")
    sys.exit(f"{output[-2000:]}\nconfluent in {CONFLUENT} {reason}. Install its dependencies for {sys.executable}, "
             "or set PYTHON to an interpreter that has them")


def main() -> None:
    if sys.argv[1:2] == ["--inside"]:
        start(sys.argv[2])
        return
    if not os.path.isfile(f"{CONFLUENT}/bin/confluent"):
        sys.exit(f"{CONFLUENT}/bin/confluent not found: set CONFLUENT to confluent's folder, usually /opt/confluent")
    if os.geteuid() != 0:
        sys.exit("the benchmarks with confluent need root: run them as root, or without CONFLUENT")
    if absent := [tool for tool in TOOLS if not shutil.which(tool)]:
        sys.exit(f"the benchmarks with confluent need these programs in PATH: {', '.join(absent)}")
    if not importlib.util.find_spec("_gdbm"):
        sys.exit("the benchmarks with confluent need Python's module dbm.gnu: install python3-gdbm")
    sys.exit(in_namespaces().returncode)


if __name__ == "__main__":
    main()
