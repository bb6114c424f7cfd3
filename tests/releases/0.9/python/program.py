"""A program that was written against the Python package of release 0.9. It does not change: see ../../README.md."""
import asyncio
import os

import conclave


def work_on_tasks(c: conclave.Connection) -> None:
    videos: conclave.TaskQueue = c.tasks("videos", initial_limit=2, retries=1, retry_pause=0.01, label="encoder", heartbeat=60)
    assert videos.add("intro", "720p") == "added"
    assert videos.add_many({"intro": "", "broken": b"\xff"}) == ["already_queued", "added"]

    task: conclave.Task = videos.take(timeout=60)
    assert (task.id, task.payload, task.attempt, task.is_last_attempt, task.checkpoint()) == ("intro", b"720p", 1, False, None)
    task.save_checkpoint("half")
    task.heartbeat()
    task.put_back()
    again = videos.take()
    assert (again.id, again.attempt, again.checkpoint()) == ("intro", 1, b"half") and again.fence > task.fence
    again.finish({"encoded/intro": "yes"})
    assert c.get("encoded/intro") == b"yes"

    attempts = []
    for task in videos.work(until_empty=True):
        attempts.append((task.id, task.attempt, task.is_last_attempt))
        task.fail("no codec")
    assert attempts == [("broken", 1, False), ("broken", 2, True)]
    assert videos.add_many(["intro", ("broken", "")], skip_done=True) == ["recently_done", "already_queued"]
    try:
        videos.take(until_empty=True)
    except conclave.NoTask:
        return
    raise AssertionError("a failed task was taken")


async def work_in_asyncio(c: conclave.Connection) -> None:
    logs = c.tasks("logs")
    assert await logs.add_many_async(["monday", "tuesday"]) == ["added", "added"]
    done = []
    async for task in logs.work(until_empty=True):
        async with task:
            await task.save_checkpoint_async(b"read")
            done.append(task.id)
    assert done == ["monday", "tuesday"]
    assert await logs.add_async("monday", skip_done=True) == "recently_done"


def pause_a_run(c: conclave.Connection) -> None:
    permit = c.semaphore("exports", 1, id="monday").acquire()
    assert not permit.taken_up and permit.checkpoint() is None
    permit.save_checkpoint("page 7")
    permit.release_paused()
    with c.semaphore("exports", 1, id="monday") as permit:
        assert permit.taken_up and permit.checkpoint() == b"page 7"


def publish_a_state(c: conclave.Connection) -> None:
    election = c.election("master")
    with election.campaign("a") as term:
        term.publish("ready")
        view: conclave.LeaderView = next(each for each in election.views() if each.state)
        assert (view.leader, view.state, view.current, view.problem) == (("a", term.fence), b"ready", True, None)
        assert election.view(with_state=False).state is None


def use_a_namespace(c: conclave.Connection) -> None:
    with conclave.connect(namespace="/staging/", auto_sync_interval=30, command_timeout=60) as staging:
        staging.set_endpoints([os.environ["CONCLAVE_ENDPOINTS"]])
        staging.put("color", "blue")
    assert (c.get("/staging/color"), c.get("color")) == (b"blue", None)


with conclave.connect(ttl=60) as connection:
    work_on_tasks(connection)
    asyncio.run(work_in_asyncio(connection))
    pause_a_run(connection)
    publish_a_state(connection)
    use_a_namespace(connection)
print("all is well")
