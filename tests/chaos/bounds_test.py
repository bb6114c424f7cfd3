"""Each exemption of the checks, with one made-up history just within its bound and one just beyond it.

The TTL is 6 s, and the drain time is 3 s. Where a test varies no number, it varies the cause.
"""
import dataclasses

from .checks import CHECKS, CLOSED, is_hindered, may_force_hand_over
from .checks_test import ASYNCHRONOUS, COPIES, SERVERS, SYNCHRONOUS, MadeUpHistory
from .history import Effect, Health, Kind, Promise, Request, Status

MEMBERS = "member-a member-b member-c"
FAILSAFE = dataclasses.replace(COPIES, has_failsafe=True)
TWO_SERVERS = dataclasses.replace(COPIES, servers=SERVERS[:2])
FOUR_BACKENDS = dataclasses.replace(ASYNCHRONOUS, backends=("web-1", "web-2", "web-3", "web-4"))
NGINX = dataclasses.replace(ASYNCHRONOUS, closes_connections=True)
TWO_BRIDGES = dataclasses.replace(ASYNCHRONOUS, bridges=("gateway-1", "gateway-2"))


def bound(within, beyond, rules=ASYNCHRONOUS):
    """The decorated method changes a good history. The class's check must accept it for the first value, and not for the second."""
    def decorate(change):
        def test(self):
            for value, is_rejected in (within, False), (beyond, True):
                self.setUp()
                change(self, value)
                findings = list(list(CHECKS.values())[self.check - 1](self.history, rules))
                self.assertEqual(bool(findings), is_rejected, f"with {value!r}: {findings[:1]}")
        return test
    return decorate


class Writes(MadeUpHistory):
    """The lost write is made at 49.9 s, and the database goes on without it at 50 s."""
    check = 1

    @bound(44, 43.8)
    def test_a_fault_loses_writes_for_one_ttl_after_its_end(self, ended):
        self.event(Kind.SILENT, "db-1", 40, ended)
        self.lose_a_write()

    @bound(38.1, 37.9)
    def test_a_replica_with_the_write_is_passed_over_for_two_ttls_after_its_fault(self, ended):
        self.event(Kind.SILENT, "db-3", 30, ended)
        self.event(Kind.LOUD, "db-1", 49, 49)
        self.lose_a_write("db-3")

    @bound(30, 29, dataclasses.replace(ASYNCHRONOUS, is_durable=False))
    def test_a_restart_empties_the_memory_only_of_earlier_writes(self, restarted):
        self.history.stored -= set(range(295, 500))
        self.history.reads = [read for read in self.history.reads if not 29.5 < read.ended < 50 or read.numbers == {295} and read.server == "db-3"]
        self.event(Kind.SILENT, "db-1", 30, 60)
        self.event(Kind.LOUD, "db-3", restarted, restarted, Effect.RESTARTS)

    @bound(("db-2",), ("db-2", "db-3"))
    def test_a_write_that_is_on_all_disks_is_never_lost(self, copies):
        self.event(Kind.CLUSTER, " ".join(SERVERS), 49, 50, Effect.RESTARTS)
        self.lose_a_write(*copies)

    @bound(38.1, 37.9, SYNCHRONOUS)
    def test_a_synchronous_write_needs_two_faults_within_two_ttls(self, ended):
        self.event(Kind.SILENT, "db-3", 30, ended)
        self.event(Kind.LOUD, "db-1", 49, 49)
        self.lose_a_write()

    @bound(38.1, 37.9, SYNCHRONOUS)
    def test_or_a_primary_that_was_frozen_within_two_ttls(self, woke):
        self.event(Kind.SILENT, "db-1", 30, woke, Effect.FREEZES)
        self.event(Kind.LOUD, "db-1", 49, 49)
        self.lose_a_write()

    @bound(26.1, 25.9, COPIES)
    def test_under_copies_the_store_must_also_have_been_wiped_within_four_ttls(self, ended):
        self.event(Kind.CLUSTER, MEMBERS, 20, ended, Effect.FORGETS)
        self.event(Kind.SILENT, "db-1 db-3", 49, 70)
        self.lose_a_write("db-3")

    def second_primary(self, woke):
        self.history.writes[700] = dataclasses.replace(self.history.writes[700], server="db-1")
        self.event(Kind.SILENT, "db-1", 40, woke, Effect.FREEZES)

    test_a_primary_that_wakes_up_is_stopped_within_half_a_ttl = bound(67.6, 66.9)(second_primary)
    test_a_primary_that_is_still_frozen_accepts_nothing = bound(71, 71.6)(second_primary)


