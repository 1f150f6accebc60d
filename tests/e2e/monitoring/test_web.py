"""The listener of status.listen: metrics with a real Prometheus, checks for load balancers, and the page in Chromium.
With SCREENSHOTS=FOLDER the tests of the page save what they see there; docs/status-page.png is degraded.png."""

import http.server
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import urllib.error
import urllib.parse
import urllib.request

import pytest

from harness import EVENTUALLY
from harness.base.paths import E2E, TOP
from harness.base.ports import free_port
from harness.base.process import Process
from harness.base.required import missing
from harness.base.wait import wait_until
from harness.confluent.hardware import managed, with_programs
from harness.etcd.hosting import External
from harness.manual.browser import DIRECT, Browser
from harness.member.findings import wait_finding, wait_no_finding
from harness.member.probing import set_silence

RULES = os.path.join(TOP, "etc/prometheus-alerts.yml")
MARKUP = "<img src=x onerror=alert(1)> <b>\"new\" & 'disks'</b></script>"
LAYOUTS = [("-phone", 360, 1400, "light"), ("-dark", 1180, 900, "dark"), ("", 1180, 600, "light")]


def reload(agent, listen):
    agent.config.setdefault("status", {})["listen"] = listen
    agent.write_config()
    agent.process.signal(signal.SIGHUP)


def url(agent, path="/"):
    return f"http://{agent.config['status']['listen']}{path}"


def get(agent, path, method="GET"):
    """(status, body)"""
    agent.check_alive()
    try:
        with DIRECT.open(urllib.request.Request(url(agent, path), method=method), timeout=EVENTUALLY) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def listen(agent, address="127.0.0.1"):
    reload(agent, f"{address}:{free_port()}")
    wait_until(lambda: get(agent, "/health"), f"{agent.title} to listen")


def wait_health(agent, status, body):
    def answered():
        assert get(agent, "/health") == (status, body + "\n")
        assert get(agent, "/health", "OPTIONS")[0] == status
        return True
    wait_until(answered, f"/health of {agent.title} to say: {body}")


def metrics(agent):
    """{name with labels, without the prefix: value}"""
    status, text = get(agent, "/metrics")
    assert status == 200, text
    samples = [line.removeprefix("collective_").rsplit(" ", 1) for line in text.splitlines() if line[0] != "#"]
    assert len(dict(samples)) == len(samples), text
    return {name: float(value) for name, value in samples}


def wait_metrics(agent, expected):
    def reached():
        found = metrics(agent)
        assert {name: found.get(name) for name in expected} == expected
        return found
    return wait_until(reached, f"the metrics of {agent.title}", every=0.1)


def promtool(*arguments, stdin=""):
    if not shutil.which("promtool"):
        missing("not installed: prometheus")
    done = subprocess.run(["promtool", *arguments], input=stdin, text=True, capture_output=True, timeout=EVENTUALLY)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(name="servers", scope="module")
def make_servers(shared_site):
    """Three members that listen, and n1 to n6, two for each of them."""
    world = shared_site(etcd=External(), confluent=None)
    members = with_programs(world, "--any")
    managed(members, 6)
    for member in members:
        set_silence(member, "guard")  # the site has none
        listen(member)
    yield members
    for program in world.hardware.values():
        program.process.kill()


def test_the_metrics_follow_the_conventions_and_are_documented(servers):
    text = get(servers[1], "/metrics")[1]
    promtool("check", "metrics", stdin=text)
    served = [(name, kind, words) for name, words, kind in re.findall(r"# HELP (\w+) (.*)\n# TYPE \w+ (\w+)", text)]
    with open(os.path.join(TOP, "docs/reference/metrics.md"), encoding="utf-8") as f:
        assert re.findall(r"^\| `(collective_\w+)[^|]*` \| (\w+) \| (.*) \|$", f.read(), re.M) == served
    with open(RULES, encoding="utf-8") as f:
        assert set(re.findall(r"collective_\w+", f.read())) <= set(re.findall(r"collective_\w+", text))


def test_the_alerts_fire_when_they_should():
    promtool("test", "rules", os.path.join(E2E, "monitoring", "prometheus-alerts-test.yml"))


