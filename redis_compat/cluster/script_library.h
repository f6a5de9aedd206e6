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

/// The texts of the scripts that the nodes of a cluster have shared. They form a list, which other
/// nodes read in pages. Nothing is compiled here, so it may change while a script runs.
class ScriptLibrary {
 public:
  static constexpr size_t kUnkeptMax = 500;
  /// A script in use is shared again after so many newer ones, long before they displace it.
  static constexpr uint64_t kRenewAfter = 100;
  static constexpr size_t kPageBytes = size_t{256} << 10;

  struct Entry {
    std::string text;
    bool kept = false;      // it is never displaced
    bool is_own = false;    // this node has shared it
    uint64_t serial = 0;    // its place in the list
    uint64_t renew_at = 0;  // see additions()
  };

  /// The entry with this SHA-1, in letters of any case, or nullptr.
  [[nodiscard]] const Entry* Find(std::string_view sha) const;
  /// Adds a text, or notes that it is still in use. Displaces the scripts that are not kept, the
  /// least recently added first, if there are too many or they take too much memory.
  ///   is_own   whether this node shares it. Then it moves to the end of the list
  ///   returns  nullptr if there is no room
  const Entry* Add(std::string_view text, bool keep, bool is_own);
  /// Forgets all scripts. Serial numbers are never used again.
  void Clear();

  /// The page that begins at `offset` in the text with the number `serial`, or with the next text.
  ///   all  whether it has the scripts of other nodes, too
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
  std::deque<Entries::iterator> unkept_;  // the next to be displaced is first
  size_t bytes_ = 0;
  size_t kept_bytes_ = 0;
  size_t bytes_max_ = 0;
  uint64_t last_serial_ = 0;
  uint64_t additions_ = 1;
};

}  // namespace cloakroom
