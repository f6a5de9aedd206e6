#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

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
  /// If set, this decides instead, for a command of a transaction or script. It returns no value to
  /// keep waiting, an empty string to release the reply, or another reply to replace it.
  /// It is called once a turn, so whatever changes its result must request a turn.
  std::function<std::optional<std::string>()> poll{};
};

using DeliveryPtr = std::shared_ptr<Delivery>;

}  // namespace cloakroom
