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

/// Records in the target which keys came from the source. Only those keys are ever replaced or
/// deleted, even by a later run. Each slot's entries are stored in that same slot, so a
/// failover cannot lose an entry but keep its key.
///
///   cloakroom:copy-in                 a hash from each source id to its ledger's name
///   cloakroom:copy-in:NAME:{TAG}      a set of "DB:KEY"
///
/// Methods that return void only queue commands in the Peer.
class Ledger {
 public:
  /// A scan position: the first slot not yet visited, and the cursors of partly scanned slots.
  struct Cursor {
    uint32_t next_slot = 0;
    std::map<uint32_t, std::string> begun;

    [[nodiscard]] bool done() const;
  };
  using KeysByDb = std::map<uint32_t, std::vector<std::string>>;

  explicit Ledger(Peer& target);

  /// Opens the ledger registered under any of `ids`, or creates one. Registers it under all `ids`.
  [[nodiscard]] Result<void> Open(std::span<const std::string> ids);
  /// Queues a lookup, whose reply is 1 if the key is in the ledger.
  void AskFor(uint32_t db, std::string_view key);
  void Add(uint32_t db, std::string_view key);
  void Remove(uint32_t db, std::string_view key);
  /// Reads some entries into `keys`, and returns the next cursor.
  [[nodiscard]] Result<Cursor> Scan(Cursor cursor, KeysByDb& keys);
  /// Writes to every slot, so that WAIT covers all shards. Returns the ledger's key count.
  [[nodiscard]] Result<uint64_t> Seal();
  [[nodiscard]] Result<void> Delete();

  /// Returns the memory that the ledger takes in each slot, or 0 where the target does not tell.
  [[nodiscard]] Result<std::vector<int64_t>> Measure();
  /// About how much memory it takes to add the `nth` entry of a slot, counted from 1.
  [[nodiscard]] static int64_t EntryBytes(std::string_view key, uint64_t nth);

 private:
  void Queue(std::string_view command, uint32_t db, std::string_view key, bool quiet);

  Peer& target_;
  uint32_t db_ = 0;  // the database that holds the ledger
  std::string name_;
  std::vector<std::string> sets_;  // the ledger's set names, indexed by slot
};

}  // namespace cloakroom::copy_in
