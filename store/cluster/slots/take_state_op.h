#pragma once

#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// Validates an op that OpSink made on another shard, and adds it to `out`, with its times
/// increased by `shift`. Returns false, and adds nothing, if the op is malformed or does not match
/// `keys`.
[[nodiscard]] bool TakeStateOp(const Keyspace& keys, TimeMs now, const SlotSet& slots, const Op& op,
                               TimeMs shift, WriteBatch& out);

/// Whether `op` brings a copy of a session whose twin, a copy that ROTATE ... TO has put into
/// another slot, is here. Either may be stale. The op would erase the other one, or the record of
/// its end.
///   imported  the slots of other imports; they count like this shard's own
///   sent      when the op was made, in this shard's store time
[[nodiscard]] bool DisplacesTwin(const SessionSpace& sessions, TimeMs now, const SlotSet& imported,
                                 const Op& op, TimeMs sent);

}  // namespace cloakroom