class FailedRequests(MadeUpHistory):
    check = 2

    def fail_at(self, time, error="status 502"):
        self.history.requests[round(10 * time)] = Request(time - 0.01, time, error=error)

    @bound(31, 31.1)
    def test_a_crash_fails_requests_for_one_second(self, time):
        self.event(Kind.LOUD, "web-1", 30, 30)
        self.fail_at(time)

    @bound(32, 32.1)
    def test_a_frozen_instance_fails_requests_until_its_checks_and_a_drain_time_have_passed(self, time):
        self.event(Kind.SILENT, "web-1", 20, 41, Effect.FREEZES)
        self.fail_at(time)

    @bound(43, 43.1, dataclasses.replace(ASYNCHRONOUS, ttl_s=20))
    def test_or_its_ttl_if_that_is_longer(self, time):
        self.event(Kind.SILENT, "web-1", 20, 60)
        self.fail_at(time)

    @bound(38, 38.1)
    def test_the_loss_of_a_member_adds_one_ttl(self, time):
        self.event(Kind.SILENT, "web-1", 20, 60)
        self.event(Kind.CLUSTER, "member-a", 22, 60)
        self.fail_at(time)

    @bound(82, 82.1, FOUR_BACKENDS)
    def test_three_instances_that_vanish_are_missing_for_a_minute(self, time):
        self.event(Kind.SILENT, "web-1 web-2 web-3", 10, 95)
        self.fail_at(time)

    @bound("web-1 web-2 web-3", "web-1 web-2", FOUR_BACKENDS)
    def test_two_instances_are_not(self, hosts):
        self.event(Kind.SILENT, hosts, 10, 95)
        self.fail_at(23)

    def fail_after_outage(self, hosts, ended, time):
        self.event(Kind.CLUSTER, hosts, 5, ended)
        self.event(Kind.SILENT, "web-1", 20, 99)
        self.fail_at(time)

    @bound(97, 97.1)
    def test_an_instance_that_vanishes_in_an_outage_is_missing_for_a_minute_after_it(self, time):
        self.fail_after_outage("member-a member-b", 25, time)

    @bound(8.1, 7.9)
    def test_so_is_one_that_vanishes_within_two_ttls_after_an_outage_of_the_bridge(self, ended):
        self.fail_after_outage("gateway-1", ended, 50)

    @bound(42, 42.1, FOUR_BACKENDS)
    def test_missing_instances_fail_requests_for_two_ttls_after_their_return(self, time):
        self.event(Kind.SILENT, "web-1 web-2 web-3", 10, 30)
        self.fail_at(time)

    @bound(52, 52.1)
    def test_no_instance_is_left_until_two_ttls_after_a_drain(self, time):
        self.event(Kind.SILENT, "web-1", 10, 90)
        self.event(Kind.ROUTINE, "web-2", 35, 40, Effect.DRAINS)
        self.fail_at(time)

    @bound("web-1 web-2", "web-1", FOUR_BACKENDS)
    def test_a_rollout_leaves_half_of_the_instances(self, hosts):
        self.event(Kind.SILENT, hosts, 10, 90)
        self.event(Kind.ROUTINE, "web-1 web-2 web-3 web-4", 35, 60, Effect.DRAINS)
        self.fail_at(50)

    @bound("gateway-1 gateway-2", "gateway-2", TWO_BRIDGES)
    def test_only_if_all_bridges_were_cut_off(self, hosts):
        self.fail_after_outage(hosts, 15, 50)

    @bound(Kind.SILENT, Kind.LOUD)
    def test_and_not_if_the_bridge_has_only_crashed(self, kind):
        self.event(kind, "gateway-1", 15, 16)
        self.event(Kind.SILENT, "web-1", 20, 99)
        self.fail_at(50)

    @bound(14.1, 13.9, FOUR_BACKENDS)
    def test_three_instances_must_be_gone_at_once(self, ended):
        self.event(Kind.LOUD, "web-2 web-3", 10, ended)
        self.event(Kind.SILENT, "web-1", 20, 99)
        self.fail_at(50)

    @bound(60.1, 59.9, TWO_BRIDGES)
    def test_the_gateway_is_blind_from_the_loss_of_its_last_bridge(self, drained):
        self.event(Kind.SILENT, "gateway-1", 10, 90)
        self.event(Kind.ROUTINE, "web-1", 55, drained, Effect.DRAINS)
        self.event(Kind.SILENT, "gateway-2", 60, 90)
        self.fail_at(80)

    @bound(48.1, 47.9, TWO_BRIDGES)
    def test_or_of_the_first_if_it_had_no_time_to_turn_to_the_other(self, began):
        self.event(Kind.SILENT, "gateway-1", began, 90)
        self.event(Kind.ROUTINE, "web-1", 50, 55, Effect.DRAINS)
        self.event(Kind.SILENT, "gateway-2", 60, 90)
        self.fail_at(80)

    @bound(60.1, 59.9)
    def test_or_from_the_loss_of_the_majority(self, drained):
        self.event(Kind.CLUSTER, "member-a", 10, 90)
        self.event(Kind.ROUTINE, "web-1", 55, drained, Effect.DRAINS)
        self.event(Kind.CLUSTER, "member-b", 60, 90)
        self.cluster_is_down(62, 90)
        self.fail_at(80)

    @bound(20.1, 19.9)
    def test_a_blind_gateway_misses_only_the_drains_that_it_could_not_hear_of(self, drained):
        self.event(Kind.ROUTINE, "web-1", 15, drained, Effect.DRAINS)
        self.event(Kind.SILENT, "gateway-1", 20, 40)
        self.fail_at(25)

    @bound(11.1, 10.9)
    def test_not_one_that_has_long_been_in_effect(self, began):
        self.event(Kind.ROUTINE, "web-1", began, 40, Effect.DRAINS)
        self.event(Kind.SILENT, "gateway-1", 20, 40)
        self.fail_at(25)

    @bound("web-1", "db-1")
    def test_and_only_those_of_web_servers(self, host):
        self.event(Kind.ROUTINE, host, 22, 24, Effect.DRAINS)
        self.event(Kind.SILENT, "gateway-1", 20, 40)
        self.fail_at(25)

    @bound(42, 42.1, NGINX)
    def test_nginx_reloads_for_two_ttls_after_a_change(self, time):
        self.event(Kind.ROUTINE, "web-1", 25, 30, Effect.DRAINS)
        self.fail_at(time, CLOSED)

    @bound("web-1", "db-1", NGINX)
    def test_nginx_does_not_reload_for_the_database(self, host):
        self.event(Kind.ROUTINE, host, 25, 30, Effect.DRAINS)
        self.fail_at(28, CLOSED)

    @bound(3, 4, NGINX)
    def test_a_reload_fails_one_request_of_each_client(self, count):
        self.event(Kind.ROUTINE, "web-1", 25, 30, Effect.DRAINS)
        for number in range(count):
            self.fail_at(28 + 0.3 * number, CLOSED)

    @bound(8, 9, NGINX)
    def test_nginx_reloads_four_times_for_each_instance(self, count):
        self.event(Kind.ROUTINE, "web-1 web-2", 25, 60, Effect.DRAINS)
        for number in range(count):
            self.fail_at(28 + number, CLOSED)


