#include "store/persistence/state_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "tests/support/sim_machine.h"

namespace cloakroom {
namespace {

class StateFileTest : public testing::Test {
 protected:
  StateFileTest() {
    EXPECT_TRUE(machine.disk.MakeDirectoryNow("/data") && machine.disk.SyncDirectoryNow("/"));
  }
  [[nodiscard]] Result<std::optional<std::string>> Load() { return file.Load(machine.disk); }

  SimMachine machine{3};
  const StateFile file{.path = "/data/state", .magic = "CLOAKTST", .format = 3};
};

TEST_F(StateFileTest, SaysWhatWasWritten) {
  EXPECT_EQ(*Load(), std::nullopt);
  ASSERT_TRUE(file.SaveNow(machine.disk, "first"));
  EXPECT_EQ(*Load(), "first");
  std::optional<Result<void>> saved;
  const auto saving =
      file.Save(machine.disk, "", [&saved](Result<void> result) { saved = std::move(result); });
  EXPECT_FALSE(saved.has_value()) << "the callback does not run within the call";
  machine.Settle();
  ASSERT_TRUE(saved && *saved);
  EXPECT_EQ(*Load(), "");
}

// A process that ends drops what it was writing. The disk may go before its files do.
TEST_F(StateFileTest, IsForgottenWithItsOwner) {
  ASSERT_TRUE(file.SaveNow(machine.disk, "old"));
  for (int steps = 0; steps < 4; ++steps) {
    auto saving = file.Save(machine.disk, "new", [](const Result<void>& /*result*/) { FAIL(); });
    for (int i = 0; i < steps; ++i) machine.disk.Poll();
    saving = nullptr;
    machine.Settle();
    EXPECT_THAT(**Load(), testing::AnyOf("old", "new"));
    ASSERT_TRUE(file.SaveNow(machine.disk, "old"));
  }
}

// After a power cut, either the old or the new file is there.
TEST_F(StateFileTest, SurvivesAPowerCutAtAnyMoment) {
  ASSERT_TRUE(file.SaveNow(machine.disk, "old"));
  int changed = 0;
  for (uint64_t steps = 0; steps < 12; ++steps) {
    machine.disk.power_left = steps;
    const bool saved = file.SaveNow(machine.disk, "new").has_value();
    machine.disk.Crash();
    const Result<std::optional<std::string>> found = Load();
    ASSERT_TRUE(found.has_value()) << found.error().message;
    EXPECT_TRUE(*found == "new" || (*found == "old" && !saved)) << **found;
    changed += *found == "new" ? 1 : 0;
    ASSERT_TRUE(file.SaveNow(machine.disk, "old"));
  }
  EXPECT_GT(changed, 0);
}

// A node must be able to change its role any number of times, even if no freed block comes back.
TEST_F(StateFileTest, IsSavedByItsSpareOnAFullDisk) {
  ASSERT_TRUE(file.SaveBySpareNow(machine.disk, "first"));
  machine.disk.block_bytes = 4096;
  machine.disk.capacity_bytes = 0;
  EXPECT_FALSE(file.SaveNow(machine.disk, "second"));
  for (const size_t size : {100U, 3000U, 0U, 50U}) {
    ASSERT_TRUE(file.SaveBySpareNow(machine.disk, std::string(size, 'x')));
    EXPECT_EQ(*Load(), std::string(size, 'x'));
  }
}

TEST_F(StateFileTest, SurvivesAPowerCutWhileItsSpareIsWritten) {
  int changed = 0;
  for (uint64_t steps = 0; steps < 40; ++steps) {
    ASSERT_TRUE(file.SaveBySpareNow(machine.disk, "the old contents"));
    machine.disk.power_left = steps % 8;
    const bool saved = file.SaveBySpareNow(machine.disk, "new").has_value();
    machine.disk.Crash();
    const Result<std::optional<std::string>> found = Load();
    ASSERT_TRUE(found.has_value()) << found.error().message;
    EXPECT_TRUE(*found == "new" || (*found == "the old contents" && !saved)) << **found;
    changed += *found == "new" ? 1 : 0;
  }
  EXPECT_GT(changed, 0);
}

TEST_F(StateFileTest, ADamagedFileIsRefused) {
  ASSERT_TRUE(file.SaveNow(machine.disk, "contents"));
  const std::string whole = machine.disk.Contents(file.path);
  for (uint64_t bit = 0; bit < whole.size() * 8; ++bit) {
    machine.disk.FlipBit(file.path, bit);
    const Result<std::optional<std::string>> found = Load();
    ASSERT_FALSE(found.has_value()) << bit;
    EXPECT_EQ(found.error().code, Code::kDamaged) << "a flipped bit is no newer build";
    machine.disk.FlipBit(file.path, bit);
  }
  const StateFile newer{.path = file.path, .magic = file.magic, .format = 4};
  ASSERT_TRUE(newer.SaveNow(machine.disk, "contents"));
  EXPECT_EQ(Load().error().code, Code::kUnavailable);
}

TEST_F(StateFileTest, HoldsAllAccountsOfACluster) {
  const std::string accounts(600 << 10, 'a');
  ASSERT_TRUE(file.SaveNow(machine.disk, accounts));
  EXPECT_TRUE(file.Load(machine.disk).value_or("") == accounts);
}

}  // namespace
}  // namespace cloakroom
