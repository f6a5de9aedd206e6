#include "store/cluster/rpc/remote_calls.h"

#include <string>
#include <vector>

#include "tests/unit/store/cluster/rpc/rpc_fixture.h"

namespace cloakroom {
namespace {

class RemoteCallsTest : public TwoPrimariesTest {
 protected:
  static constexpr NodeMessageKind kKind = NodeMessageKind::kLogin;

  void SetUp() override {
    b.rpc.transport.SetHandler(kKind, [this](const auto& message) {
      if (b.rpc.MayLog()) received.push_back(std::stoull(message.payload));
      return b.rpc.MayLog();
    });
  }

  std::vector<uint64_t> received;
  std::string outcome;
  RemoteCalls::Call call{.slot = kSlotCount - 1,
                         .kind = kKind,
                         .payload = [](uint64_t number) { return std::to_string(number); },
                         .send_after = AckLevel::kReplicas,
                         .on_reply =
                             [this](std::string_view reply) {
                               outcome += reply;
                               return CallStatus::kDone;
                             },
                         .owner_slot = 0,
                         .until_us = a.rpc.DeadlineUs(),
                         .on_timeout = [this](bool /*was_sent*/) { outcome += "timeout"; }};
};

TEST_F(RemoteCallsTest, RemoteCallRetriesWithBackoffUntilItTimesOut) {
  a.rpc.calls.Start("call", call);
  RunFor(2 * kOtherShardMs);
  EXPECT_EQ(received, std::vector<uint64_t>(5, 1));
  EXPECT_EQ(outcome, "timeout");
}

TEST_F(RemoteCallsTest, OrderedRemoteCallAcceptsOnlyTheReplyToItsLatestAttempt) {
  call.execute_here = [] { return std::string(); };
  a.rpc.calls.Start("call", call);
  RunFor(300);
  a.rpc.calls.OnReply(kKind, received.at(0), "old");
  a.rpc.calls.OnReply(NodeMessageKind::kUser, received.at(1), "of another protocol");
  a.rpc.calls.OnReply(kKind, received.at(1), "new");
  EXPECT_EQ(outcome, "new");
}

TEST_F(RemoteCallsTest, RemoteCallIsSentOnlyAfterEarlierWritesAreCommitted) {
  a.shard.replica_acks().set_commit_index(0);
  WriteBatch batch;
  batch.Delete(0, a.shard.keys().Ref("key"));
  const uint64_t record = a.shard.Commit(batch);
  a.rpc.calls.Start("call", call);
  RunFor(100);
  EXPECT_TRUE(received.empty());
  a.shard.replica_acks().set_commit_index(record);
  RunFor(1);
  EXPECT_EQ(received.size(), 1U);
}

TEST_F(RemoteCallsTest, RemoteCallsResumeAfterAWritePause) {
  b.rpc.may_write = false;
  a.rpc.calls.Start("call", call);
  RunFor(100);
  EXPECT_TRUE(received.empty());
  std::swap(a.rpc.may_write, b.rpc.may_write);
  RunFor(1);
  a.rpc.calls.OnReply(kKind, received.at(0), "reply");
  EXPECT_EQ(outcome, "");
  a.rpc.may_write = true;
  RunFor(10);
  EXPECT_EQ(outcome, "reply");
}

}  // namespace
}  // namespace cloakroom