class Routing(MadeUpHistory):
    check = 3

    def misroute(self, time):
        self.history.requests[round(10 * time)] = Request(time - 0.01, time, service="web", host="web-1", out_of_service="upgrading")

    @bound(39, 39.1)
    def test_a_crashed_instance_is_listed_for_a_ttl_and_a_drain_time(self, time):
        self.event(Kind.LOUD, "web-1", 30, 60)
        self.misroute(time)

    def misroute_to_silent_host(self, time):
        self.event(Kind.SILENT, "web-1", 20, 60)
        self.misroute(time)

    test_a_silent_instance_gets_requests_only_while_it_is_listed = bound(32, 32.1)(misroute_to_silent_host)
    test_and_when_it_returns = bound(58.6, 58.4)(misroute_to_silent_host)
    test_for_a_ttl_and_a_drain_time = bound(69, 69.1)(misroute_to_silent_host)

    def drain(self, hosts="web-1", began=22, ended=90):
        self.event(Kind.ROUTINE, hosts, began, ended, Effect.DRAINS)

    @bound(42, 42.1)
    def test_the_gateway_is_blind_for_two_ttls_after_an_outage_of_the_cluster(self, time):
        self.drain()
        self.event(Kind.CLUSTER, "member-a member-b", 20, 30)
        self.cluster_is_down(20, 35)
        self.misroute(time)

    @bound("member-a", "db-1")
    def test_an_outage_of_the_cluster_needs_a_fault_of_a_member(self, host):
        self.drain()
        self.event(Kind.SILENT, host, 20, 30)
        self.cluster_is_down(20, 30)
        self.misroute(25)

    @bound(42, 42.1)
    def test_the_gateway_is_blind_for_two_ttls_after_a_wipe(self, time):
        self.drain(began=6, ended=8)
        self.event(Kind.CLUSTER, MEMBERS, 20, 30, Effect.FORGETS)
        self.misroute(time)

    def misroute_without_bridge(self, time, **drain):
        self.drain(**drain)
        self.event(Kind.SILENT, "gateway-1", 20, 50)
        self.misroute(time)

    test_the_gateway_is_blind_for_two_ttls_after_a_fault_of_its_only_bridge = bound(62, 62.1)(misroute_without_bridge)
    test_the_gateway_turns_to_a_second_bridge_within_two_ttls = bound(32, 32.1, TWO_BRIDGES)(misroute_without_bridge)

    @bound("web-1", "web-2")
    def test_a_blind_gateway_misses_only_a_change_of_that_host(self, hosts):
        self.misroute_without_bridge(30, hosts=hosts)

    @bound(11.1, 10.9)
    def test_which_it_has_had_no_time_to_hear_of(self, began):
        self.misroute_without_bridge(30, began=began)

    @bound(20.1, 19.9)
    def test_a_rollout_may_change_the_host_for_as_long_as_it_lasts(self, ended):
        self.misroute_without_bridge(30, hosts="web-1 web-2", began=6, ended=ended)

    @bound(32.9, 33.1, dataclasses.replace(ASYNCHRONOUS, new_id_grace_s=3))
    def test_a_new_id_is_drained_within_its_grace(self, time):
        self.starve("web-1", 20, 30)
        self.misroute(time)


