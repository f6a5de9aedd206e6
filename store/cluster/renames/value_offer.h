#pragma once

#include <optional>
#include <string>

#include "store/cluster/rpc/row_message.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// The ops that make the value of `entry`, with its deadlines. No value: they would be far larger
/// than ValueOffer::kBytesMax.
[[nodiscard]] std::optional<std::string> OpsOfValue(const Keyspace& keys, const Entry& entry,
                                                    TimeMs now);

}  // namespace cloakroom
