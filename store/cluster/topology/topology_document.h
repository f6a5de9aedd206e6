#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// A topology with its encoded bytes. FORMAT.md describes them. Who passes a document on passes on
/// these bytes, so that nothing is lost that a newer build has written.
struct TopologyDocument {
  Topology topology;
  std::string bytes;

  /// Whether both are the same version by the same author, and so the same document.
  [[nodiscard]] bool Is(const TopologyDocument& other) const {
    return topology.version == other.topology.version && topology.author == other.topology.author;
  }
};
using TopologyDocumentPtr = std::shared_ptr<const TopologyDocument>;

/// The newest format. A document that an older build can read has an older one.
inline constexpr uint32_t kTopologyFormat = 3;
/// About ten times what the largest clusters need.
inline constexpr size_t kTopologyBytesMax = size_t{1} << 20;

/// Checks and encodes `topology`.
///   errors  kInvalid     see CheckTopology
///           kOutOfRange  it has more than kTopologyBytesMax bytes
[[nodiscard]] Result<TopologyDocumentPtr> EncodeTopology(Topology topology);

/// Reads a document that another node has sent, or that was stored.
///   errors  kUnavailable  a newer build wrote it in a format that this build must not change
///           kDamaged      the bytes are malformed, or say what cannot be
[[nodiscard]] Result<TopologyDocumentPtr> DecodeTopology(std::string bytes);

}  // namespace cloakroom