class Recovery(MadeUpHistory):
    """An impairment shows 2 s after the last success."""
    check = 4

    @bound(72, 73)
    def test_the_site_is_whole_after_ten_ttls(self, until):
        self.stop_writes(10, until)

    @bound(80, 81)
    def test_they_count_from_the_end_of_a_fault(self, until):
        self.event(Kind.SILENT, "db-1", 10, 20)
        self.stop_writes(10, until)

    @bound("member-a", "web-1")
    def test_the_fault_must_be_a_possible_cause(self, host):
        self.event(Kind.SILENT, host, 10, 30)
        self.stop_writes(10, 80)

    @bound(71, 73)
    def test_a_fault_after_ten_ttls_is_too_late(self, began):
        self.event(Kind.SILENT, "db-1", began, 80)
        self.stop_writes(10, 85)

    @bound(80, 81)
    def test_an_instance_gets_requests_ten_ttls_after_its_drain(self, until):
        self.event(Kind.ROUTINE, "web-1", 10, 20, Effect.DRAINS)
        self.starve("web-1", 10, until)

    @bound("web-1", "web-2")
    def test_the_drain_must_be_its_own(self, host):
        self.event(Kind.ROUTINE, host, 10, 80, Effect.DRAINS)
        self.starve("web-1", 10, 90)

    @bound(72, 73)
    def test_an_application_writes_again_within_ten_ttls(self, until):
        self.history.writes = [dataclasses.replace(write, is_application=not 10 < write.ended < until) for write in self.history.writes]


