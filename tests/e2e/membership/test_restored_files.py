"""The four files of a member are put back while the agent of the reinstalled server runs."""

import pathlib

from harness.member.findings import wait_finding

FILES = "privkey.pem", "srvcert.pem", "cfg/myname", "cfg/collective"


def test_nothing_overwrites_them_before_the_restart(new_site, each_etcd):
    site = new_site(etcd=each_etcd, confluent=None)
    mgt1, mgt2 = site.collective(2)
    mgt2.term()
    saved = {path: path.read_bytes() for path in (pathlib.Path(mgt2.path(name)) for name in FILES)}
    for path in saved:
        path.unlink()
    mgt2.start()
    token = mgt1.invite("mgt3")
    for path, content in saved.items():
        path.touch(0o600)
        path.write_bytes(content)
        for answer in (mgt2.collective("invite", "mgt4"), mgt2.collective("gencert"), mgt2.join(mgt1, token)):
            assert answer.rc == 1 and "systemctl restart collectived" in answer.err, answer
        assert mgt2.on_nodes("nodedefine", "n1").rc != 0
    assert wait_finding(mgt2, "files_restored")["remedy"].endswith("systemctl restart collectived")
    assert "Define a node" not in mgt2.collective("status").out
    assert saved == {path: path.read_bytes() for path in saved}
    mgt2.restart()
    site.settled([mgt1, mgt2])
