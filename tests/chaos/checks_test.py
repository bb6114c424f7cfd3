"""The checks on made-up histories: each must find its fault, and excuse only what the manual excuses."""
import dataclasses
import unittest

from .checks import Rules, judge
from .history import Boot, Claim, ClusterState, Demand, Effect, Event, Health, History, Kind, Promise, Read, Remark, Request, Status, Write
from .timeline import page

SERVERS, BACKENDS = ("db-1", "db-2", "db-3"), ("web-1", "web-2")
ASYNCHRONOUS = Rules(6, 3, SERVERS, BACKENDS, ("gateway-1",), is_durable=True, is_synchronous=False, counts_copies=False)
SYNCHRONOUS = dataclasses.replace(ASYNCHRONOUS, is_synchronous=True)
COPIES = dataclasses.replace(SYNCHRONOUS, counts_copies=True)
WITH_HTTP = dataclasses.replace(ASYNCHRONOUS, servers_with_http=SERVERS)


class MadeUpHistory(unittest.TestCase):
    def setUp(self):
        """A hundred seconds in which all is well. db-2 takes over from db-1 at 50 s. A write's number is ten times its time."""
        history = self.history = History(began=5, ended=99)
        for number in range(1000):
            time, primary = number / 10, "db-1" if number < 500 else "db-2"
            history.writes.append(Write(number, primary, True, time - 0.01, time))
            history.reads += [Read(server, frozenset({number}), time + 0.01) for server in SERVERS if server != primary]
            history.requests.append(Request(time - 0.01, time, service="web", host=BACKENDS[number % 2]))
        history.statuses = [Status("root", (), (), time, time + 0.1) for time in range(100)]
        history.stored = set(range(1000))

    def failed(self, rules=ASYNCHRONOUS):
        return [number for number, found in enumerate(judge(self.history, rules).values(), 1) if found]

    def event(self, kind, hosts, began, ended, *effects):
        self.history.events.append(Event("event", kind, hosts.split(), set(effects), began, ended))

    def lose_a_write(self, *copies):
        self.history.stored.remove(499)
        self.history.reads = [read for read in self.history.reads if 499 not in read.numbers or read.server in copies]

    def answer(self, time, **result):
        self.history.requests[time * 10] = Request(time - 0.01, time, **result)

    def stop_writes(self, since, until):
        self.history.writes = [write for write in self.history.writes if not since < write.ended < until]

    def starve(self, host, since, until):
        self.history.requests = [dataclasses.replace(each, host="web-2") if each.host == host and since < each.ended < until else each
                                 for each in self.history.requests]

    def demand(self, promise, began, ended, hosts=""):
        self.history.demands.append(Demand(promise, "a step", began, ended, frozenset(hosts.split())))

    def cluster_is_down(self, since, until):
        self.history.healths = [Health(frozenset(ASYNCHRONOUS.members if since <= time < until else ()), time) for time in range(100)]


