#include "redis_compat/dispatch/dispatcher.h"

#include <gtest/gtest.h>

#include "tests/support/harness.h"

namespace cloakroom {
namespace {

// Commands of this test only, so that it does not depend on the real ones.

Result<void> Put(CommandContext& ctx, Args args, Reply& reply) {
  ctx.batch.PutString(ctx.db(), ctx.Ref(args[1]), args[2], kNoDeadline);
  return reply.Ok();
}
Result<void> Look(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.FindForRead(ctx.Ref(args[1]));
  return entry == nullptr ? reply.Null() : reply.Bulk(entry->value());
}
/// Fills the batch, writes half a reply, then fails.
Result<void> PutAndFail(CommandContext& ctx, Args args, Reply& reply) {
  static_cast<void>(Put(ctx, args, reply));
  return Fail(Code::kOutOfRange, "no such luck");
}
/// Returns an error, but its batch is committed. The refusal of a reused token works like this.
Result<void> PutAndRefuse(CommandContext& ctx, Args args, Reply& reply) {
  ctx.batch.PutString(ctx.db(), ctx.Ref(args[1]), args[2], kNoDeadline);
  return reply.Error({Code::kNoSession, ""});
}
Result<void> Hush(CommandContext& ctx, Args args, Reply& /*reply*/) {
  ctx.client.options.reply_mode = args[1] == "off"    ? ReplyMode::kOff
                                  : args[1] == "skip" ? ReplyMode::kSkipNext
                                                      : ReplyMode::kOn;
  return {};
}
void HideSecond(std::span<std::string> words) { words[1] = "(redacted)"; }

void RegisterTrial(Registry& registry) {
  static const CommandSpec kSubs[] = {
      {"one", 3, 0, {}, "", "", "", "", "", Hush},
  };
  static const CommandSpec kRows[] = {
      {"put", 3, kWrite, {1, 1, 1}, "", "", "", "", "", Put},
      {"look", 2, kReadonly, {1, 1, 1}, "", "", "", "", "", Look},
      {"fail", 3, kWrite, {1, 1, 1}, "", "", "", "", "", PutAndFail},
      {"refuse", 3, kWrite, {1, 1, 1}, "", "", "", "", "", PutAndRefuse},
      {"hush", 2, kNoAuthNeeded, {}, "", "", "", "", "", Hush},
      {"alone", 1, kNoMulti, {}, "", "", "", "", "", Hush},
      ContainerRow("box", "", "", "", kSubs),
      {"secret", 3, kWrite, {1, 1, 1}, "", "", "", "", "", Put, "", {}, {}, nullptr, HideSecond},
      {"hidden", 3, kWrite | kAdmin | kSkipSlowlog, {1, 1, 1}, "", "", "", "", "", Put},
  };
  registry.Add(kRows);
}

class DispatcherTest : public ::testing::Test {
 protected:
  Harness h{{RegisterTrial}};
};

TEST_F(DispatcherTest, UnknownCommandsAnswerRedissError) {
  EXPECT_EQ(h.Run("Foo"), "-ERR unknown command 'Foo', with args beginning with: \r\n");
  EXPECT_EQ(h.Run("foo", "a", "b"),
            "-ERR unknown command 'foo', with args beginning with: 'a' 'b' \r\n");
  const std::string long_word(200, 'x');
  EXPECT_EQ(h.Run(long_word, long_word, "b"),
            "-ERR unknown command '(redacted)', with args beginning with: '(redacted)' 'b' \r\n")
      << "it may be a token";
  EXPECT_EQ(h.Run("foo", "a\r\nb"),
            "-ERR unknown command 'foo', with args beginning with: 'a  b' \r\n");
  EXPECT_EQ(h.Run("box", "two"), "-ERR unknown subcommand 'two'. Try BOX HELP.\r\n");
}

TEST_F(DispatcherTest, ArityErrorsNameTheCommandDownToItsSubcommand) {
  EXPECT_EQ(h.Run("PUT", "k"), "-ERR wrong number of arguments for 'put' command\r\n");
  EXPECT_EQ(h.Run("box", "one"), "-ERR wrong number of arguments for 'box|one' command\r\n");
  EXPECT_EQ(h.Run("box"), "-ERR wrong number of arguments for 'box' command\r\n");
  EXPECT_EQ(h.registry.Find("put")->stats.rejected, 1U);
  EXPECT_EQ(h.registry.Find("put")->stats.calls, 0U);
}

TEST_F(DispatcherTest, FailedCommandsLeaveNoTrace) {
  EXPECT_EQ(h.Run("fail", "k", "v"), "-ERR no such luck\r\n");
  EXPECT_EQ(h.Records(), 0U);
  EXPECT_EQ(h.Run("look", "k"), "$-1\r\n");
  EXPECT_EQ(h.registry.Find("fail")->stats.failed, 1U);
  EXPECT_EQ(h.dispatcher.meter().counters().errors.at("ERR"), 1U);
}

TEST_F(DispatcherTest, ARefusalMayCommit) {
  EXPECT_EQ(h.Run("refuse", "k", "v"), "-NOSESSION no such session\r\n");
  EXPECT_EQ(h.Records(), 1U);
  EXPECT_EQ(h.registry.Find("refuse")->stats.failed, 1U);
  EXPECT_EQ(h.dispatcher.meter().counters().errors.at("NOSESSION"), 1U);
}

TEST_F(DispatcherTest, RepliesDependOnTheNewestRecord) {
  EXPECT_EQ(h.Run("put", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.last_outcome.depends_on, 1U);
  EXPECT_EQ(h.Run("look", "k"), "$1\r\nv\r\n");
  EXPECT_EQ(h.last_outcome.depends_on, 1U);
  EXPECT_EQ(h.dispatcher.executor().lookups().hits, 1U);
}

TEST_F(DispatcherTest, WithoutThePasswordOnlyTheHandshakeRuns) {
  h.server.Require("hunter2");
  h.client().auth.logged_in = false;
  EXPECT_EQ(h.Run("look", "k"), "-NOAUTH Authentication required.\r\n");
  EXPECT_EQ(h.Run("hush", "on"), "");
  EXPECT_EQ(h.Run("nope"), "-ERR unknown command 'nope', with args beginning with: \r\n");
  h.client().auth.logged_in = true;
  EXPECT_EQ(h.Run("look", "k"), "$-1\r\n");
}

TEST_F(DispatcherTest, ClientReplyModesSilence) {
  EXPECT_EQ(h.Run("hush", "skip"), "");
  EXPECT_EQ(h.Run("put", "k", "v"), "") << "the one after SKIP";
  EXPECT_EQ(h.Run("look", "k"), "$1\r\nv\r\n");
  EXPECT_EQ(h.Run("hush", "off"), "");
  EXPECT_EQ(h.Run("look", "k"), "");
  EXPECT_EQ(h.Run("nope"), "");
  EXPECT_EQ(h.Run("hush", "on"), "");
  EXPECT_EQ(h.Run("look", "k"), "$1\r\nv\r\n");
}

// PAUSE WRITE does not delay reads, nor the errors of invalid commands.
TEST_F(DispatcherTest, PauseDelaysCommands) {
  h.server.pause_mode = PauseMode::kWrite;
  EXPECT_EQ(h.Run("put", "k", "v"), "");
  EXPECT_TRUE(h.last_outcome.postponed);
  EXPECT_EQ(h.Records(), 0U);
  EXPECT_EQ(h.Run("look", "k"), "$-1\r\n");
  EXPECT_FALSE(h.last_outcome.postponed);
  h.server.pause_mode = PauseMode::kAll;
  EXPECT_EQ(h.Run("look", "k"), "");
  EXPECT_TRUE(h.last_outcome.postponed);
  EXPECT_EQ(h.Run("look"), "-ERR wrong number of arguments for 'look' command\r\n");
  h.server.pause_mode = PauseMode::kOff;
  EXPECT_EQ(h.Run("put", "k", "v"), "+OK\r\n");
}

TEST_F(DispatcherTest, SlowCommandsAreLogged) {
  EXPECT_EQ(h.Run("put", "k", "v"), "+OK\r\n");
  EXPECT_TRUE(h.server.slow_log.entries().empty()) << "the threshold is -1: off";
  h.server.slow_log.SetOptions({.threshold_us = 0});
  EXPECT_EQ(h.Run("put", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("hidden", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("secret", "token", "v"), "+OK\r\n");
  ASSERT_EQ(h.server.slow_log.entries().size(), 2U);
  EXPECT_EQ(h.server.slow_log.entries()[0].args,
            (std::vector<std::string>{"secret", "(redacted)", "v"}));
  EXPECT_EQ(h.server.slow_log.entries()[1].args, (std::vector<std::string>{"put", "k", "v"}));
}

TEST_F(DispatcherTest, MonitorsSeeAllButAdminsAndSecrets) {
  h.server.monitors = 1;
  EXPECT_EQ(h.Run("put", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("hidden", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("secret", "token", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("put", "k"), "-ERR wrong number of arguments for 'put' command\r\n");
  ASSERT_EQ(h.server.monitored.size(), 2U);
  EXPECT_EQ(h.server.monitored[0],
            "+1700000000.000000 [0 127.0.0.1:50001] \"put\" \"k\" \"v\"\r\n");
  EXPECT_EQ(h.server.monitored[1].find("token"), std::string::npos);
}

TEST_F(DispatcherTest, MultiQueuesAndExecRunsOneRecord) {
  h.client().multi.is_open = true;
  EXPECT_EQ(h.Run("put", "a", "1"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("fail", "b", "2"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("put", "c", "3"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("look", "c"), "+QUEUED\r\n");
  EXPECT_EQ(h.Records(), 0U);
  std::string out;
  Reply reply(out, 2);
  h.dispatcher.executor().ExecuteQueue(h.client(), *h.registry.Find("alone"), reply);
  reply.Flush();
  EXPECT_EQ(out, "*4\r\n+OK\r\n-ERR no such luck\r\n+OK\r\n$1\r\n3\r\n");
  EXPECT_EQ(h.Records(), 1U) << "one record for all of an EXEC";
  EXPECT_FALSE(h.client().multi.is_open);
  EXPECT_EQ(h.client().multi.queue.size(), 0U);
}

TEST_F(DispatcherTest, WhatIsRefusedWhileQueueingBreaksTheTransaction) {
  h.client().multi.is_open = true;
  EXPECT_EQ(h.Run("alone"), "-ERR Command not allowed inside a transaction\r\n");
  EXPECT_TRUE(h.client().multi.is_broken);
  h.dispatcher.executor().Forget(h.client());
  h.client().multi.is_open = true;
  EXPECT_FALSE(h.client().multi.is_broken);
  static_cast<void>(h.Run("nope"));
  EXPECT_TRUE(h.client().multi.is_broken);
}

TEST_F(DispatcherTest, StatsAddUpAndReset) {
  for (int i = 0; i < 3; ++i) static_cast<void>(h.Run("look", "k"));
  static_cast<void>(h.Run("fail", "k", "v"));
  EXPECT_EQ(h.registry.Find("look")->stats.calls, 3U);
  EXPECT_EQ(h.dispatcher.meter().counters().commands, 4U);
  EXPECT_EQ(h.dispatcher.meter().counters().error_replies, 1U);
  EXPECT_EQ(h.client().usage.commands, 4U);
  EXPECT_EQ(h.client().usage.last_command, "fail");
  h.dispatcher.executor().ResetStats();
  EXPECT_EQ(h.registry.Find("look")->stats.calls, 0U);
  EXPECT_EQ(h.dispatcher.meter().counters().commands, 0U);
  EXPECT_TRUE(h.dispatcher.meter().counters().errors.empty());
  EXPECT_EQ(h.dispatcher.executor().lookups().misses, 0U);
}

}  // namespace
}  // namespace cloakroom
