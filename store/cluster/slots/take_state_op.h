#pragma once

#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// Takes an op that OpSink has made from another state, whose store time is `shift` less.
///   returns  false: `keys` do not fit the op, or it is malformed. Then `out` gets nothing
[[nodiscard]] bool TakeStateOp(const Keyspace& keys, TimeMs now, const SlotSet& slots, const Op& op,
                               TimeMs shift, WriteBatch& out);

}  // namespace cloakroom
