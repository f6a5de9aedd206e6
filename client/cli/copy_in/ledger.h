#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/copy_in/peer.h"

namespace cloakroom::copy_in {

/// Lists in the target which of its keys came from the source. Only these are ever replaced or
/// deleted, also by a later run. It has a set for each slot, in that slot, so a failover loses a
/// key before its entry.
///
///   cloakroom:copy-in                 a hash: for each id of a source, the name of its ledger
///   cloakroom:copy-in:NAME:{TAG}      a set of "DB:KEY"
///
/// Functions without a result only queue commands in the Peer.
class Ledger {
 public:
  /// Where a scan continues: the slots from `next_slot` on, and those that it has begun.
  struct Cursor {
    uint32_t next_slot = 0;
    std::map<uint32_t, std::string> begun;

    [[nodiscard]] bool done() const;
  };
  using KeysByDb = std::map<uint32_t, std::vector<std::string>>;

  explicit Ledger(Peer& target);

  /// Finds the ledger of the source that has any of `ids`, or begins one, and notes all ids.
  [[nodiscard]] Result<void> Open(std::span<const std::string> ids);
  /// The reply is 1 if the key is listed.
  void AskFor(uint32_t db, std::string_view key);
  void Add(uint32_t db, std::string_view key);
  void Remove(uint32_t db, std::string_view key);
  /// Reads some entries into `keys`, and returns the next cursor.
  [[nodiscard]] Result<Cursor> Scan(Cursor cursor, KeysByDb& keys);
  /// Writes to each slot, so that WAIT concerns all shards. Returns how many keys are listed.
  [[nodiscard]] Result<uint64_t> Seal();
  /// Deletes the ledger.
  [[nodiscard]] Result<void> Delete();

 private:
  void Queue(std::string_view command, uint32_t db, std::string_view key, bool quiet);

  Peer& target_;
  uint32_t db_ = 0;  // where the ledger is
  std::string name_;
  std::vector<std::string> sets_;  // by slot
};

}  // namespace cloakroom::copy_in
