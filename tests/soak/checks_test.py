"""The soak test's checks must find each planted fault, and accept what the guarantees allow."""

import math
import time
import unittest
import unittest.mock

from alerts import shortened
from deployment import DISK, MAXMEMORY, RESIDENT_MAX, Fault
from job_queue import JobQueue
from ledger import Ledger, Session, Span
from load import Client
from meter import Sample, Usage, excess
from run import schedule
from soak import Soak


class LedgerTest(unittest.TestCase):
    """Ana logs in between the seconds 10 and 11, with an idle timeout of 100."""

    def setUp(self):
        self.ledger = Ledger()
        self.ana = Session("ana", "token", 100, Span(10, 11), absolute=250)

    def read(self, at, user, takes=1):
        self.ledger.observe(self.ana, Span(at, at + takes), user)

    def found(self, *failovers):
        faults = self.ledger.faults([Span(at, at + 1) for at in failovers])
        return ", ".join(each.partition(":")[0] for each in faults)

    def test_ledger_never_excuses_the_loss_of_a_replicated_login(self):
        self.ana.confirm()
        self.read(20, None)
        self.assertEqual(self.found(11), "unwanted logout")

    def test_ledger_excuses_a_lost_login_only_by_a_failover_between_login_and_read(self):
        self.read(20, None)
        self.assertEqual(self.found(), "unwanted logout")
        self.assertEqual(self.found(8, 22), "unwanted logout")
        self.assertEqual(self.found(11), "")

    def test_ledger_excuses_a_lost_extension_only_by_a_later_failover(self):
        self.ana.confirm()
        self.read(90, "ana")
        self.read(150, None)
        self.assertEqual(self.found(50), "unwanted logout")
        self.assertEqual(self.found(91), "")

    def test_ledger_allows_expiry_at_most_five_percent_early(self):
        for at, takes, fault in ((103, 1, "unwanted logout"), (104, 1, ""), (20, 85, "")):
            self.setUp()
            self.read(at, None, takes)
            self.assertEqual(self.found(), fault)

    def test_ledger_reports_a_session_that_outlives_its_idle_timeout(self):
        self.read(120, "ana")
        self.assertEqual(self.found(), "revived session")

    def test_ledger_reports_a_session_that_outlives_its_absolute_timeout(self):
        for user, fault in ((None, ""), ("ana", "revived session")):
            self.setUp()
            self.read(100, "ana")
            self.read(200, "ana")
            self.read(270, user)
            self.assertEqual(self.found(), fault)

    def test_ledger_reports_a_logout_undone_by_a_failover(self):
        self.ana.ended = "a logout"
        self.read(20, None)
        self.assertEqual(self.found(), "")
        self.read(30, "ana")
        self.assertEqual(self.found(25), "revived session")

    def test_ledger_reports_a_lost_session_that_reappears(self):
        self.read(20, None)
        self.read(30, "ana")
        self.assertEqual(self.found(11, 25), "revived session")

    def test_ledger_reports_a_token_that_returns_another_user(self):
        self.read(20, "ben")
        self.assertEqual(self.found(), "wrong session")

    def test_revokeall_ends_exactly_the_earlier_logins(self):
        for revocation, if_gone, if_there in (
                (Span(5, 6), "unwanted logout", ""), (Span(9, 10.5), "", ""),
                (Span(10.5, 12), "", ""), (Span(15, 16), "", "revived session"),
                (Span(15, math.inf), "", ""), (Span(22, 23), "unwanted logout", "")):
            for user, fault in ((None, if_gone), ("ana", if_there)):
                self.setUp()
                self.ledger.revocations.append(revocation)
                self.read(20, user)
                self.assertEqual(self.found(), fault, (revocation, user))


