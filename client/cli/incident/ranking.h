#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom::incident {

/// Finds the keys with the most users in a stream of sessions, in a few megabytes. It is exact up
/// to `keys_max` keys. Beyond that it forgets rare keys, by lossy counting (Manku and Motwani,
/// 2002), which leaves a key that is frequent throughout the stream exact.
class Ranking {
 public:
  struct Row {
    std::string key;
    uint64_t hash = 0;
    uint32_t users = 0;
    uint32_t sessions = 0;
  };
  static constexpr size_t kRows = 10;

  explicit Ranking(size_t keys_max = 200'000) : keys_max_(keys_max) {}

  /// Counts a session. `hash` is that of `key`.
  ///   is_new_user  no earlier session has had both this key and this session's user
  void Add(std::string_view key, uint64_t hash, bool is_new_user);

  /// The top keys, by users and then by sessions.
  [[nodiscard]] std::vector<Row> Top() const;
  /// How many users a count may lack.
  [[nodiscard]] uint32_t error_max() const { return error_max_; }

 private:
  struct Counts {
    uint32_t users = 0;
    uint32_t sessions = 0;
    uint32_t error_max = 0;  // at the time when the key was added
  };

  void ForgetRareKeys();

  const size_t keys_max_;
  absl::flat_hash_map<uint64_t, Counts> counts_;  // by hash
  std::vector<Row> top_;                          // in no order
  uint32_t error_max_ = 0;
};

}  // namespace cloakroom::incident