@pytest.mark.smoke
def test_the_metrics_describe_the_site(servers):
    for member in servers:
        found = wait_metrics(member, {
            "quorum": 1, "has_leader": 1, "is_leader": member is servers[0], "serving": 1, 'verdict{verdict="ok"}': 1,
            'members{state="active"}': 3, 'members{state="offline"}': 0, 'member_active{member="mgt1"}': 1,
            "nodes": 6, "unmanaged_nodes": 0, 'member_nodes{member="mgt2"}': 2, "failovers_total": 0,
            'findings{level="warning"}': 0, 'finding{id="guard",level="warning",member="mgt3",silenced="true"}': 1})
        certificate = member.raw_show(True)["certificate"]
        assert found["certificate_expiry_timestamp_seconds"] == certificate["not_after"]
        assert 0 < found["certificate_start_timestamp_seconds"] < certificate["renew_at"]


def test_writes_and_relays_are_timed(servers):
    mgt2 = servers[1]
    before = metrics(mgt2)
    write = mgt2.on_nodes("nodeattrib", "n1", "location.room=7")
    mgt2.request("retrieve", "/noderange/n1-n6/power/state")
    mgt2.run("nodedefine loose")
    assert "no member manages" in str(mgt2.request("retrieve", "/noderange/loose/power/state"))
    mgt2.run("noderemove loose")
    more = {name: value - before.get(name, 0) for name, value in metrics(mgt2).items()}
    assert (more["write_duration_seconds_count"], more["write_errors_total"]) == (3, 0), write
    assert (more["relay_duration_seconds_count"], more["relay_errors_total"]) == (2, 1)
    for name, count in (("write", 3), ("relay", 2)):
        assert 0 < more[name + "_duration_seconds_sum"] < 60
        assert more[name + '_duration_seconds_bucket{le="60"}'] == count


@pytest.mark.takes(8)
def test_prometheus_scrapes_all_members(servers, tmp_path):
    if not shutil.which("prometheus"):
        missing("not installed: prometheus")
    port = free_port()
    (tmp_path / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [RULES],
        "scrape_configs": [{"job_name": "collective", "static_configs": [
            {"targets": [member.config["status"]["listen"] for member in servers]}]}]}))

    def query(expression):
        path = "/api/v1/query?query=" + urllib.parse.quote(expression)
        with DIRECT.open(f"http://127.0.0.1:{port}{path}", timeout=EVENTUALLY) as answer:
            return [float(one["value"][1]) for one in json.load(answer)["data"]["result"]]

    prometheus = Process("prometheus", ["prometheus", f"--web.listen-address=127.0.0.1:{port}",
                                        f"--storage.tsdb.path={tmp_path}/data",
                                        f"--config.file={tmp_path}/prometheus.yml"])
    try:
        assert servers[0].collective("pause").rc == 0
        wait_until(lambda: query("up") == [1, 1, 1], "Prometheus to scrape", every=0.2)
        wait_until(lambda: query("sum by (instance) (collective_member_nodes)") == [6, 6, 6], "the nodes", every=0.2)
        assert query("sum(collective_is_leader)") == [1]
        wait_until(lambda: query('ALERTS{alertname="CollectiveDegraded", id="paused"}') == [1], "one alert", every=0.2)
    finally:
        prometheus.kill()
        assert servers[0].collective("resume").rc == 0


def test_a_load_balancer_finds_the_members_that_can_serve(servers):
    assert [get(member, "/leader")[0] for member in servers] == [200, 503, 503]
    assert [get(member, "/leader", "OPTIONS")[0] for member in servers] == [200, 503, 503]
    mgt3 = servers[2]
    assert mgt3.collective("drain", "mgt3").rc == 0
    wait_health(mgt3, 503, "this member is drained")
    assert get(servers[1], "/health") == (200, "ok\n")
    assert mgt3.collective("undrain", "mgt3").rc == 0
    wait_health(mgt3, 200, "ok")
    assert metrics(servers[0])["failovers_total"] == 0
    mgt3.run("nodeattrib n5-n6 collective.manager=mgt3")


@pytest.mark.slow
@pytest.mark.takes(15)
def test_a_member_without_its_confluent_does_not_serve_and_fails_over(world):
    mgt1, _, mgt3 = members = with_programs(world, "--any")
    try:
        managed(members, 6)
        listen(mgt1)
        mgt3.config["hardware"]["delay"] = 5
        listen(mgt3)
        wait_health(mgt3, 200, "ok")
        # A program that the agent has never reached is not missed.
        remembered = os.path.join(mgt3.config["paths"]["state_dir"], "hardware")
        wait_until(lambda: os.path.exists(remembered), "the agent to have reached the program")
        world.hardware["mgt3"].process.kill()
        wait_health(mgt3, 503, "confluent on this member is out of service")
        wait_metrics(mgt1, {"serving": 1, "failovers_total": 1, 'member_nodes{member="mgt3"}': 0})
    finally:
        for program in world.hardware.values():
            program.process.kill()


