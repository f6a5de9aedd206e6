#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

namespace cloakroom {

/// What the reply to a command waits for: that the other rows of its pairs have the change.
struct Delivery {
  size_t pairs_left = 0;
  /// The record that must be safe as well, because it has such a row.
  uint64_t record = 0;
  /// Whether some pairs are changed by their own homes, which may not hear of it.
  bool asks_homes = false;
  /// Whether another shard has refused a row for lack of memory.
  bool met_full_shard = false;
};

using DeliveryPtr = std::shared_ptr<Delivery>;

}  // namespace cloakroom