class Statuses(MadeUpHistory):
    check = 5

    def ask_at(self, time, *problems, user="root"):
        self.history.statuses = [Status(user, problems, (), time, time + 0.1)]

    def stop_replica(self, since, until):
        self.history.reads = [read for read in self.history.reads if read.server != "db-3" or not since < read.ended < until]

    @bound(33.9, 34.1)
    def test_a_problem_is_named_within_two_ttls(self, time):
        self.stop_writes(20, 60)
        self.ask_at(time)

    @bound(57.6, 57.3)
    def test_but_not_if_it_is_just_ending(self, time):
        self.stop_writes(20, 60)
        self.ask_at(time)

    @bound("stop_replica", "stop_writes")
    def test_a_machine_s_user_sees_at_least_that_nobody_leads(self, impair):
        getattr(self, impair)(20, 60)
        self.ask_at(40, user="db-1")

    @bound(42, 42.1)
    def test_a_fault_that_no_check_notices_is_unseen_for_two_ttls_after_its_end(self, time):
        self.event(Kind.SILENT, "db-1", 20, 30, Effect.UNSEEN)
        self.stop_writes(20, 60)
        self.ask_at(time)

    @bound("member-a", "db-1")
    def test_it_hides_only_what_it_can_cause(self, host):
        self.event(Kind.SILENT, host, 20, 50, Effect.UNSEEN)
        self.history.healths = [Health(frozenset({"member-a"}), 20)]
        self.ask_at(40)

    def ask_after_cold_start(self, time):
        """The last health check that finds no majority is at 38 s, and the next is at 39 s."""
        self.event(Kind.CLUSTER, " ".join((MEMBERS, *SERVERS)), 10, 40, Effect.RESTARTS)
        self.cluster_is_down(30, 39)
        self.stop_writes(10, 60)
        self.ask_at(time)

    test_dead_leases_deceive_for_one_ttl_after_the_cluster_s_return = bound(45, 45.1)(ask_after_cold_start)
    test_but_not_before_it = bound(36, 35.8)(ask_after_cold_start)

    @bound(42, 42.1)
    def test_an_instance_that_is_left_drained_is_named_two_ttls_after_the_drain(self, time):
        self.event(Kind.ROUTINE, "web-1", 20, 30, Effect.DRAINS)
        self.starve("web-1", 20, 60)
        self.ask_at(time)

    @bound("web-1", "db-1")
    def test_a_fault_of_the_database_does_not_hide_it(self, host):
        self.event(Kind.SILENT, host, 20, 50)
        self.starve("web-1", 20, 60)
        self.ask_at(40)

    @bound(42, 42.1)
    def test_a_replica_may_lag_unnamed_for_two_ttls_after_the_operator_s_work(self, time):
        self.event(Kind.ROUTINE, "db-3", 20, 30)
        self.stop_replica(20, 60)
        self.ask_at(time)

    @bound(41.9, 42.1)
    def test_and_for_a_third_of_a_ttl_after_its_boot(self, time):
        self.event(Kind.SILENT, "db-3", 10, 40, Effect.RESTARTS)
        self.stop_replica(10, 60)
        self.ask_at(time)

    def alarm_beside_fault(self, time):
        self.event(Kind.LOUD, "db-1", 30, 30)
        self.ask_at(time, "a problem")

    test_an_alarm_ends_two_ttls_after_its_cause = bound(42, 42.1)(alarm_beside_fault)
    test_an_alarm_comes_at_most_a_third_of_a_ttl_before_the_clients_notice = bound(28, 27.8)(alarm_beside_fault)

    @bound((Effect.MEDDLES,), ())
    def test_a_backup_is_no_cause_for_an_alarm(self, effects):
        self.event(Kind.ROUTINE, "member-a", 30, 31, *effects)
        self.ask_at(32, "a problem")

    @bound(17, 17.1)
    def test_the_alarms_of_the_set_up_end_after_two_ttls(self, time):
        self.ask_at(time, "a problem")


