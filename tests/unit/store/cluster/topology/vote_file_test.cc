#include "store/cluster/topology/vote_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "store/base/format.h"
#include "tests/support/sim_machine.h"
#include "tests/support/worked_example.h"
#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

class VoteFileTest : public testing::Test {
 protected:
  VoteFileTest() {
    EXPECT_TRUE(machine.disk.MakeDirectoryNow("/data").has_value());
    EXPECT_TRUE(machine.disk.SyncDirectoryNow("/").has_value());
  }
  Result<std::unique_ptr<VoteFile>> Open() { return VoteFile::Open(machine.disk, "/data", random); }
  Result<void> Save(VoteFile& file, uint64_t promised) {
    Vote vote = file.found();
    vote.promised.counter = promised;
    std::optional<Result<void>> saved;
    file.Save(vote, [&saved](Result<void> result) { saved = std::move(result); });
    EXPECT_FALSE(saved.has_value()) << "called back from within the call";
    machine.Settle();
    return saved.value_or(Fail(Code::kIo, "it does not end"));
  }

  SimMachine machine{3};
  SeededRandom random{4};
};

TEST(VoteFormatTest, FollowsTheWorkedExample) {
  const std::string example =
      ExampleBytes(CLOAKROOM_SOURCE_DIR "/store/cluster/topology/FORMAT.md");
  EXPECT_EQ(HexText(EncodeVote(ExampleVote(), 5)), HexText(example));
  const StoredVote stored = *DecodeVote(example + "left from a longer vote");
  EXPECT_EQ(stored.serial, 5U);
  EXPECT_EQ(stored.vote.promised, ExampleVote().promised);
  EXPECT_EQ(stored.vote.document->topology, ExampleTopology());
  for (size_t bit = 0; bit < example.size() * 8; ++bit) {
    std::string bytes = example;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    EXPECT_FALSE(DecodeVote(bytes).has_value()) << bit;
  }
}

// The id must last as long as the promises, and no longer.
TEST_F(VoteFileTest, ANodeKeepsItsIdAsLongAsItsDisk) {
  const NodeId id = (*Open())->found().node;
  EXPECT_NE(id, kNoNode);
  machine.disk.Crash();
  EXPECT_EQ((*Open())->found().node, id);
  machine.disk.Replace();
  ASSERT_TRUE(machine.disk.MakeDirectoryNow("/data").has_value());
  EXPECT_NE((*Open())->found().node, id);
}

TEST_F(VoteFileTest, AFirstStartMayBeCutOffAnywhere) {
  for (uint64_t power = 0; power < 20; ++power) {
    machine.disk.Replace();
    ASSERT_TRUE(machine.disk.MakeDirectoryNow("/data").has_value());
    ASSERT_TRUE(machine.disk.SyncDirectoryNow("/").has_value());
    machine.disk.power_left = power;
    std::ignore = Open();
    machine.disk.Crash();
    const auto opened = Open();
    EXPECT_TRUE(opened.has_value()) << power << ": " << opened.error().message;
  }
}

TEST_F(VoteFileTest, AVoteThatIsCutOffLeavesTheOneBefore) {
  for (uint64_t promised = 1; promised < 50; ++promised) {
    auto file = *Open();
    ASSERT_EQ(file->found().promised.counter, promised - 1);
    ASSERT_TRUE(Save(*file, promised).has_value());
    Vote next = file->found();
    next.promised.counter = promised + 1;
    file->Save(next, [](const Result<void>& /*result*/) {});
    file.reset();
    machine.disk.Crash();
    file = *Open();
    const uint64_t found = file->found().promised.counter;
    EXPECT_GE(found, promised);
    promised = found;
  }
}

// What the process before has written and not synced is seen, but a power cut could take it back
// after it was relied on.
TEST_F(VoteFileTest, WhatIsFoundIsOnDisk) {
  machine.disk.faults.sync_fails = 1000;
  auto file = *Open();
  EXPECT_EQ(Save(*file, 1).error().code, Code::kSyncFailed);
  file.reset();
  machine.disk.KillProcess();
  file = *Open();
  ASSERT_EQ(file->found().promised.counter, 1U);
  file.reset();
  machine.disk.Crash();
  EXPECT_EQ((*Open())->found().promised.counter, 1U);
}

// A node that has forgotten its promises must not vote under its old id.
TEST_F(VoteFileTest, LostPromisesAreNoticed) {
  {
    const auto file = *Open();
    ASSERT_TRUE(Save(*file, 1).has_value());
    ASSERT_TRUE(Save(*file, 2).has_value());
  }
  for (const char* path : {"/data/topology.0", "/data/topology.1"}) {
    SCOPED_TRACE(path);
    ASSERT_TRUE(machine.disk.RenameNow(path, "/data/away").has_value());
    const auto opened = Open();
    ASSERT_FALSE(opened.has_value());
    EXPECT_EQ(opened.error().code, Code::kDamaged);
    EXPECT_THAT(opened.error().message, HasSubstr(std::string(path) + " is missing"));
    ASSERT_TRUE(machine.disk.RenameNow("/data/away", path).has_value());
  }
  machine.disk.FlipBit("/data/topology.0", 300);
  EXPECT_TRUE(Open().has_value());
  machine.disk.FlipBit("/data/topology.1", 300);
  EXPECT_THAT(Open().error().message, HasSubstr("both damaged"));
}

}  // namespace
}  // namespace cloakroom
