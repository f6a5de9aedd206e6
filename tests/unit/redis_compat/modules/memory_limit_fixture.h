#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/resp/reply_reader.h"
#include "tests/support/harness.h"

namespace cloakroom {

inline constexpr std::string_view kExecOom =
    "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > "
    "'maxmemory'.\r\n";
inline constexpr std::string_view kOom =
    "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

/// Commands under a memory limit that is set a little above or below what is in use.
class MemoryLimitTest : public testing::Test {
 protected:
  /// Sets the limit `room_bytes` above the memory in use now, or below it if negative.
  void Limit(int64_t room_bytes, EvictionPolicy policy = EvictionPolicy::kNone) {
    const auto counted = static_cast<int64_t>(h.shard.Measure().Counted());
    options.limit_bytes = static_cast<uint64_t>(counted + room_bytes);
    options.eviction = {.policy = policy, .samples = 5, .tenacity = 100};
    h.shard.SetMemoryOptions(options);
  }
  void Unlimit() { h.shard.SetMemoryOptions({}); }
  void Fill(int keys, size_t value_bytes = 200) {
    for (int i = 0; i < keys; ++i)
      ASSERT_EQ(h.Run("SET", "key" + std::to_string(i), std::string(value_bytes, 'v')), "+OK\r\n");
  }
  static std::string Word(const std::string& reply, const std::string& name) {
    const ReplyTree value = ParseReplyTree(reply).value()[name];
    return (value.kind == ReplyKind::kInteger ? ":" : "") + value.text;
  }

  Harness h{{RegisterStrings, RegisterKeys, RegisterExpiry, RegisterHashes, RegisterSets,
             RegisterTransactions, RegisterConnection, RegisterSession, RegisterSortedSets,
             RegisterSortedRanges, RegisterSortedAlgebra}};
  Shard::MemoryOptions options;
};

}  // namespace cloakroom