class Progress(MadeUpHistory):
    """The writes of db-1 stop at 10 s, unless a test says otherwise."""
    check = 6

    def strike(self, hosts, *effects, began=10, ended=40):
        self.event(Kind.SILENT, hosts, began, ended, *effects)

    @bound(14.4, 14.6)
    def test_a_hand_over_takes_three_quarters_of_a_ttl(self, until):
        self.event(Kind.ROUTINE, "db-1", 10, 30, Effect.MEDDLES)
        self.stop_writes(10, until)

    @bound(20.4, 20.6)
    def test_a_restart_in_a_pause_adds_a_ttl(self, until):
        self.event(Kind.ROUTINE, "db-1", 10, 30, Effect.PAUSES)
        self.stop_writes(10, until)

    @bound(24.9, 25.1)
    def test_the_times_of_routine_work_add_up(self, until):
        self.event(Kind.ROUTINE, "db-1", 10, 30, Effect.DRAINS)
        self.event(Kind.ROUTINE, "db-1", 11, 30, Effect.MEDDLES)
        self.stop_writes(10, until)

    @bound(23.4, 23.6)
    def test_a_failover_takes_no_longer_beside_a_backup(self, until):
        self.event(Kind.ROUTINE, MEMBERS, 9, 10.5)
        self.strike("db-1")
        self.stop_writes(10, until)

    @bound(29.4, 29.6, dataclasses.replace(COPIES, members=SERVERS))
    def test_a_primary_that_was_a_member_adds_a_ttl(self, until):
        self.strike("db-1")
        self.stop_writes(10, until)

    @bound(33.9, 34.1)
    def test_the_loss_of_another_member_only_delays_a_failover(self, until):
        self.strike("db-1")
        self.strike("member-a")
        self.stop_writes(10, until)

    @bound(27.9, 28.1, COPIES)
    def test_so_does_a_bulk_load_under_copies(self, until):
        self.event(Kind.ROUTINE, "db-1", 9, 30, Effect.LOADS)
        self.strike("db-1")
        self.stop_writes(10, until)

    @bound(60.4, 60.6)
    def test_a_primary_that_hangs_adds_the_patience(self, until):
        self.strike("db-1", Effect.HANGS, ended=90)
        self.stop_writes(10, until)

    @bound(14.4, 14.6)
    def test_the_primary_needs_no_single_replica(self, until):
        self.strike("db-3", Effect.BLOCKS, Effect.HANGS)
        self.stop_writes(10, until)

    @bound(14.4, 14.6, FAILSAFE)
    def test_a_leader_in_failsafe_mode_outlasts_a_wipe(self, until):
        self.strike(MEMBERS, Effect.FORGETS)
        self.stop_writes(10, until)

    @bound(14.4, 14.6, FAILSAFE)
    def test_and_a_cut_from_the_cluster(self, until):
        self.strike(" ".join(SERVERS), Effect.SEVERS)
        self.stop_writes(10, until)

    @bound(63.9, 64.1)
    def test_where_no_failover_is_promised_writes_go_on_four_ttls_after_the_fault(self, until):
        self.strike("db-1", Effect.BLOCKS)
        self.stop_writes(10, until)

    @bound(63.9, 64.1)
    def test_so_they_do_after_two_members_in_turn(self, until):
        self.strike("member-a", began=9, ended=10)
        self.strike("member-b")
        self.stop_writes(10, until)

    @bound(63.9, 64.1)
    def test_and_after_a_wipe(self, until):
        self.strike(MEMBERS, Effect.FORGETS)
        self.stop_writes(10, until)

    @bound(75.9, 76.1)
    def test_a_wipe_that_meets_another_fault_adds_two_ttls_for_the_operator(self, until):
        self.strike(MEMBERS, Effect.FORGETS, ended=15)
        self.strike("db-1")
        self.stop_writes(10, until)

    @bound(29.4, 29.6)
    def test_a_member_s_slow_disk_costs_at_most_a_failover_and_a_ttl(self, until):
        self.strike("member-a", Effect.BLOCKS)
        self.stop_writes(10, until)

    @bound(33.9, 34.1)
    def test_the_loss_of_members_counts_once(self, until):
        self.strike("db-1")
        for began in 8, 11, 14:
            self.strike("member-a", began=began, ended=began)
        self.stop_writes(10, until)

    @bound(43.9, 44.1)
    def test_no_sum_exceeds_four_ttls_after_the_faults(self, until):
        self.strike("db-1", Effect.HANGS, ended=20)
        self.strike("member-a", ended=11)
        self.stop_writes(10, until)

    @bound(49.4, 49.6)
    def test_a_failover_counts_from_one_ttl_after_the_end_of_a_replica_s_fault(self, until):
        self.strike("db-1", ended=90)
        self.strike("db-2", began=12, ended=30)
        self.stop_writes(10, until)

    @bound(33.9, 34.1)
    def test_or_of_a_hand_over_whose_time_is_added(self, until):
        self.event(Kind.ROUTINE, "db-2", 9, 10, Effect.MEDDLES)
        self.strike("db-1")
        self.stop_writes(10, until)

    @bound(25.4, 25.6)
    def test_or_from_the_primary_s_second_fault(self, until):
        self.strike("db-1", ended=10)
        self.strike("db-1", began=12)
        self.stop_writes(10, until)

    @bound(53.9, 54.1, FAILSAFE)
    def test_it_waits_for_the_cluster_but_not_for_the_former_primary(self, until):
        self.strike("db-1", ended=90)
        self.strike(MEMBERS, ended=30)
        self.stop_writes(10, until)

    def miss_failover(self):
        """The primary is away from 30 s to 45 s, and the writes wait for its return."""
        self.strike("db-1", began=30, ended=45)
        self.stop_writes(30, 47)

    def after(kind, hosts, *effects):
        def change(self, ended):
            self.event(kind, hosts, 20, ended, *effects)
            self.miss_failover()
        return change

    test_a_replica_s_fault_meets_a_failover_for_one_ttl = bound(27.6, 27.4)(after(Kind.LOUD, "db-3"))
    test_so_does_a_hand_over = bound(24.1, 23.9)(after(Kind.ROUTINE, "db-3", Effect.MEDDLES))
    test_a_bulk_load = bound(24.1, 23.9)(after(Kind.ROUTINE, "db-1", Effect.LOADS))
    test_a_new_machine = bound(24.1, 23.9)(after(Kind.SILENT, "db-3", Effect.ERASES))
    test_a_restart_without_a_disk = bound(24.1, 23.9, dataclasses.replace(ASYNCHRONOUS, is_durable=False))(
        after(Kind.LOUD, "db-3", Effect.RESTARTS))
    test_and_the_loss_of_a_member = bound(24.1, 23.9)(after(Kind.LOUD, "member-a"))

    @bound(26, 25)
    def test_an_earlier_fault_counts_only_while_the_primary_is_new(self, promoted):
        self.strike("db-1", began=19, ended=19)
        self.history.writes = [dataclasses.replace(write, server="db-2") if write.ended < promoted - 2 else write
                               for write in self.history.writes]
        self.miss_failover()

    @bound(30.5, 29)
    def test_or_while_a_replica_has_not_caught_up(self, current):
        self.strike("db-3", began=19, ended=19)
        self.history.reads = [read for read in self.history.reads if read.server != "db-3" or not 19 < read.ended < current]
        self.miss_failover()

    @bound(22.1, 21.9)
    def test_the_majority_is_lost_only_if_members_are_down_together(self, ended):
        self.strike("member-a", began=20, ended=ended)
        self.strike("member-b", began=28, ended=45)
        self.stop_writes(30, 47)

    @bound("db-2", "db-3")
    def test_two_faults_stop_a_healthy_primary_only_on_two_replicas(self, host):
        self.strike(host, began=9, ended=9)
        self.strike("db-3")
        self.stop_writes(10, 40)

    @bound(24.1, 23.9, FAILSAFE)
    def test_the_failsafe_mode_fails_only_beside_a_fault_of_a_candidate(self, ended):
        self.strike("db-3", began=20, ended=ended)
        self.strike(MEMBERS, began=30, ended=45)
        self.stop_writes(30, 47)

    @bound("db-3", "member-a", FAILSAFE)
    def test_and_not_of_a_member(self, host):
        self.strike(host, began=9, ended=9)
        self.strike(MEMBERS)
        self.stop_writes(10, 40)

    @bound(23.4, 23.6)
    def test_a_fault_meets_a_failover_if_it_begins_before_that_is_due(self, began):
        self.strike("db-1")
        self.strike("db-2", began=began)
        self.stop_writes(10, 45)

    @bound(63.9, 64.1, TWO_SERVERS)
    def test_on_two_machines_writes_go_on_four_ttls_after_a_fault_of_either(self, until):
        self.strike("db-2")
        self.stop_writes(10, until)

    @bound("db-2", "member-a", TWO_SERVERS)
    def test_a_fault_of_a_member_is_no_excuse_there(self, host):
        self.strike(host)
        self.stop_writes(10, 20)

    @bound(14.4, 14.6, TWO_SERVERS)
    def test_nor_is_a_reboot_by_the_routine(self, until):
        self.event(Kind.ROUTINE, "db-2", 10, 30, Effect.MEDDLES)
        self.stop_writes(10, until)