class ClientTest(unittest.TestCase):
    LOGINS = b"*2\r\n+token\r\n+secret\r\n" * 2

    def client(self, *replies):
        """Returns a client whose mock server sends `replies`. An empty reply disconnects."""
        self.ledger, link = Ledger(), unittest.mock.Mock()
        link.socket.recv.side_effect = replies
        return Client(lambda: link, self.ledger, [], math.inf)

    def test_login_counts_as_replicated_only_after_wait_confirms_it(self):
        for wait, faults in ((b":1\r\n", 1), (b":0\r\n", 0), (b"-UNCERTAIN\r\n", 0), (b"", 0)):
            client = self.client(self.LOGINS, wait, b"$-1\r\n")
            client.read(client.log_in(1, idle=3600)[:1])
            self.assertEqual(len(self.ledger.faults([Span(0, math.inf)])), faults, wait)

    def test_logout_is_retried_until_acknowledged(self):
        client = self.client(b"-UNCERTAIN\r\n", b"", b":1\r\n", b"*2\r\n+ana\r\n:1\r\n")
        ana = Session("ana", "token", math.inf, Span(0, 1))
        client.log_out([ana])
        client.read([ana])
        self.assertEqual(self.ledger.faults([]),
                         ["revived session: ana is logged in after a logout"])

    def test_update_must_survive_any_failover_once_acknowledged(self):
        old, new = (b"*4\r\n+ana\r\n:1\r\n+role\r\n+%b\r\n" % r for r in (b"member", b"guest"))
        for update, read, faults in (
                (b":1\r\n", old, ["lost update: ana is member, not guest"]), (b":1\r\n", new, []),
                (b":0\r\n", b"$-1\r\n", []), (b"-OOM\r\n", old, []), (b"-PARTIAL\r\n", new, [])):
            client, ana = self.client(update, read), Session("ana", "token", math.inf, Span(0, 1))
            client.demote([ana])
            client.read([ana])
            self.assertEqual(self.ledger.faults([Span(0, math.inf)]), faults)

    def test_queue_reports_a_missing_job_only_if_it_was_replicated(self):
        def complete_only_the_second_job(replicas):
            event = b"*1\r\n*2\r\n+key\r\n*1\r\n*2\r\n+1-0\r\n*2\r\n+job\r\n+1\r\n"
            queue = JobQueue(self.client(b":1\r\n:%d\r\n" % replicas, b"$-1\r\n*-1\r\n",
                                         b":1\r\n:1\r\n", b"$-1\r\n" + event))
            queue.step()
            queue.step()
            return queue.completed
        self.assertEqual(complete_only_the_second_job(replicas=0), 1)
        with self.assertRaisesRegex(Fault, "lost job"):
            complete_only_the_second_job(replicas=1)

    def test_login_refusal_is_reported_as_a_fault(self):
        with self.assertRaisesRegex(Fault, "SESSION.CREATE got OOM"):
            self.client(b"-OOM full\r\n-OOM full\r\n:1\r\n").log_in(1)


class SiteTest(unittest.TestCase):
    def soak(self, *alerts, doctor=""):
        """A site whose next samples have these alerts."""
        deployment = unittest.mock.MagicMock(**{"shell.return_value": doctor})
        with unittest.mock.patch("soak.Prometheus"):
            soak = Soak(deployment, 1, patience_s=0)
        soak.samples = [Sample(0, {}, {"Evicts"}, {"Evicts"}),
                        *(Sample(math.inf, {}, each, each) for each in alerts)]
        soak.events.append((time.monotonic(), "flood"))
        return soak

    def test_alert_check_ignores_alerts_of_earlier_events(self):
        self.soak({"Evicts"}, set()).await_alerts("Evicts")
        with self.assertRaisesRegex(Fault, "missing alert: Evicts"):
            self.soak({"Down"}).await_alerts("Evicts")

    def test_alert_counts_as_resolved_only_while_all_nodes_are_scraped(self):
        self.soak({"Evicts", "SlowTurns"}, {"NotReady", "SlowTurns"}).finish()
        with self.assertRaisesRegex(Fault, "staying alert: Evicts"):
            self.soak({"Evicts"}, {"Down"}, {"Evicts"}).finish()

    def test_doctor_finding_is_reported_as_a_fault(self):
        with self.assertRaisesRegex(Fault, "doctor: no backup"):
            self.soak(set(), doctor="no backup").finish()

    def test_meter_checks_each_memory_and_disk_limit(self):
        full = Usage(MAXMEMORY, 0, MAXMEMORY, MAXMEMORY, RESIDENT_MAX, DISK // 2)
        self.assertEqual(excess("node", full), "")
        for field, value in (("used", 1.4 * MAXMEMORY), ("resident_peak", RESIDENT_MAX + 1),
                             ("disk", DISK), ("disk_warning", "A snapshot has made room")):
            self.assertTrue(excess("node", full._replace(**{field: value})), field)

    def test_alert_scaling_shortens_only_the_time_windows(self):
        self.assertEqual(shortened("a[5m] > 10 * (b offset 1h)\nfor: 30s"),
                         "a[10000ms] > 10 * (b offset 120000ms)\nfor: 1000ms")

    def test_schedule_follows_the_seed_and_runs_every_event_at_least_once(self):
        first, again, other = ([*schedule([*"abcdefg"], seed, 0)] for seed in (1, 1, 2))
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)
        self.assertCountEqual(first, "abcdefg")


if __name__ == "__main__":
    unittest.main()
