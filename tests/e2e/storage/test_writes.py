"""Changes of nodes and groups through the socket: who changes what at the same time, what is read
afterwards, and what is refused."""

import threading
import time

import pytest

from harness.base.wait import wait_until

SECRET = "open sesame 4711"
GRACE = 3  # seconds in which a member that has started waits for etcd, before it tells what it has on disk


def create(member, name, **attributes):
    return member.request("create", "/noderange/", {"name": name, **attributes})


def group(member, name, **attributes):
    return member.request("create", "/nodegroups/", {"name": name, **attributes})


def update(member, nodes, **attributes):
    return member.request("update", f"/noderange/{nodes}/attributes/all", attributes)


def remove(member, path):
    return member.request("delete", path)


def error(frames):
    return next((f.get("error") for f in frames if "errorcode" in f), None)


def current(member, node):
    """What the node has, as a dict."""
    frames = member.request("retrieve", f"/nodes/{node}/attributes/current")
    assert not error(frames), frames
    found = {}
    for frame in frames:
        found.update(frame)
    return found


def value(member, node, name):
    return current(member, node).get(name, {}).get("value")


def at_once(*jobs):
    """Runs all of them in threads; their results, in order."""
    results = [None] * len(jobs)

    def run(i):
        results[i] = jobs[i]()
    threads = [threading.Thread(target=run, args=(i,)) for i in range(len(jobs))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return results


def tidy(frames):
    assert not error(frames), frames
    return frames


@pytest.mark.smoke
def test_what_was_written_is_read_next(pair):
    one, _ = pair
    tidy(create(one, "ryw1"))
    with one.session() as session:
        for i in range(100):
            tidy(session.ask("update", "/nodes/ryw1/attributes/all", {"info.note": f"v{i}"}))
            frames = session.ask("retrieve", "/nodes/ryw1/attributes/current")
            assert {"info.note": {"value": f"v{i}"}} in frames


def test_the_other_member_sees_it_soon(pair):
    one, two = pair
    tidy(create(one, "seen1-seen20"))
    # A change reaches the other member promptly, even on a busy machine.
    wait_until(lambda: value(two, "seen20", "id.index") is not None, "the other to see it", deadline=5)
    tidy(update(two, "seen1-seen20", **{"info.note": "there"}))
    assert value(two, "seen7", "info.note") == "there"
    wait_until(lambda: value(one, "seen7", "info.note") == "there", "the first to see it", deadline=5)


def test_one_command_reserves_the_numbers_that_it_needs(pair):
    one, _ = pair
    world = one.world
    tidy(create(one, "few1-few300"))
    first = value(one, "few1", "id.index")
    assert value(one, "few300", "id.index") == first + 299
    assert world.etcd.get(world.key("nodeindex")).value == str(first + 300)


def test_numbers_are_given_out_once(pair):
    one, two = pair
    at_once(*[lambda m=m, i=i: tidy(create(m, f"idx{i}a-idx{i}a,idx{i}b"))
              for i in range(8) for m in [(one, two)[i % 2]]])
    tidy(update(one, "idx0a", **{"info.note": "last"}))
    wait_until(lambda: value(two, "idx0a", "info.note") == "last", "both to see all")
    numbers = [value(two, f"idx{i}{x}", "id.index") for i in range(8) for x in "ab"]
    assert len(set(numbers)) == 16, numbers


def test_nodes_that_two_members_define_at_once_are_created_once(pair):
    """Enough of them that neighbours share a compare; the ranges begin at different places."""
    one, two = pair
    at_once(lambda: tidy(create(one, "twice1-twice900")), lambda: tidy(create(two, "twice195-twice900")))
    numbers = [key for key in one.world.etcd.list(one.world.key("nodes/twice")) if key.key.endswith("/id.index")]
    assert len({key.value for key in numbers}) == 900
    assert [key for key in numbers if key.version != 1] == []


def test_different_attributes_of_one_node_both_win(pair):
    one, two = pair
    tidy(create(one, "both1"))
    wait_until(lambda: current(two, "both1"), "the other to see it")
    for i in range(20):
        a, b = at_once(lambda i=i: update(one, "both1", **{"info.note": f"a{i}"}),
                       lambda i=i: update(two, "both1", **{"location.room": f"b{i}"}))
        tidy(a), tidy(b)
        for member in (one, two):
            wait_until(lambda m=member, i=i: (value(m, "both1", "info.note"),
                                              value(m, "both1", "location.room")) ==
                       (f"a{i}", f"b{i}"), "both to be there")


def test_of_one_attribute_the_last_wins_and_both_agree(pair):
    one, two = pair
    world = one.world
    tidy(create(one, "last1"))
    wait_until(lambda: current(two, "last1"), "the other to see it")
    for i in range(20):
        a, b = at_once(lambda i=i: update(one, "last1", **{"info.note": f"a{i}"}),
                       lambda i=i: update(two, "last1", **{"info.note": f"b{i}"}))
        tidy(a), tidy(b)
    final = world.etcd.get(world.key("nodes/last1/info.note")).value
    assert final in ("a19", "b19")
    for member in (one, two):
        wait_until(lambda m=member: value(m, "last1", "info.note") == final, "all to agree")


def test_prepend_and_remove_never_lose_the_others_change(pair):
    one, two = pair
    world = one.world
    names = [f"pg{i}" for i in range(12)]
    for name in names:
        tidy(group(one, name))
    tidy(create(one, "pre1", groups=",".join(names[6:])))
    wait_until(lambda: current(two, "pre1"), "the other to see it")
    jobs = [lambda m=m, n=n: update(m, "pre1", groups={"prepend": n})
            for m, n in zip([one, two] * 3, names[:6])]
    jobs += [lambda m=m, n=n: update(m, "pre1", groups={"remove": n})
             for m, n in zip([two, one] * 3, names[6:])]
    for frames in at_once(*jobs):
        tidy(frames)
    kept = world.etcd.get(world.key("nodes/pre1/groups")).value
    assert sorted(kept.split(",")) == sorted(names[:6])


def test_a_delete_against_writes_leaves_no_orphans(pair):
    one, two = pair
    world = one.world
    for i in range(15):
        name = f"orphan{i}"
        tidy(create(one, name))
        wait_until(lambda n=name: current(two, n), "the other to see it")
        gone, wrote = at_once(lambda n=name: remove(one, f"/nodes/{n}"),
                              lambda n=name: update(two, n, **{"info.note": "x",
                                                               "location.room": "y"}))
        tidy(gone)
        why = error(wrote)
        assert why is None or "orphan" in why or "not found" in why, why
        left = world.etcd.list(world.key(f"nodes/{name}/"))
        assert not left, left


def test_a_group_is_gone_from_all_nodes_when_it_is_deleted(pair):
    one, two = pair
    world = one.world
    tidy(group(one, "goner"))
    tidy(create(one, "gone1-gone40", groups="goner"))
    tidy(create(one, "late1-late10"))
    wait_until(lambda: current(two, "late10"), "the other to see it")
    frames, *others = at_once(
        lambda: remove(one, "/nodegroups/goner"),
        *[lambda i=i: update(two, f"late{i}", groups={"prepend": "goner"})
          for i in range(1, 11)])
    tidy(frames)
    assert world.etcd.list(world.key("groups/goner/")) == []
    for key in world.etcd.list(world.key("nodes/")):
        if key.key.endswith("/groups"):
            assert "goner" not in key.value.split(","), key
    for frames in others:
        assert error(frames) is None or "goner" in error(frames)


def test_a_large_change_does_not_hold_up_a_small_one(pair):
    one, _ = pair
    tidy(create(one, "big1-big2000"))
    tidy(create(one, "small1"))
    done = {}

    def timed(name, nodes):
        began = time.monotonic()
        tidy(update(one, nodes, **{"info.note": "x"}))
        done[name] = time.monotonic() - began
    at_once(lambda: timed("big", "big1-big2000"), lambda: timed("small", "small1"))
    assert done["small"] <= done["big"] + 0.05, done
    assert value(one, "big1234", "info.note") == "x"
    tidy(remove(one, "/noderange/big1-big2000"))


def test_who_goes_away_is_served_all_the_same(pair):
    one, _ = pair
    world = one.world
    tidy(create(one, "away1-away500"))
    with one.session() as session:
        session.send({"operation": "update", "path": "/noderange/away1-away500/attributes/all",
                      "parameters": {"info.note": "left"}})
        wait_until(lambda: world.etcd.get(world.key("nodes/away1/info.note")), "it to begin")
    wait_until(lambda: len([k for k in world.etcd.list(world.key("nodes/away"))
                            if k.key.endswith("/info.note")]) == 500, "it to be completed")


def test_secrets_are_shown_to_root_only_and_are_not_in_etcd(pair):
    one, two = pair
    world = one.world
    tidy(create(one, "sec1"))
    tidy(update(one, "sec1", **{"secret.hardwaremanagementpassword": SECRET,
                                "crypted.rootpassword": SECRET}))
    for key in world.etcd.list(world.key("")):
        assert SECRET not in key.value, key
    assert world.etcd.get(world.key("nodes/sec1/crypted.rootpassword")).value.startswith("$6$")
    wait_until(lambda: "secret.hardwaremanagementpassword" in current(two, "sec1"), "the other to see it")
    for member in (one, two):
        assert current(member, "sec1")["secret.hardwaremanagementpassword"] == {"isset": True}
        assert member.ask("secret", node="sec1",
                          attribute="secret.hardwaremanagementpassword") == {"value": SECRET}
        assert SECRET not in member.text
    for node, attribute, part in (("sec1", "crypted.rootpassword", "only a hash"),
                                  ("nosuch", "secret.x", "nosuch"),
                                  ("sec1", "info.note", "is not a readable secret"),
                                  ("sec1", "secret.ipmikg", "has no secret.ipmikg")):
        answer = one.ask("secret", node=node, attribute=attribute)
        assert part in answer["error"], answer


def first_answer(member, node):
    """The node, as a member tells it that has just started. Only where etcd lets it wait may it be an old copy first."""
    path = f"/nodes/{node}/attributes/current"
    found, stale = member.read(path)
    while stale:
        assert GRACE < time.monotonic() - member.process.started < 60, "what may be old is told too soon, or too long"
        found, stale = member.read(path)
    return found


def test_a_restarted_member_writes_as_soon_as_it_may(world):
    (one,) = world.collective(1)
    tidy(create(one, "n1"))
    for note in ("again", "and again"):
        tidy(update(one, "n1", **{"location.room": note}))
        one.kill()
        world.etcd.put(world.key("nodes/n1/info.note"), note)
        one.start()
        found = first_answer(one, "n1")
        assert found.get("info.note") == {"value": note}, "not what the copy on disk says"
        assert found.get("location.room") == {"value": note}, "what was written before the end"
        one.kill()
        one.start()
        tidy(update(one, "n1", **{"info.note": "at once"}))
        assert value(one, "n1", "info.note") == "at once"


@pytest.mark.usefixtures("short_leases")
def test_without_etcd_a_restarted_member_answers_at_once(world):
    (one,) = world.collective(1)
    tidy(create(one, "n1", **{"info.note": "old"}))
    assert one.term() == 0
    one.network("refuse")
    one.start()
    began = time.monotonic()
    assert value(one, "n1", "info.note") == "old"
    assert error(update(one, "n1", **{"info.note": "new"}))
    assert time.monotonic() - began < 9, "requests that wait do so for 10 s"
    one.network("pass")


def test_a_stop_answers_what_is_under_way(world):
    (one,) = world.collective(1)
    tidy(create(one, "n1-n6"))
    for _ in range(3):
        last, wrong = {}, []

        def write(node, one=one, last=last, wrong=wrong):
            for n in range(100000):
                try:
                    failed = error(update(one, node, **{"info.note": f"note {n}"}))
                except OSError:
                    return  # it came too late: nothing of it was begun
                if failed:
                    if failed != "collectived is stopping":
                        wrong.append(failed)
                    return
                last[node] = f"note {n}"

        threads = [threading.Thread(target=write, args=(f"n{n}",)) for n in range(1, 7)]
        for thread in threads:
            thread.start()
        wait_until(lambda last=last: len(last) == 6, "all to write")
        assert one.term() == 0
        for thread in threads:
            thread.join()
        assert not wrong
        kept = {n: world.etcd.get(world.key(f"nodes/{n}/info.note")).value for n in last}
        assert kept == last, "what is there is what was acknowledged"
        one.start()