class Demands(MadeUpHistory):
    """db-2 takes over at 50 s."""
    check = 7

    @bound(49.9, 50.1)
    def test_the_primary_stays_until_the_step_ends(self, ended):
        self.demand(Promise.PRIMARY_STAYS, 40, ended)

    @bound(50.05, 49.95)
    def test_it_is_the_server_of_the_last_write_before_the_step(self, began):
        self.demand(Promise.PRIMARY_STAYS, began, 60)

    @bound(24.4, 24.6)
    def test_writes_stop_for_three_quarters_of_a_ttl(self, until):
        self.demand(Promise.WRITES_GO_ON, 10, 40)
        self.stop_writes(20, until)

    @bound(14.4, 14.6)
    def test_a_step_without_any_write_is_one_long_stop(self, ended):
        self.demand(Promise.WRITES_GO_ON, 10, ended)
        self.stop_writes(5, 40)

    @bound(49.8, 50)
    def test_the_writes_of_the_step_are_kept(self, ended):
        self.demand(Promise.WRITES_ARE_KEPT, 40, ended)
        self.lose_a_write()

    @bound(39.9, 40.1)
    def test_going_on_alone_ends_within_five_ttls(self, ended):
        self.demand(Promise.ENDS_BY_ITSELF, 10, ended)


