#include "store/rows/pending_eviction.h"

#include <gtest/gtest.h>

#include "store/operations/sessions/token.h"
#include "store/restore/restore_target.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

class PendingEvictionTest : public testing::Test {
 protected:
  ManualClock clock;
  SeededRandom random{1};
  Shard shard{clock, random, {}};
  WriteBatch batch;
  const SessionKey token = KeyOfToken(IssueToken(7, random));
  const RowKey row = PendingEviction::KeyOfLocalLogin(token);
  const PendingEviction pending{
      "web", "ana", 2, {DerivedHandle(token)}, {"shop", "127.0.0.1:5000"}};
};

TEST_F(PendingEvictionTest, RowIsReadBackUnlessItIsTruncated) {
  pending.Put(shard.keys(), row, batch);
  shard.Commit(batch);
  const PendingEviction read = PendingEviction::At(shard.keys(), row).value_or(PendingEviction());
  EXPECT_EQ(std::tie(read.ns, read.user, read.max, read.victims, read.actor),
            std::tie(pending.ns, pending.user, pending.max, pending.victims, pending.actor));
  for (std::string value(row.Find(shard.keys())->value()); !value.empty();) {
    value.pop_back();
    row.Put(shard.keys(), value, batch);
    shard.Commit(batch);
    EXPECT_FALSE(PendingEviction::At(shard.keys(), row)) << value.size();
  }
}

TEST_F(PendingEvictionTest, RestoreSkipsTheRowButKeepsTheReceiptOfARename) {
  const RowKey receipt = RowKey::In(kReceiptsDb, token.slot(), 'r' + std::string(token.view()));
  pending.Put(shard.keys(), row, batch);
  receipt.Put(shard.keys(), {}, batch);
  const RpcContext context{clock, shard};
  ASSERT_TRUE(RestoreTarget(context).Apply(
      {.operation = RestoreRequest::Operation::kLoad, .body = batch.bytes()}));
  EXPECT_EQ(row.Find(shard.keys()), nullptr);
  EXPECT_NE(receipt.Find(shard.keys()), nullptr);
}

}  // namespace
}  // namespace cloakroom
