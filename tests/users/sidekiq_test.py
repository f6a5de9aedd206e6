"""Sidekiq: its worker process, and its API as an application or the web interface calls it."""

import os
import subprocess
import tempfile
import unittest

import servers
from clusters import ClusterCase, primary_of
from on_disk import wait_for
from users import HERE, UserCase

JOBS = os.path.join(HERE, "sidekiq_jobs.rb")


class SidekiqCase(UserCase):
    def setUp(self) -> None:
        super().setUp()
        self.env = ("env", f"REDIS_URL=redis://127.0.0.1:{self.server.port}/0")
        self.ruby = self.start_console(*self.env, "ruby", JOBS)
        self.log = self.enterContext(tempfile.NamedTemporaryFile("r"))

    def start_worker(self, threads: int) -> subprocess.Popen[bytes]:
        with open(self.log.name, "a") as log:
            worker = subprocess.Popen(
                [*self.env, "sidekiq", "--require", JOBS, "--queue", "urgent", "--queue", "default",
                 "--concurrency", str(threads), "--timeout", "1"], stdout=log, stderr=log)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        return worker

    def done(self) -> str:
        """Waits for the next report of a job."""
        popped = self.client.call("BLPOP", "done", 15)
        self.assertIsNotNone(popped, self.log.read())
        return popped[1].decode()


class Sidekiq(SidekiqCase):
    def test_sidekiq_runs_due_jobs_by_queue_then_by_age(self) -> None:
        self.ruby("Mail.perform_bulk([['ana'], ['bob'], ['eve'], ['joe']])")
        self.ruby("Mail.set(queue: 'urgent').perform_async('boss')")
        self.ruby("Mail.perform_in(7200, 'later'); Mail.perform_in(3600, 'soon')")
        self.assertTrue(self.ruby("Sidekiq::Queue.new.find { _1.args == ['eve'] }.delete"))
        self.assertEqual(self.ruby("Sidekiq::Stats.new.queues"), {"default": 3, "urgent": 1})
        self.assertEqual(self.ruby("Sidekiq::ScheduledSet.new.flat_map(&:args).sort"),
                         ["later", "soon"])

        self.start_worker(1)
        self.assertEqual([self.done() for _ in range(4)],
                         [f"mail to {user}" for user in ("boss", "ana", "bob", "joe")])
        self.await_blocked(1)
        self.ruby("Mail.perform_in(0.05, 'due')")
        self.assertEqual(self.done(), "mail to due")
        self.ruby("Sidekiq::ScheduledSet.new.scan('soon').first.add_to_queue")
        self.assertEqual(self.done(), "mail to soon")
        self.assertEqual(self.ruby("Sidekiq::ScheduledSet.new.flat_map(&:args)"), ["later"])
        self.assertNotRegex(self.log.read(), "WARN|ERROR")

    def test_sidekiq_retries_a_failed_job_then_moves_it_to_the_dead_set(self) -> None:
        self.start_worker(2)
        self.await_blocked(2)
        self.ruby("Charge.perform_async('ana')")
        wait_for(lambda: self.ruby("Sidekiq::RetrySet.new.size") == 1)
        self.assertEqual(self.ruby("Sidekiq::RetrySet.new.first['error_message']"),
                         "the bank is closed")
        self.ruby("Sidekiq::RetrySet.new.first.reschedule(Time.now)")
        wait_for(lambda: self.ruby("Sidekiq::DeadSet.new.size") == 1)
        self.client.call("SET", "bank", "open")
        self.ruby("Sidekiq::DeadSet.new.retry_all")
        self.assertEqual(self.done(), "charged ana")
        self.assertEqual(self.ruby("Sidekiq::Stats.new.then { [_1.retry_size, _1.dead_size] }"),
                         [0, 0])

    def test_sidekiq_loses_no_job_when_a_worker_exits(self) -> None:
        """A killed worker's BRPOP takes nothing. A stopped worker puts its job back."""
        killed = self.start_worker(2)
        self.await_blocked(2)
        killed.kill()
        self.await_blocked(0)
        job = self.ruby("Endless.perform_async")
        self.assertEqual(self.ruby("Sidekiq::Queue.new.map(&:jid)"), [job])

        stopped = self.start_worker(1)
        self.assertEqual(self.done(), "begun")
        self.assertEqual(self.ruby("Sidekiq::Queue.new.size"), 0)
        wait_for(lambda: stopped.pid in self.ruby("Sidekiq::ProcessSet.new.map { _1['pid'] }"))
        stopped.terminate()
        self.assertEqual(stopped.wait(30), 0)
        self.assertEqual(self.ruby("Sidekiq::Queue.new.map(&:jid)"), [job])


@unittest.skipIf(os.environ.get("CLOAKROOM_USERS_PEER"), "a replica of Redis takes no writes")
class SidekiqAtReplica(SidekiqCase, ClusterCase):
    needs_failover = True

    def start_server(self) -> servers.Server:
        nodes = self.form()
        self.primary = primary_of(nodes)
        self.replica = next(node for node in nodes if node is not self.primary)
        return self.replica.server

    def test_sidekiq_worker_continues_after_failover(self) -> None:
        self.start_worker(2)
        self.ruby("Mail.perform_bulk((1..20).map { [_1] })")
        self.assertCountEqual([self.done() for _ in range(20)],
                              [f"mail to {user}" for user in range(1, 21)])
        self.ruby("Mail.perform_in(3600, 'bob')")
        self.primary.kill()
        self.replica.insist("SET", "failover", "over")
        self.ruby("Mail.perform_async('ana')")
        self.assertEqual(self.done(), "mail to ana")
        self.ruby("Sidekiq::ScheduledSet.new.first.reschedule(Time.now)")
        self.assertEqual(self.done(), "mail to bob")
