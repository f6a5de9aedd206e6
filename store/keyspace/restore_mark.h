#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// Marks that a backup is being restored into this shard: see store/restore/README.md. It is
/// stored as an entry, so every log, snapshot and replica has the mark that matches its data.
struct RestoreMark {
  enum class Stage : uint8_t {
    kNone,      // there is no mark
    kLoading,   // this shard has a part of its data
    kLoaded,    // this shard has all of its data
    kSettling,  // all shards are loaded, and are completing in-flight cross-shard requests
  };
  Stage stage = Stage::kNone;
  uint64_t run = 0;    // the random id of the only process that may continue
  uint64_t step = 0;   // the last request of that run that was applied
  std::string name{};  // identifies the backup and the options

  [[nodiscard]] static RestoreMark Of(const Keyspace& keys);
  /// Adds the op that stores the mark, or that removes it at Stage::kNone.
  void Put(const Keyspace& keys, WriteBatch& batch) const;
  void AppendTo(std::string& out) const;
  [[nodiscard]] static RestoreMark Read(ByteReader& in);

  [[nodiscard]] bool exists() const { return stage != Stage::kNone; }
  /// Whether any shard may lack data, in which case only the restore may change this shard.
  [[nodiscard]] bool is_partial() const { return exists() && stage != Stage::kSettling; }
};

/// Whether clients are refused because of a restore. Cheap enough to call for each command.
[[nodiscard]] bool HasRestoreMark(const Keyspace& keys);
/// Whether this is the key of the mark, which belongs to its shard and not to a slot.
[[nodiscard]] bool IsRestoreMark(uint32_t db, std::string_view key);

}  // namespace cloakroom
