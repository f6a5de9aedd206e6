#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "redis_compat/cluster/script_message.h"

namespace cloakroom {

/// The source texts of the scripts that cluster nodes have shared, as a list that other nodes read
/// in pages. Nothing is compiled here, so the list may change while a script runs.
class ScriptLibrary {
 public:
  static constexpr size_t kUnkeptMax = 500;
  /// A script in use is shared again after this many newer ones, long before it would be evicted.
  static constexpr uint64_t kRenewAfter = 100;
  static constexpr size_t kPageBytes = size_t{256} << 10;

  struct Entry {
    std::string text;
    bool kept = false;      // loaded by SCRIPT LOAD, so never evicted
    bool is_own = false;    // this node has shared it
    uint64_t serial = 0;    // the script's position in the list
    uint64_t renew_at = 0;  // see additions()
  };

  /// The entry with this hex SHA-1, in upper or lower case, or nullptr.
  [[nodiscard]] const Entry* Find(std::string_view sha) const;
  /// Adds a script, or marks it as recently used. If the count or memory limit is reached, evicts
  /// scripts that are not kept, the least recently added first.
  ///   is_own   whether this node shares the script, which moves it to the end of the list
  ///   returns  nullptr if the script does not fit
  const Entry* Add(std::string_view text, bool keep, bool is_own);
  /// Forgets all scripts. Serial numbers are never used again.
  void Clear();

  /// The page that begins at `offset` in the script numbered `serial`, or else at the next script.
  ///   all  whether to include scripts that other nodes have shared
  [[nodiscard]] ScriptPage Read(uint64_t serial, uint64_t offset, bool all) const;

  /// Rises with each new script that is not kept. It is never 0.
  [[nodiscard]] uint64_t additions() const { return additions_; }
  [[nodiscard]] size_t bytes_max() const { return bytes_max_; }
  void set_bytes_max(size_t bytes) { bytes_max_ = bytes; }

 private:
  using Entries = std::map<std::string, Entry, std::less<>>;
  void DisplaceOldest();

  Entries by_sha_;
  std::map<uint64_t, const Entry*> by_serial_;
  std::deque<Entries::iterator> unkept_;  // in eviction order
  size_t bytes_ = 0;
  size_t kept_bytes_ = 0;
  size_t bytes_max_ = 0;
  uint64_t last_serial_ = 0;
  uint64_t additions_ = 1;
};

}  // namespace cloakroom