def test_no_attribute_of_a_node_is_served(servers):
    mgt1 = servers[0]
    mgt1.run("nodedefine", "hidden1-hidden2", "collective.manager=mgt1", "info.note=hidden",
             "hardwaremanagement.manager=hidden")
    # findings quote these
    mgt1.run("nodeattrib", "hidden1", "collective.managercandidates=mgt1,mgt2,hidden")
    mgt1.run("nodeattrib", "hidden2", "collective.managercandidates={hidden}")
    assert "hidden" in wait_finding(mgt1, "unknown_candidates")["text"]
    wait_until(lambda: "hidden" in mgt1.ask("status")["summary"], "the summary to quote the candidates")
    for path in ("/status.json", "/metrics"):
        assert "hidden" not in get(mgt1, path)[1]
    assert get(mgt1, "/nodes/hidden1/attributes/all")[0] == 404
    mgt1.run("noderemove hidden1-hidden2")


def test_the_error_of_confluent_in_a_failover_is_not_served(servers):
    """It may quote an attribute."""
    mgt1, world = servers[0], servers[0].world
    world.etcd.put(world.key("history/20200101T000000.000000Z-x"), json.dumps({
        "kind": "failover", "by": "mgt1", "reason": "mgt2 can't drive hardware: a-value"}))
    wait_until(lambda: "a-value" in mgt1.collective("history").out, "the entry")
    served = get(mgt1, "/status.json")[1]
    assert "a-value" not in served
    assert "mgt2 can't drive hardware" in [entry["text"] for entry in json.loads(served)["history"]]


@pytest.mark.takes(10)
def test_only_failures_count_and_history_has_each_going(world):
    mgt1, mgt2 = world.collective(2)
    listen(mgt1)
    expected = []

    def goes_and_returns(go, reason, values):
        mgt1.run("nodeattrib n1 collective.manager=mgt2")
        go()
        expected.append(f"offline: mgt2 went offline: {reason}")
        wait_until(lambda: world.managers() == {"n1": "mgt1"}, "the node to move")
        wait_metrics(mgt1, values)
        mgt2.start()
        expected.append("returned: mgt2 is back")
        wait_until(lambda: mgt1.history("offline", "returned") == expected, f"the history to be {expected}")

    def shut_down():
        mgt2.process.expected_exit = True
        mgt2.process.signal(signal.SIGUSR1)
        mgt2.term()

    def crash():
        mgt2.kill()
        world.end_lease(mgt2)

    mgt1.run("nodedefine n1 collective.managercandidates=mgt1,mgt2")
    failures, down = 'member_recent_failures{member="mgt2"}', 'member_shut_down{member="mgt2"}'
    goes_and_returns(shut_down, "it was shut down",
                     {"failovers_total": 1, "unplanned_failovers_total": 0, failures: 0, down: 1})
    goes_and_returns(crash, "its lease ended",
                     {"failovers_total": 2, "unplanned_failovers_total": 1, failures: 1, down: 0})