class Checks(MadeUpHistory):
    def test_a_site_that_is_well(self):
        self.assertEqual(self.failed(), [])

    def test_a_hand_over_loses_a_write(self):
        self.event(Kind.ROUTINE, "db-1", 49, 51)
        self.lose_a_write()
        self.assertEqual(self.failed(), [2])

    def test_a_crash_may_lose_only_an_asynchronous_write(self):
        self.event(Kind.LOUD, "db-1", 49, 49)
        self.lose_a_write()
        self.assertEqual((self.failed(), self.failed(SYNCHRONOUS)), ([], [1]))

    def test_a_write_that_a_running_replica_had_is_lost(self):
        self.event(Kind.LOUD, "db-1", 49, 49)
        self.lose_a_write("db-3")
        self.assertEqual(self.failed(), [1])

    def test_two_dead_machines_lose_a_synchronous_write_only_without_copies(self):
        self.event(Kind.SILENT, "db-1 db-3", 49, 70)
        self.lose_a_write("db-3")
        self.assertEqual((self.failed(SYNCHRONOUS), self.failed(COPIES)), ([], [1]))

    def test_a_cold_start_loses_what_all_had_only_in_memory(self):
        self.event(Kind.CLUSTER, "db-1 db-2 db-3", 49, 50, Effect.RESTARTS)
        self.lose_a_write("db-2", "db-3")
        self.assertEqual((self.failed(), self.failed(dataclasses.replace(ASYNCHRONOUS, is_durable=False))), ([1], []))

    def test_two_primaries_unless_one_was_frozen(self):
        self.history.writes[700] = dataclasses.replace(self.history.writes[700], server="db-1")
        self.assertEqual(self.failed(), [1])
        self.event(Kind.SILENT, "db-1", 40, 69.5, Effect.FREEZES)
        self.assertEqual((self.failed(), self.failed(COPIES)), ([], [1]))

    def test_primary_passes_on_two_servers_only_around_a_forced_step(self):
        self.history.claims = [Claim(write.server, write.began, write.ended) for write in self.history.writes]
        self.assertEqual(self.failed(WITH_HTTP), [])
        self.history.claims[700] = dataclasses.replace(self.history.claims[700], server="db-1")
        self.event(Kind.SILENT, "db-1", 40, 69.5, Effect.FREEZES)
        for forced_at, failed in (63, [1]), (65, []), (75, []), (77, [1]):
            self.history.steps = [Remark("elect db --hand-over db-2 --force", forced_at)]
            self.assertEqual(self.failed(WITH_HTTP), failed, forced_at)

    def test_primary_must_pass_on_a_primary_without_a_fault(self):
        for gap_s, failed in (8, []), (10, [1]):
            self.history.claims = [Claim(write.server, write.began, write.ended) for write in self.history.writes
                                   if not 20 < write.ended < 20 + gap_s]
            self.assertEqual(self.failed(WITH_HTTP), failed)
        self.event(Kind.CLUSTER, "member-a member-b", 19, 30)
        self.event(Kind.LOUD, "db-1", 19, 19)
        self.assertEqual(self.failed(WITH_HTTP), [1])
        self.event(Kind.LOUD, "db-1", 21, 22)
        self.assertEqual(self.failed(WITH_HTTP), [])

    def test_a_failed_request_is_excused_only_by_a_fault_on_its_way(self):
        self.answer(30, error="status 503")
        self.event(Kind.SILENT, "db-1", 25, 35)
        self.assertEqual(self.failed(), [2])
        self.event(Kind.SILENT, "web-1", 25, 35)
        self.assertEqual(self.failed(), [])

    def test_a_crash_excuses_only_the_requests_that_were_under_way(self):
        self.event(Kind.LOUD, "web-1", 30, 30)
        self.answer(30, error="status 503")
        self.assertEqual(self.failed(), [])
        self.answer(33, error="status 503")
        self.assertEqual(self.failed(), [2])

    def test_another_service_answers_after_the_lease_has_ended(self):
        self.event(Kind.LOUD, "web-1", 30, 60)
        self.answer(35, service="admin", host="web-1")
        self.assertEqual(self.failed(), [])
        self.answer(45, service="admin", host="web-1")
        self.assertEqual(self.failed(), [3])

    def test_a_drain_must_hold_while_a_majority_is_there(self):
        self.answer(30, service="web", host="web-1", out_of_service="upgrading")
        self.event(Kind.CLUSTER, "member-a", 25, 35)
        self.event(Kind.ROUTINE, "web-1", 26, 35, Effect.DRAINS)
        self.history.healths = [Health(frozenset({"member-a"} if time < 30 else ()), time) for time in (27, 28, 30)]
        self.assertEqual(self.failed(), [3])
        self.history.healths[:2] = [Health(frozenset({"member-a", "member-b"}), time) for time in (27, 28)]
        self.assertEqual(self.failed(), [])

    def test_a_new_id_may_get_requests_only_just_after_its_reboot(self):
        rules = dataclasses.replace(ASYNCHRONOUS, new_id_grace_s=3)
        for number in range(200, 300):
            self.history.requests[number] = Request(number / 10 - 0.01, number / 10, service="web", host="web-2")
        self.answer(31, service="web", host="web-1", out_of_service="upgrading")
        self.assertEqual((self.failed(), self.failed(rules)), ([3], []))
        self.answer(34, service="web", host="web-1", out_of_service="upgrading")
        self.assertEqual(self.failed(rules), [3])

    def test_the_site_stays_impaired(self):
        self.history.unmended.append(Remark("db-3 is not current", 99))
        self.assertEqual(self.failed(), [4])

    def test_an_outage_that_ends_by_chance_after_ten_ttls(self):
        self.history.writes = [write for write in self.history.writes if not 10 < write.ended < 80]
        self.assertIn(4, self.failed())
        self.event(Kind.SILENT, "db-1", 10, 30)
        self.assertNotIn(4, self.failed())

    def test_status_keeps_silent_for_more_than_two_ttls(self):
        reads = self.history.reads
        for until, failed in (32, []), (45, [5]):
            self.history.reads = [read for read in reads if read.server != "db-3" or not 20 < read.ended < until]
            self.assertEqual(self.failed(), failed)

    def test_status_raises_a_false_alarm_and_its_text_stays_text(self):
        self.history.statuses[60] = Status("db-1", ("<script>",), (), 60, 60.1)
        self.assertEqual(self.failed(), [5])
        text = page("run", [], self.history, ASYNCHRONOUS, judge(self.history, ASYNCHRONOUS))
        self.assertIn("&lt;script&gt;", text)
        self.assertNotIn("<script>", text)
        self.event(Kind.LOUD, "db-1", 55, 55)
        self.assertEqual(self.failed(), [])

    def test_the_boot_of_a_database_explains_only_a_problem_of_its_election(self):
        bound = 60 - ASYNCHRONOUS.ttl_s / 2
        for problem, boot, failed in [("elections db", Boot("db-2", bound + 0.1), []), ("elections db", Boot("db-2", bound - 0.1), [5]),
                                      ("elections db", Boot("web-2", 59), [5]), ("rollouts upgrades", Boot("db-2", 59), [5])]:
            self.history.statuses[60] = Status("root", (problem,), (), 60, 60.1)
            self.history.boots = [boot]
            self.assertEqual(self.failed(), failed)

    def test_each_kind_of_event_stops_the_writes_for_a_limited_time(self):
        failsafe = dataclasses.replace(COPIES, has_failsafe=True)
        for kind, hosts, effects, rules, allowed_s, too_long_s in [
            (Kind.ROUTINE, "db-1", (), COPIES, 4, 6),
            (Kind.SILENT, "db-1", (Effect.RESTARTS,), COPIES, 13, 15),
            (Kind.SILENT, "db-1", (Effect.HANGS,), COPIES, 50, 52),
            (Kind.SILENT, "db-1 db-2", (), COPIES, 70, 80),
            (Kind.SILENT, "web-1", (), COPIES, 4, 6),
            (Kind.CLUSTER, "member-a", (), COPIES, 4, 6),
            (Kind.CLUSTER, "member-a member-b", (), COPIES, 70, 80),
            (Kind.CLUSTER, "member-a member-b", (), failsafe, 4, 6),
            (Kind.SILENT, "db-1 db-2 db-3", (Effect.SEVERS,), failsafe, 4, 6),
        ]:
            with self.subTest(kind=kind, hosts=hosts, effects=effects):
                self.setUp()
                self.event(kind, hosts, 10, 60, *effects)
                self.stop_writes(10, 10 + allowed_s)
                self.assertNotIn(6, self.failed(rules))
                self.stop_writes(10, 10 + too_long_s)
                self.assertIn(6, self.failed(rules))

    def test_a_later_fault_does_not_excuse_a_missing_failover(self):
        self.event(Kind.SILENT, "db-1", 10, 60)
        self.event(Kind.SILENT, "db-2", 40, 60)
        self.stop_writes(10, 60)
        self.assertIn(6, self.failed())

    def test_an_earlier_fault_does_not_excuse_a_loss(self):
        self.event(Kind.LOUD, "db-1", 40, 40)
        self.event(Kind.ROUTINE, "db-1", 49, 51)
        self.lose_a_write()
        self.assertEqual(self.failed(), [1])

    def test_a_replica_without_the_writes_of_a_primary_that_was_alone_is_promoted(self):
        self.event(Kind.SILENT, " ".join(SERVERS), 40, 60, Effect.RESTARTS)
        self.demand(Promise.PRIMARY_STAYS, 40, 60)
        self.lose_a_write()
        self.assertEqual(self.failed(COPIES), [1, 7])

    def test_no_fault_excuses_a_broken_promise(self):
        self.event(Kind.SILENT, " ".join(SERVERS), 10, 60, Effect.RESTARTS)
        self.stop_writes(20, 30)
        self.lose_a_write()
        self.assertEqual(self.failed(), [])
        self.starve("web-1", 9, 61)
        self.event(Kind.SILENT, "web-1 web-2", 10, 60, Effect.RESTARTS)
        self.history.boots.append(Boot("web-2", 30))
        self.assertEqual(self.failed(), [])
        for promise in Promise:
            with self.subTest(promise):
                self.history.demands.clear()
                self.demand(promise, 10, 60, "web-1 web-2")
                self.assertEqual(self.failed(), [7])

    def test_a_healthy_site_keeps_its_raft_term_and_its_sessions(self):
        first = ClusterState(2, frozenset({("+elect/db/c/1", 7), ("+svc/web/1", 8)}), 11)
        for term, sessions, broken in ((2, first.sessions | {("+svc/web/2", 9)}, None), (3, first.sessions, Promise.RAFT_LEADER_STAYS),
                                       (2, {("+elect/db/c/1", 7), ("+svc/web/1", 9)}, Promise.SESSIONS_LAST)):
            for promise in Promise.RAFT_LEADER_STAYS, Promise.SESSIONS_LAST:
                with self.subTest(broken=broken, promise=promise):
                    self.history.cluster_states, self.history.demands = [first, ClusterState(term, frozenset(sessions), 39)], []
                    self.demand(promise, 10, 40)
                    self.assertEqual(self.failed(), [7] if promise is broken else [])

    def test_a_repaired_host_must_serve_in_time(self):
        self.event(Kind.ROUTINE, "web-1", 10, 60, Effect.DRAINS)
        self.demand(Promise.HOSTS_SERVE, 40, 50, "web-1")
        self.starve("web-1", 10, 49)
        self.assertEqual(self.failed(), [])
        self.starve("web-1", 10, 51)
        self.assertEqual(self.failed(), [7])

    def test_only_a_boot_of_that_host_during_the_step_counts(self):
        for boot, counts in (Boot("web-1", 45), True), (Boot("web-2", 45), False), (Boot("web-1", 39), False), (Boot("web-1", 51), False):
            for promise, is_kept in (Promise.HOSTS_REBOOT, counts), (Promise.HOSTS_STAY_UP, not counts):
                with self.subTest(boot=boot, promise=promise):
                    self.history.boots, self.history.demands = [boot], []
                    self.demand(promise, 40, 50, "web-1")
                    self.assertEqual(self.failed(), [] if is_kept else [7])

    def test_planned_work_excuses_neither_a_failed_request_nor_a_broken_backend(self):
        self.event(Kind.ROUTINE, " ".join(BACKENDS), 10, 60, Effect.DRAINS)
        self.answer(30, error="status 503")
        self.answer(40, service="web", host="web-1", out_of_service="broken")
        self.assertEqual(self.failed(), [2, 3])

    def test_an_adoption_is_judged_although_it_precedes_the_events(self):
        self.history.began = 70
        self.demand(Promise.PRIMARY_STAYS, 10, 60)
        self.assertEqual(self.failed(), [7])

    def test_a_slow_replay_does_not_excuse_a_slow_hand_over(self):
        self.event(Kind.ROUTINE, "db-1", 30, 60, Effect.MEDDLES)
        self.event(Kind.ROUTINE, "db-2", 30, 60)
        self.stop_writes(44, 50)
        self.assertEqual(self.failed(COPIES), [6])

    def test_nor_a_slow_failover(self):
        self.event(Kind.LOUD, "db-1", 25, 60, Effect.RESTARTS)
        self.event(Kind.ROUTINE, "db-2", 25, 60)
        self.stop_writes(36, 50)
        self.assertIn(6, self.failed(COPIES))

    def test_the_last_read_fails(self):
        self.history.stored = None
        self.assertEqual(self.failed(), [1])
