#pragma once

#include <map>

#include "store/base/slot_set.h"
#include "store/restore/snapshot_pieces.h"

namespace cloakroom {

/// Resolves the logins that were between two shards at the instant of a backup. One that had
/// arrived is completed, and any other is undone. The target cannot do that itself: it may have
/// both copies in one shard.
class ParkedLogins {
 public:
  /// Called for each piece, in two passes with the same order. An arrival is therefore always seen
  /// between the two visits of its parked session.
  ///   slots  the slots to restore from this piece
  void Observe(const SnapshotPiece& piece, const SlotSet& slots);
  /// Removes or revives the parked sessions of a piece. Called in the second pass.
  void Resolve(const SnapshotPiece& piece) const;

 private:
  struct Login {
    SessionKey next;
    bool has_arrived = false;
  };
  std::map<SessionKey, Login> logins_;  // by the key of the parked session
};

}  // namespace cloakroom
