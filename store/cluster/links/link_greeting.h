#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/features.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

// The greetings that open a connection between nodes. See PROTOCOL.md.

inline constexpr uint8_t kLinkProtocol = 1;
inline constexpr uint8_t kLinkProtocolOldest = 1;  // the oldest version that this build speaks

/// What a connection between nodes is for. The numbers are part of the protocol: never reuse one.
enum class LinkUse : uint8_t {
  kMessages = 1,     // short messages in both directions
  kReplication = 2,  // from a replica to its primary
  kCommands = 3,     // a StreamMultiplexer with forwarded client commands
  kForPrimary = 4,   // like kCommands, but to be relayed to the primary
  kNotices = 5,      // messages from the watchdog thread, in one direction
};

/// The greeting of the connecting side.
struct LinkHello {
  uint8_t version = kLinkProtocol;       // the newest version that the sender supports
  uint8_t oldest = kLinkProtocolOldest;  // the oldest version that the sender supports
  LinkUse use{};                         // may be one that this build does not know
  NodeId node = kNoNode;
  uint64_t run = 0;             // the random id of the sender's process
  NodeId expected = kNoNode;    // the node that the sender wants to reach; kNoNode: any
  PeerAddress address{};        // the sender's advertised address; no host: its source address
  uint64_t cluster = 0;         // the sender's; 0: none yet
  uint32_t build = kNodeBuild;  // 0: the sender names none
  friend bool operator==(const LinkHello&, const LinkHello&) = default;
};

/// The greeting of the accepting side.
struct LinkAnswer {
  uint8_t version = kLinkProtocol;       // as in LinkHello
  uint8_t oldest = kLinkProtocolOldest;  // as in LinkHello
  NodeId node = kNoNode;
  uint64_t run = 0;
  std::string refusal{};        // a human-readable reason; empty: the connection is accepted
  uint32_t build = kNodeBuild;  // as in LinkHello
  friend bool operator==(const LinkAnswer&, const LinkAnswer&) = default;
};

inline constexpr size_t kLinkGreetingHeadBytes = 6;

[[nodiscard]] std::string EncodeLinkHello(const LinkHello& hello);
[[nodiscard]] std::string EncodeLinkAnswer(const LinkAnswer& answer);

/// Returns the size of the greeting whose first kLinkGreetingHeadBytes are `head`. The result is
/// larger than the header.
///   errors  kDamaged  the sender is not a cluster node
[[nodiscard]] Result<size_t> LinkGreetingBytes(std::string_view head);

/// Decodes a complete greeting. Fails with kDamaged if it is malformed.
[[nodiscard]] Result<LinkHello> DecodeLinkHello(std::string_view bytes);
[[nodiscard]] Result<LinkAnswer> DecodeLinkAnswer(std::string_view bytes);

/// Fails with kUnavailable if this build and the peer have no protocol version in common.
[[nodiscard]] Result<void> CheckLinkVersions(uint8_t newest, uint8_t oldest);

}  // namespace cloakroom
