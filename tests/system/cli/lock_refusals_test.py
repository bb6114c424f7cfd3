"""`conclave lock` refuses what would wait for ever, lose a program's status, or disturb another recipe."""
from rig import BIN, Process, Rig


class Refusals(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")

    def shell(self, line: str) -> Process:
        return self.start("/usr/bin/env", f"PATH={BIN}:/usr/bin", f"CONCLAVE_ENDPOINTS={self.endpoints}", "bash", "-c", line)

    def expect(self, line: str, status: int, cause: str = "") -> None:
        self.log.truncate(0)
        self.assertEqual(self.shell(line).wait(60), status, f"{line}\n{self.recent()}")
        self.assertIn(cause, self.recent(), line)

    def await_queue(self, text: str) -> None:
        self.until(text, lambda: text in self.output("lock", "--list", "a"))

    def test_a_command_does_not_wait_for_the_lock_that_it_runs_under(self) -> None:
        for outer, inner in (("a", "a -- true"), ("a", "a --quiet --shared -- true"), ("a --shared", "a -- true"), ("b --also a", "a"),
                             ("a", "b --also a -- true"), ("a -- conclave lock b", "a -- true"), ("a", "a --detach --ttl 5m")):
            self.expect(f"conclave lock {outer} -- conclave lock {inner}", 1, "runs under the lock a, and would wait for itself")
            self.assertEqual(self.output("lock", "--list"), "no lock is held\n")

    def test_a_command_does_not_wait_for_the_permit_that_it_runs_under(self) -> None:
        for outer, inner in (("one --limit 1", "one"), ("one -- conclave lock a", "one --quiet"), ("two --limit 2", "two --weight 2"),
                             ("two -- conclave semaphore two", "two"), ("two --id x", "two --id x"),
                             ("two --id x --durable", "two --id x --durable"),
                             ("zones --limit 9 --zone-limit 1 --zone a", "zones --zone a")):
            self.expect(f"conclave semaphore {outer} -- conclave semaphore {inner} -- true", 1, "would wait for itself")
        self.expect("conclave semaphore two -- conclave semaphore two -- true", 0)
        self.expect("conclave semaphore zones --zone a -- conclave semaphore zones --zone b -- true", 0)
        self.expect("conclave semaphore one -- conclave semaphore one --timeout 1s -- true", 120)

    def test_other_nested_locks_work(self) -> None:
        self.expect("conclave lock a --shared -- conclave lock a --shared -- true", 0)
        self.expect("conclave lock a -- conclave lock a --namespace other/ -- true", 0)
        self.expect("conclave lock a -- conclave lock a --timeout 1s -- true", 120)
        self.expect("conclave lock a --leave-running -- sh -c 'conclave lock a -- touch later 2> said & until test -s said; do sleep 0.05; done'", 0)
        self.until("the process that was left running", (self.folder / "later").exists)

    def test_a_nested_command_waits_for_another_holder_and_obeys_a_signal(self) -> None:
        holder = self.conclave("lock", "a")
        self.await_queue("a: held")
        stopped, patient = (self.shell(f"exec conclave lock {outer} -- conclave lock a -- touch {outer}") for outer in "bc")
        self.await_queue("2 waiting")
        stopped.terminate()
        self.await_queue("1 waiting")
        holder.terminate()
        self.assertEqual([patient.wait(60), (self.folder / "b").exists(), (self.folder / "c").exists()], [0, False, True])

    def test_a_nested_reader_does_not_wait_behind_a_writer(self) -> None:
        reader = self.shell("conclave lock a --shared -- sh -c 'until test -e go; do sleep 0.05; done; conclave lock a --shared -- true'")
        self.await_queue("a: held")
        writer = self.conclave("lock", "a", "--", "true")
        self.await_queue("1 waiting")
        (self.folder / "go").touch()
        self.assertEqual([reader.wait(60), writer.wait(60)], [1, 0], self.recent())
        self.assertIn("would wait for itself", self.recent())

    def test_the_names_of_other_recipes_are_refused(self) -> None:
        for line in "lock +svc -- true", "lock a --also +sem/x -- true", "lock +a --detach --ttl 5", "elect +elect/db me -- true":
            self.expect(f"conclave {line}", 123, "must not begin with +")
        self.expect("conclave lock --list +once/job/lock && conclave lock a+b -- true", 0)

    def test_the_descriptor_of_a_script_for_flock_is_refused(self) -> None:
        for line in "9 9> file", "9 9< .", "./in-another-directory.sh":
            self.expect(f"conclave lock {line}", 123, "NAME -- COMMAND")
        self.expect("conclave lock 9 -- true 9> file", 0)

    def test_an_inherited_pipe_does_not_forbid_its_number_as_a_name(self) -> None:
        self.shell("exec conclave lock 9 9< <(true)")
        self.until("the lock", lambda: "9: held" in self.output("lock", "--list", "9"))

    def test_setsid_cannot_hide_a_failure(self) -> None:
        for verb in "lock a", "once a --every 1h", "semaphore a --limit 1", "tasks work a", "rollout run a --state-dir state":
            self.expect(f"conclave {verb} -- setsid false", 123, "write setsid -w")
        self.expect("conclave lock a -- /usr/bin/setsid -- false", 123, "write setsid -w")
        self.expect("conclave lock a -- setsid -w false", 1)
        self.expect("conclave lock a --leave-running -- setsid true", 0)
