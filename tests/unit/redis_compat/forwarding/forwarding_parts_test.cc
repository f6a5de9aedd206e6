// The parts of forwarding: which commands are for the primary, greetings, and streams in memory.

#include <gtest/gtest.h>

#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/registry.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/forwarding/loopback.h"
#include "redis_compat/modules/all_modules.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

// What each node of a cluster executes itself. All other commands use data that only the primary
// has in its newest state. A new command belongs in this list, or gets a flag: see NeedsPrimary.
const std::set<std::string_view> kHere = {
    "auth",        "backup",       "bgrewriteaof", "bgsave",       "client",    "cluster",
    "command",     "config",       "copyout",      "debug",        "discard",   "echo",
    "exec",        "failover",     "hello",        "info",         "lastsave",  "memory",
    "monitor",     "multi",        "object",       "ping",         "promote",   "psubscribe",
    "pubsub",      "punsubscribe", "quit",         "readonly",     "readwrite", "replicaof",
    "replicate",   "reset",        "role",         "save",         "script",    "select",
    "shutdown",    "slaveof",      "slowlog",      "ssubscribe",   "subscribe", "sunsubscribe",
    "time",        "unsubscribe",  "latency",      "module",       "psync",     "replconf",
    "sync",        "acl",          "id.uuid",      "session.help", "snapshot",  "pfselftest",
    "access.list", "access.reset", "test.advance", "test.reset",   "xinfo",     "xgroup"};
// Subcommands of these that are for the primary.
const std::set<std::string_view> kForPrimary = {
    "memory|usage",    "object|encoding",       "object|freq",        "object|idletime",
    "object|refcount", "script|exists",         "script|flush",       "script|kill",
    "script|load",     "xinfo|consumers",       "xinfo|groups",       "xinfo|stream",
    "xgroup|create",   "xgroup|createconsumer", "xgroup|delconsumer", "xgroup|destroy",
    "xgroup|setid"};

TEST(ForwardedCommandsTest, EachCommandHasItsPlace) {
  Registry registry;
  RegisterAllModules(registry);
  for (const std::string_view name : kHere) EXPECT_NE(registry.Find(name), nullptr) << name;
  for (const auto& command : registry.commands()) {
    EXPECT_EQ(NeedsPrimary(*command->spec), !kHere.contains(command->full_name))
        << command->full_name;
    for (const auto& sub : command->subcommands)
      EXPECT_EQ(NeedsPrimary(*sub->spec), kForPrimary.contains(sub->full_name)) << sub->full_name;
  }
}

TEST(ClientGreetingTest, IsReadAsItWasWritten) {
  const ClientGreeting greeting{.db = 300,
                                .protocol = 3,
                                .no_touch = true,
                                .has_written = true,
                                .address = "[::1]:50412",
                                .name = "ana",
                                .shard = 0};
  const std::string bytes = EncodeGreeting(greeting);
  EXPECT_EQ(DecodeGreeting(bytes), greeting);
  EXPECT_EQ(DecodeGreeting(std::string("\1\7default\0\2\0\0\0", 14)), ClientGreeting())
      << "0.7.0 sends version 1 while it knows no primary";
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeGreeting(bytes.substr(0, size)).has_value()) << size;
  EXPECT_FALSE(DecodeGreeting(bytes + "x").has_value());
  EXPECT_FALSE(DecodeGreeting("\x03" + bytes.substr(1)).has_value()) << "another version";
}

/// Reads at most `space_bytes` at a time, and notes what it is told.
class Reader final : public StreamEvents {
 public:
  [[nodiscard]] std::span<char> ReadSpace() override {
    return std::span(space_).first(space_bytes);
  }
  void Received(size_t size_bytes) override { got.append(space_, size_bytes); }
  void Ended() override { told += "ended "; }
  void Broken() override { told += "broken "; }
  void Written() override { told += "written "; }

  size_t space_bytes = sizeof space_;
  std::string got;
  std::string told;

 private:
  char space_[1000];
};

class LoopbackTest : public testing::Test {
 protected:
  LoopbackTest() {
    first->SetEvents(&near);
    second->SetEvents(&far);
    first->StartReading();
    second->StartReading();
  }
  void Settle() {
    for (int i = 0; i < 10'000 && loopback.due(); ++i) loopback.Deliver();
    EXPECT_FALSE(loopback.due());
  }

  ManualClock clock;
  SimNetwork network{clock};
  Loopback loopback{network};
  std::pair<StreamPtr, StreamPtr> ends = loopback.MakeStream();
  StreamPtr& first = ends.first;
  StreamPtr& second = ends.second;
  Reader near;
  Reader far;
};

TEST_F(LoopbackTest, BytesArriveAtTheOtherEnd) {
  EXPECT_EQ(first->TryWrite("hello"), 5U);
  EXPECT_EQ(second->TryWrite("you"), 3U);
  EXPECT_EQ(far.got, "") << "nothing is told within a call";
  Settle();
  EXPECT_EQ(far.got, "hello");
  EXPECT_EQ(near.got, "you");
}

TEST_F(LoopbackTest, MuchIsWrittenAsItIsRead) {
  const std::string much(1'000'000, 'x');
  second->StopReading();
  const size_t taken = first->TryWrite(much);
  EXPECT_LT(taken, much.size());
  first->Write(much, taken);
  Settle();
  EXPECT_EQ(near.told, "");
  EXPECT_EQ(first->TryWrite("y"), 0U);
  second->StartReading();
  Settle();
  EXPECT_EQ(far.got, much);
  EXPECT_EQ(near.told, "written ");
}

TEST_F(LoopbackTest, TheEndComesAfterTheBytes) {
  EXPECT_EQ(first->TryWrite("bye"), 3U);
  first.reset();
  Settle();
  EXPECT_EQ(far.got, "bye");
  EXPECT_EQ(far.told, "ended ");
  second->Write("x", 0);
  Settle();
  EXPECT_EQ(far.told, "ended broken ");
}

TEST(ClientGreetingTest, NamesTheShardAndTheLastWriteInVersion2) {
  ClientGreeting greeting;
  greeting.shard = 300;
  greeting.last_write = {FirstEpochOf(300), 77, WriteLoss::kReported};
  std::string bytes = EncodeGreeting(greeting);
  EXPECT_EQ(DecodeGreeting(bytes), greeting);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeGreeting(bytes.substr(0, size)).has_value()) << size;
  bytes.back() = 3;
  EXPECT_FALSE(DecodeGreeting(bytes).has_value());
}

}  // namespace
}  // namespace cloakroom
