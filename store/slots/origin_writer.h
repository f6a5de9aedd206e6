#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/node/shard.h"
#include "store/topology/topology.h"

namespace cloakroom {

/// Keeps the origin of a primary's state true. PROTOCOL.md has the rules.
class OriginWriter {
 public:
  explicit OriginWriter(Shard& shard) : shard_(shard) { shard_.KeepOrigin(); }

  /// Commits `newest` as the origin of shard `self`, if a recovery would find anything new in it.
  ///   is_whole  whether the slots that a shard hands over to this one have all arrived
  void Write(const Topology& newest, ShardId self, FunctionRef<bool(ShardId from)> is_whole);

 private:
  /// What a recovery takes from an origin.
  struct Facts {
    uint64_t epoch = 0;
    SlotSet own;
    SlotSet arrived;
    std::map<std::string, std::string> settings;
    friend bool operator==(const Facts&, const Facts&) = default;
  };
  void Commit(std::string_view origin);

  Shard& shard_;
  std::optional<Facts> written_;
};

}  // namespace cloakroom
