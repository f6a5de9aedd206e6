#pragma once

#include <optional>
#include <string>

#include "store/cluster/rpc/row_message.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// Encodes the value of `entry`, with its expiry times, as ops. No value: the ops would far exceed
/// ValueOffer::kBytesMax.
[[nodiscard]] std::optional<std::string> OpsOfValue(const Keyspace& keys, const Entry& entry,
                                                    TimeMs now);

}  // namespace cloakroom
