#pragma once

#include <cstddef>
#include <cstdint>

#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/keyspace/changed_parts.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Says the present value of parts of the state as ops, for another shard that gets `slots`. Each
/// op sets something instead of changing it, so it does no harm if one comes again.
class StateOps {
 public:
  StateOps(const Keyspace& keys, const SlotSet& slots) : keys_(keys), slots_(slots) {}

  /// How much of a large value was said.
  struct Progress {
    bool begun = false;
    ValueType type{};
    uint64_t at = 0;  // byte of a string, or cursor of a collection
  };
  static constexpr size_t kPieceBytes = size_t{64} << 10;

  /// Says a part. Returns false, and says nothing, if it is a key that is sent in pieces.
  [[nodiscard]] bool Put(const StatePart& part, TimeMs now, WriteBatch& out);
  /// Says the next piece of the key that `part` names. Returns true if all was said, or if the
  /// value was replaced. In that case ChangedParts lists the key again. A value that is sent in
  /// pieces has no deadline at first, so that no part of it is lost on the way.
  [[nodiscard]] bool PutPiece(const StatePart& part, Progress& progress, TimeMs now,
                              WriteBatch& out);
  /// Says the deadline of a key that was sent in pieces. Unless it `is_final`, that is none.
  void PutDeadline(const StatePart& part, bool is_final, TimeMs now, WriteBatch& out);
  void PutSession(const SessionKey& key, TimeMs now, WriteBatch& out);
  void PutPolicy(std::string_view ns, WriteBatch& out) const;

 private:
  void PutKey(uint32_t db, const Entry& entry, TimeMs now, WriteBatch& out);
  void PutChanged(const StatePart& part, const Entry& entry, TimeMs now, WriteBatch& out) const;
  void PutRevoked(const StatePart& part, TimeMs now, WriteBatch& out) const;

  const Keyspace& keys_;
  const SlotSet& slots_;
  SessionSpace::Placed placed_;
};

/// Takes an op that StateOps has made from another state, whose store time is `shift` less.
///   returns  false: `keys` do not fit the op, or it is malformed. Then `out` gets nothing
[[nodiscard]] bool TakeStateOp(const Keyspace& keys, TimeMs now, const SlotSet& slots, const Op& op,
                               TimeMs shift, WriteBatch& out);

}  // namespace cloakroom
