#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// A topology with its encoding (see FORMAT.md), which nodes forward byte for byte.
struct TopologyDocument {
  Topology topology;
  std::string bytes;

  /// Whether both are the same version by the same author, and so the same document.
  [[nodiscard]] bool Is(const TopologyDocument& other) const {
    return topology.version == other.topology.version && topology.author == other.topology.author;
  }
};
using TopologyDocumentPtr = std::shared_ptr<const TopologyDocument>;

/// The newest format. Each document uses the oldest format that can represent it.
inline constexpr uint32_t kTopologyFormat = 3;
/// About ten times what the largest clusters need.
inline constexpr size_t kTopologyBytesMax = size_t{1} << 20;

/// Checks and encodes `topology`.
///   errors  kInvalid     see CheckTopology
///           kOutOfRange  it has more than kTopologyBytesMax bytes
[[nodiscard]] Result<TopologyDocumentPtr> EncodeTopology(Topology topology);

/// Decodes and validates a received or stored document.
///   errors  kUnavailable  a newer build wrote it in a format that this build must not change
///           kDamaged      the bytes are malformed, or say what cannot be
[[nodiscard]] Result<TopologyDocumentPtr> DecodeTopology(std::string bytes);

/// Whether `bytes` encode a later topology of the same cluster. Reads only their first fields.
[[nodiscard]] bool EncodesLaterTopology(std::string_view bytes, const Topology& known);

}  // namespace cloakroom