class OperatorsWork(MadeUpHistory):
    def may_force(self, time, wiped=(20, 22), other="db-1"):
        """The writes stop at 30 s, and the other fault ends at 40 s."""
        self.setUp()
        self.event(Kind.CLUSTER, MEMBERS, *wiped, Effect.FORGETS)
        self.event(Kind.SILENT, other, 30, 40)
        self.stop_writes(30, 99)
        return may_force_hand_over(self.history, ASYNCHRONOUS, time)

    def test_a_hand_over_is_forced_only_within_six_ttls_after_the_faults(self):
        self.assertEqual([self.may_force(time, (28, 30)) for time in (31, 33, 75.9, 76.1)], [False, True, True, False])

    def test_only_if_the_writes_have_stopped_within_two_ttls_after_the_wipe(self):
        self.assertEqual([self.may_force(35, (10, ended)) for ended in (18.1, 17.9)], [True, False])

    def test_and_only_if_that_has_met_an_event_of_a_candidate(self):
        self.assertEqual([self.may_force(35, other=host) for host in ("db-3", "web-1")], [True, False])

    def test_work_may_fail_for_two_ttls_after_an_event_on_what_it_needs(self):
        for host, ended, is_excused in ("member-a", 18.1, True), ("member-a", 17.9, False), ("db-3", 30, True), ("web-1", 30, False):
            self.setUp()
            self.event(Kind.SILENT, host, 10, ended)
            self.event(Kind.ROUTINE, "db-1", 30, 31, Effect.MEDDLES)
            self.assertEqual(is_hindered(self.history, ASYNCHRONOUS, self.history.events[-1]), is_excused, (host, ended))

    def test_or_during_a_query_on_the_same_host(self):
        for ended, is_excused in (30.1, True), (29.9, False):
            self.setUp()
            self.event(Kind.ROUTINE, "db-2", 10, ended)
            self.event(Kind.ROUTINE, "db-2", 30, 31, Effect.MEDDLES)
            self.assertEqual(is_hindered(self.history, ASYNCHRONOUS, self.history.events[-1]), is_excused)
