#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "redis_compat/command/client_state.h"
#include "store/base/coding.h"
#include "store/base/function_ref.h"
#include "store/base/hash.h"
#include "store/base/text/glob.h"

namespace cloakroom {

/// A node's subscriber counts, encoded for other nodes: a snapshot, followed by the changes since.
/// PROTOCOL.md describes the format.
class SubscriptionLog {
 public:
  static constexpr size_t kNameBytesMax = Glob::kBytesMax;  // longer names are not shared
  static constexpr size_t kPageBytes = size_t{128} << 10;

  /// `id` must be random, so that other nodes notice a restart.
  explicit SubscriptionLog(uint64_t id) : id_(id) {}

  void Append(Topic topic, std::string_view name, size_t subscribers);
  /// Starts a log with a new id. `append_all` must call Append for each current name.
  void Rewrite(FunctionRef<void()> append_all);
  /// Whether enough changes have accumulated to pay for a rewrite.
  [[nodiscard]] bool needs_rewrite() const { return size() > 2 * snapshot_bytes_ + kPageBytes; }
  [[nodiscard]] size_t size() const { return entries_.size(); }

  /// Appends the page that begins at `offset`, which must be at most size(), to `out`.
  void WritePage(size_t offset, std::string& out) const;
  /// Reads the output of SubscriptionTable::WritePosition, and returns the offset of the next page.
  [[nodiscard]] size_t ReadPosition(ByteReader& in) const;

 private:
  uint64_t id_;
  std::string entries_;
  size_t snapshot_bytes_ = 0;
};

/// The subscriber counts of another node, built from the pages of its SubscriptionLog.
class SubscriptionTable {
 public:
  enum class Outcome : uint8_t {
    kCurrent,   // the table has everything that the log had when the page was sent
    kAdvanced,  // the page was applied, and the log has more
    kUnusable,  // the page is malformed, or does not continue the table
  };

  explicit SubscriptionTable(KeyedHash hash)
      : names_{Names(0, hash), Names(0, hash), Names(0, hash)} {}

  /// Applies a page. New names are skipped if the table would exceed `bytes_max`.
  [[nodiscard]] Outcome ReadPage(ByteReader& in, size_t bytes_max);
  /// Appends the log position that this table has reached to `out`.
  void WritePosition(std::string& out) const;
  /// Makes the table read the log again from its start. The counts stay available meanwhile.
  void Rewind();

  [[nodiscard]] uint64_t SubscribersOf(Topic topic, std::string_view name) const;
  /// The number of subscriptions that match a message. O(patterns).
  [[nodiscard]] uint64_t ReceiversOf(std::string_view channel, bool sharded) const;
  void ForEach(Topic topic, FunctionRef<void(std::string_view name)> visit) const;
  /// An estimate, which is 0 for an empty table.
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }
  [[nodiscard]] bool has_skipped_names() const { return has_skipped_names_; }

 private:
  struct Count {
    uint32_t subscribers = 0;
    uint32_t generation = 0;                // generation_ at the last update
    std::unique_ptr<const Glob> pattern{};  // nullptr for a channel
  };
  using Names = std::unordered_map<std::string, Count, KeyedHash, std::equal_to<>>;

  [[nodiscard]] static size_t BytesOf(std::string_view name, const Count& count);
  [[nodiscard]] const Names& Of(Topic topic) const { return names_[static_cast<size_t>(topic)]; }
  void Set(Topic topic, std::string_view name, uint32_t subscribers, size_t bytes_max);
  void EraseOldGenerations();

  std::array<Names, 3> names_;  // by Topic
  uint64_t log_id_ = 0;
  uint64_t offset_ = 0;
  uint32_t generation_ = 0;  // how often the table has started to read a log
  bool has_old_generations_ = false;
  bool has_skipped_names_ = false;
  size_t memory_bytes_ = 0;
};

}  // namespace cloakroom