def is_refused(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0


def test_the_listener_follows_the_configuration(servers):
    """The server is standalone, and stays so."""
    agent, port = servers[0].world.agent("new", start=False), free_port()
    agent.config["status"] = {"listen": f"127.0.0.1:{port}"}
    with socket.create_server(("127.0.0.1", port)):
        agent.start()
        agent.process.wait_for_line(f"cannot listen on 127.0.0.1:{port}: Address already in use; stop the program")
        assert f"127.0.0.1:{port}" in wait_finding(agent, "status_listen")["text"]
    wait_no_finding(agent, "status_listen")
    wait_health(agent, 503, "this server is not a member of a collective")
    assert get(agent, "/leader")[0] == 503
    assert json.loads(get(agent, "/status.json")[1])["history"] == []
    assert metrics(agent)["serving"] == 0
    reload(agent, "localhost:80")
    agent.process.wait_for_line("status.listen: 'localhost:80' has no IP address")
    assert not is_refused(port)
    reload(agent, "")
    wait_until(lambda: is_refused(port), "the port to be closed")
    with socket.socket(socket.AF_INET6) as probe:
        try:
            probe.bind(("::1", 0))
        except OSError:
            pytest.skip("this host has no IPv6")
    listen(agent, "[::1]")


@pytest.fixture(name="browser")
def make_browser(tmp_path):
    made = Browser(str(tmp_path / "profile"))
    yield made
    made.close()


def wait_shown(browser, selector, pattern):
    def shown():
        texts = browser.texts(selector)
        assert any(re.search(pattern, text) for text in texts), texts
        return True
    wait_until(shown, f"the page to show {pattern!r} in {selector}", every=0.3)


def check_layouts(browser, name):
    """Nothing is wider than the screen, and both colour schemes are in effect."""
    backgrounds = set()
    for suffix, width, height, scheme in LAYOUTS:
        browser.emulate(width, height, scheme)
        assert browser.evaluate("document.documentElement.scrollWidth") <= width
        backgrounds.add(browser.evaluate("getComputedStyle(document.body).backgroundColor"))
        if os.environ.get("SCREENSHOTS"):
            browser.screenshot(os.path.join(os.environ["SCREENSHOTS"], f"{name}{suffix}.png"))
    assert len(backgrounds) == 2


@pytest.mark.takes(60)
def test_the_page_follows_a_failover(new_site, short_leases, browser):
    mgt1, mgt2, mgt3 = members = new_site(confluent=None, failover={"start_delay": 0}).grown(3)
    managed(members, 1200)
    for member in members:
        listen(member)
    browser.open(url(mgt2))
    wait_shown(browser, "h1", "Collective is OK")
    wait_shown(browser, "#members li", "^mgt1 leader .* 400 nodes 33% etcd voter, in sync")
    check_layouts(browser, "ok")

    mgt1.power_off()
    wait_shown(browser, "#members li", "^mgt1 offline .* 0 nodes 0% etcd voter, down")
    wait_shown(browser, "#members li", "^mgt3 .* 600 nodes 50%")
    wait_shown(browser, "h1", "Collective is DEGRADED")
    wait_shown(browser, "#findings li", "^warning mgt1 is offline")
    wait_shown(browser, "#history li", "^failover .*400 nodes: mgt1 → mgt2, mgt3$")
    assert "delete" not in " ".join(browser.texts(".remedy"))
    check_layouts(browser, "degraded")
    (leader,) = [member for member in (mgt2, mgt3) if get(member, "/leader")[0] == 200]
    found = wait_metrics(leader, {
        "failovers_total": 1, "failover_duration_seconds_count": 1, "moved_nodes_total": 400, "tolerated_failures": 0,
        'verdict{verdict="degraded"}': 1, 'member_etcd_in_sync{member="mgt1",role="voter"}': 0,
        'finding{id="offline",level="warning",member="mgt1",silenced="false"}': 1})
    assert 0.2 <= found["failover_duration_seconds_sum"] < 90
    snapshot = wait_until(lambda: leader.raw_show(True)["etcd_snapshot"].get("at"), "the first snapshot", every=0.5)
    wait_metrics(leader, {"snapshot_timestamp_seconds": snapshot})

    assert mgt3.collective("pause", "--reason", MARKUP).rc == 0
    wait_shown(browser, "#history p", re.escape(MARKUP))
    assert browser.evaluate("document.querySelectorAll('img, main script, #history p *').length") == 0
    printed = " ".join(mgt2.collective("history").out.split())
    assert all(sentence in printed for sentence in browser.evaluate(
        "[...document.querySelectorAll('#history li')].flatMap(e => e.title.split('\\n'))")), printed
    # a violation of the policy would be here
    assert browser.console() == []
    loaded = browser.evaluate("performance.getEntriesByType('resource').map(e => e.name)")
    assert set(loaded) == {url(mgt2, "/status.json")}

    mgt3.power_off()
    wait_shown(browser, "h1", "Collective is CRITICAL")
    wait_health(mgt2, 503, "this member has no quorum")
    assert get(mgt2, "/leader")[0] == 503
    assert mgt2.on_nodes("nodeattrib", "n1", "location.room=7").rc != 0
    assert metrics(mgt2)["write_errors_total"] == 1
    check_layouts(browser, "critical")

    assert browser.texts("#stale") == []
    mgt2.stop()
    wait_shown(browser, "#stale", "This page is stale: mgt2 ")
    assert browser.texts("h1") == ["Collective was CRITICAL"] and browser.evaluate("document.title").startswith("STALE")
    assert url(mgt3) in browser.evaluate("[...document.querySelectorAll('#stale a')].map(a => a.href)")
    check_layouts(browser, "stale")
    mgt2.cont()
    wait_shown(browser, "#live", "^live$")
    assert browser.texts("#stale") == []


def test_the_members_stay_near_the_top_of_the_page(new_site, browser):
    (member,) = new_site(confluent=None).grown(1)
    listen(member)
    browser.open(url(member))
    wait_shown(browser, "#members li", "^mgt1 ")
    for _, width, height, scheme in LAYOUTS:
        browser.emulate(width, height, scheme)
        for members in 1, 200:
            tops = browser.evaluate("""(n => {
                const finding = {id: "x", level: "critical", text: "text", remedy: "remedy"};
                showStatus({...latest, merged: Array(50).fill(finding), findings: Array(50).fill(finding),
                            members: Array(n).fill(latest.members[0])});
                return ["members", "findings"].map(id => $(id).getBoundingClientRect().top);
            })(arguments[0])""", members)
            assert tops[0] < 400 and tops[1] < height + 200, (width, members, tops)


def wait_rows(agent, keys, expected):
    """Returns the status in which the members have these values."""
    def shown():
        status = json.loads(agent.collective("status", "--json").out)
        assert [tuple(row.get(key) for key in keys.split()) for row in status["members"]] == expected, status
        return status
    return wait_until(shown, f"{expected} in the status", every=0.3)


def wait_stored(agent):
    revision = int(agent.raw_show(True)["database"]["revision"])
    wait_until(lambda: int(agent.raw_show(True)["database"]["copy_revision"]) >= revision, "the cache on disk")


@pytest.mark.takes(30)
@pytest.mark.parametrize("page", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_the_only_server_that_is_up_shows_what_is_last_known(new_site, short_leases, request, page):
    browser = request.getfixturevalue("browser") if page else None
    mgt1, mgt2, mgt3 = members = new_site(confluent=None).grown(3)
    managed(members, 30)
    listen(mgt1)
    assert mgt1.collective("drain", "mgt3").rc == 0
    assert mgt1.collective("pause", "--reason", "storm").rc == 0
    wait_finding(mgt1, "paused")
    version = mgt1.ask("status")["members"][0]["version"]
    wait_stored(mgt1)
    mgt2.power_off()
    mgt3.power_off()
    for name in ("survivor", "cold-start"):
        if name == "cold-start":
            mgt1.power_off()
            mgt1.power_on(wait=False)
            wait_until(lambda: get(mgt1, "/health"), "mgt1 to listen")
            wait_until(lambda: [row["etcd_state"] for row in mgt1.ask("status")["members"]][1:] == ["down", "down"],
                       "a verdict on etcd", every=0.3)
        status = wait_rows(mgt1, "state answers nodes draining version", [
            ("active", None, 15, False, version), ("unknown", False, 15, False, version),
            ("unknown", False, 0, True, version)])
        assert status["nodes"] == 30 and status["stale"]["age"] > 0 and status["members"][0]["etcd_state"] != "down"
        wait_finding(mgt1, "paused")
        wait_until(lambda: "start mgt2 or mgt3" in wait_finding(mgt1, "quorum")["text"], "whom to start")
        assert metrics(mgt1)['member_nodes{member="mgt2"}'] == 15
        answer = mgt1.collective("status")
        assert re.search(r"\nmgt2 .* unknown \(no answer\) .* 15 ", answer.out), answer
        assert re.fullmatch(r"Showing cached data from .* ago .* as last known\n", answer.err), answer
        assert "storm" in str(json.loads(get(mgt1, "/status.json")[1])["history"])
        if not browser:
            continue
        browser.open(url(mgt1))
        wait_shown(browser, "#members li", "^mgt2 no answer .* 15 nodes 50%")
        wait_shown(browser, "#members-title", r"(?i)as last known \d+ \w+ ago")
        wait_shown(browser, "#history li", "storm")
        assert browser.texts("#members li.critical h3") == ["mgt2", "mgt3"]
        assert "collective resume" in browser.texts(".remedy code")
        check_layouts(browser, name)
    mgt2.power_on()
    assert "stale" not in wait_rows(mgt1, "answers nodes", [(None, 15), (None, 15), (None, 0)])


@pytest.mark.takes(15)
def test_a_start_without_the_external_etcd_shows_who_is_back(world3):
    mgt1, mgt2, mgt3 = members = world3.collective(3)
    assert mgt1.collective("pause").rc == 0
    managed(members, 3000)
    wait_stored(mgt3)
    mgt3.kill()
    world3.end_lease(mgt3)
    wait_finding(mgt1, "offline", about="mgt3")
    for member in (mgt1, mgt2):
        wait_stored(member)
        member.kill()
    for server in world3.cluster.members:
        server.kill()
    mgt1.start()
    wait_rows(mgt1, "state answers nodes", [("active", None, 1000), ("unknown", False, 1000), ("offline", False, 1000)])
    assert wait_finding(mgt1, "offline", about="mgt3")["text"].endswith(" or earlier")
    mgt3.start()
    wait_rows(mgt1, "state answers", [("active", None), ("unknown", False), ("unknown", True)])

    shutil.rmtree(os.path.join(mgt2.state_dir, "copy"))
    mgt2.start()
    assert mgt2.collective("status").err == "Members and nodes are not known: no cache is loaded\n"


@pytest.mark.slow
@pytest.mark.takes(10)
def test_the_page_has_room_for_sixty_members(world, browser):
    """A stand-in serves the agent's page with a status in which one real member is repeated."""
    agent = world.found()[0]
    listen(agent)
    page, status = get(agent, "/")[1], json.loads(get(agent, "/status.json")[1])
    status["members"] = [{**status["members"][0], "name": f"mgt{n}", "state": "active", "nodes": 3000 + 10 * n}
                         for n in range(1, 61)]
    status["members"][0].update(state="leader")
    status["members"][7].update(name="a-very-long-name" * 4)
    status["members"][41].update(state="offline", nodes=0, since=status["now"] - 300)
    status["nodes"] = sum(member["nodes"] for member in status["members"])

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write((page if self.path == "/" else json.dumps(status)).encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        browser.open(f"http://127.0.0.1:{server.server_port}/")
        wait_shown(browser, "#members li:first-child", "^mgt42 offline 5 min")
        assert len(browser.texts("#members li")) == 60
        check_layouts(browser, "sixty")
        server.shutdown()


@pytest.mark.slow
@pytest.mark.alone
@pytest.mark.takes(60)
def test_thirty_members_of_which_eight_are_offline(world, browser):
    members = world.collective(30)
    mgt1, gone = members[0], members[22:]
    mgt1.run("nodedefine n1-n800 collective.managercandidates=mgt[1:30]")
    for i, member in enumerate(gone):
        mgt1.run(f"nodeattrib n{100 * i + 1}-n{100 * i + 100} collective.manager={member.title}")
    for member in members[:4]:
        listen(member)
    for member in gone:
        member.kill()
        world.end_lease(member)
    line = "8 members are offline: " + ", ".join(member.title for member in gone)
    wait_until(lambda: mgt1.ask("status")["summary"] == line, "the headline")
    wait_metrics(mgt1, {"moved_nodes_total": 800, 'findings{level="warning"}': 8})
    # It may have been computed while eight members had all nodes.
    wait_no_finding(mgt1, "rebalance_due", deadline=EVENTUALLY)
    assert [f["member"] for f in mgt1.ask("status")["findings"] if f["id"] == "offline"] == [m.title for m in gone]
    screen = mgt1.collective("status").out
    print(screen)
    assert screen.count("\nwarning ") == 1 and f"\nwarning  {line}. " in screen and " leader " in screen

    browser.open(url(mgt1))
    wait_shown(browser, "#summary", f"^{line}$")
    assert len(browser.texts("#findings li")) == 1
    assert [text for text in browser.texts("#history p") if "→" in text] == ["800 nodes: 8 members → 22 members"]
    check_layouts(browser, "thirty")
    mgt1.kill()
    wait_shown(browser, "#stale", "Other members: ?mgt2 ?mgt3 ?mgt4$")
    check_layouts(browser, "thirty-stale")


@pytest.mark.slow
def test_the_page_shows_the_external_etcd(world, browser):
    mgt1 = world.agent("mgt1", name="mgt1")
    listen(mgt1)
    browser.open(url(mgt1))
    wait_shown(browser, "#etcd li", r"^http://\S+ usable$")
    mgt1.invite("mgt2")
    wait_shown(browser, "#etcd li", r"^e1 http://\S+ voter, in sync$")
    check_layouts(browser, "external")
