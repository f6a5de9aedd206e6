#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "store/base/time.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// A value that RENAME, COPY or SMOVE sends to a key of another shard.
struct ValueOffer {
  /// How large `ops` and the two keys may be together: a value of 2 MB, and usual names.
  static constexpr size_t kBytesMax = 2'010'000;

  enum class Way : uint8_t {
    kRename = 0,
    kCopy = 1,
    kMember = 2,  // the target is a set, and gets one member more
  };
  Way way{};
  bool replaces = false;  // a value at the target gives way
  bool waits = false;     // it is repeated while the target is locked, instead of being refused
  uint32_t db = 0;        // of the target
  std::string key{};      // the target
  TimeMs now = 0;         // the sender's store time, to which the deadlines in `ops` belong
  TimeMs wall = 0;        // the sender's wall clock at `now`
  /// Make the value under any name. kMember: empty if the source lacks the member.
  std::string ops{};

  friend bool operator==(const ValueOffer&, const ValueOffer&) = default;
};

/// The ops that make the value of `entry`, with its deadlines. No value: they would be far larger
/// than ValueOffer::kBytesMax.
[[nodiscard]] std::optional<std::string> OpsOfValue(const Keyspace& keys, const Entry& entry,
                                                    TimeMs now);

}  // namespace cloakroom
