#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace cloakroom {

/// Holds a reply for other shards: until both rows of each changed friendship are stored.
struct Delivery {
  size_t pairs_left = 0;
  /// A local record that contains such a row, and must also be safe.
  uint64_t record = 0;
  /// Whether some changes were delegated to the pairs' owning slots, and may not have arrived.
  bool asks_owners = false;
  /// Whether another shard has refused a row for lack of memory.
  bool met_full_shard = false;
  /// If set, replaces the conditions above, for a command in a transaction or script. Returns no
  /// value to keep waiting, an empty string to release the reply, or a replacement reply. It is
  /// polled once per iteration, so code that changes its result must schedule an iteration.
  std::function<std::optional<std::string>()> poll{};
};

using DeliveryPtr = std::shared_ptr<Delivery>;

}  // namespace cloakroom
