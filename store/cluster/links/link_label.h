#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/coding.h"

namespace cloakroom {

/// Orders the connections on which one process forwards clients to one shard. It travels inside the
/// connection, so a relay does not hide it. PROTOCOL.md describes it.
struct LinkLabel {
  uint64_t run = 0;  // the sender's process
  uint64_t shard = 0;
  uint64_t epoch = 0;     // the shard's epoch, as the sender knows it
  uint64_t number = 0;    // the connection's sequence number, from 1
  uint64_t draining = 0;  // an earlier connection on which replies are still awaited; 0: none

  /// Whether the sender has abandoned the connection of `other`, and may retry its requests.
  [[nodiscard]] bool Fences(const LinkLabel& other) const {
    return run == other.run && shard == other.shard && other.number < number &&
           other.number != draining;
  }

  [[nodiscard]] std::string Encode() const {
    std::string out;
    for (const uint64_t field : {run, shard, epoch, number, draining}) AppendInt(out, field);
    return out;
  }
  /// Returns no value if `bytes` is too short.
  [[nodiscard]] static std::optional<LinkLabel> Decode(std::string_view bytes) {
    ByteReader in(bytes);
    const LinkLabel label{in.Int<uint64_t>(), in.Int<uint64_t>(), in.Int<uint64_t>(),
                          in.Int<uint64_t>(), in.Int<uint64_t>()};
    return in.ok() ? std::optional(label) : std::nullopt;
  }
  friend bool operator==(const LinkLabel&, const LinkLabel&) = default;
};

}  // namespace cloakroom
