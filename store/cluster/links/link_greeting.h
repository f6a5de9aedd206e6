#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

// What the two ends of a new connection between nodes say first. PROTOCOL.md describes it.

inline constexpr uint8_t kLinkProtocol = 1;
inline constexpr uint8_t kLinkProtocolOldest = 1;  // the oldest version that this build speaks

/// What a connection between nodes is for. The numbers are part of the protocol: never reuse one.
enum class LinkUse : uint8_t {
  kMessages = 1,     // short messages in both directions
  kReplication = 2,  // from a replica to its primary
  kCommands = 3,     // a StreamMultiplexer with the commands of clients
  kForPrimary = 4,   // the same, to be handed on to the primary
  kNotices = 5,      // messages from the watchdog thread, in one direction
};

/// The side that has connected says this.
struct LinkHello {
  uint8_t version = kLinkProtocol;       // the newest that the sender speaks
  uint8_t oldest = kLinkProtocolOldest;  // the oldest that the sender speaks
  LinkUse use{};                         // may be one that this build does not know
  NodeId node = kNoNode;
  uint64_t run = 0;           // the sender's process, by its random number
  NodeId expected = kNoNode;  // whom the sender wants to reach; kNoNode: any node
  PeerAddress address{};      // where others reach the sender; without a host: where it comes from
  uint64_t cluster = 0;       // the sender's; 0: none yet
  friend bool operator==(const LinkHello&, const LinkHello&) = default;
};

/// The other side's answer.
struct LinkAnswer {
  uint8_t version = kLinkProtocol;       // as in LinkHello
  uint8_t oldest = kLinkProtocolOldest;  // as in LinkHello
  NodeId node = kNoNode;
  uint64_t run = 0;
  std::string refusal{};  // why the connection is refused, for a person; empty: it is accepted
  friend bool operator==(const LinkAnswer&, const LinkAnswer&) = default;
};

inline constexpr size_t kLinkGreetingHeadBytes = 6;

[[nodiscard]] std::string EncodeLinkHello(const LinkHello& hello);
[[nodiscard]] std::string EncodeLinkAnswer(const LinkAnswer& answer);

/// The size of the whole greeting that begins with `head`, of kLinkGreetingHeadBytes. It is larger
/// than the head.
///   errors  kDamaged  the sender is no node
[[nodiscard]] Result<size_t> LinkGreetingBytes(std::string_view head);

/// Reads a whole greeting.
///   errors  kDamaged  it is malformed
[[nodiscard]] Result<LinkHello> DecodeLinkHello(std::string_view bytes);
[[nodiscard]] Result<LinkAnswer> DecodeLinkAnswer(std::string_view bytes);

/// Checks that this build and the peer have a version in common. They speak the newest such one.
///   errors  kUnavailable  they have none
[[nodiscard]] Result<void> CheckLinkVersions(uint8_t newest, uint8_t oldest);

}  // namespace cloakroom
