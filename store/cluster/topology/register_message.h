#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/ballot.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/topology_document.h"

namespace cloakroom {

/// The payload of all messages of the TopologyRegister. PROTOCOL.md lists the fields of each kind.
struct RegisterMessage {
  NodeMessageKind kind{};
  Ballot ballot{};
  Ballot other{};
  uint64_t version = 0;
  uint64_t author = 0;
  TopologyDocumentPtr document = nullptr;
  std::string report{};
};

[[nodiscard]] std::string EncodeRegisterPayload(const RegisterMessage& message);

/// Decodes the payload of a NodeMessage.
///   errors  kDamaged      the payload is malformed, or lacks what its kind needs
///           kUnavailable  a newer build wrote the document: see DecodeTopology
[[nodiscard]] Result<RegisterMessage> DecodeRegisterPayload(NodeMessageKind kind,
                                                            std::string_view payload);

/// The payload of kAddresses: the actual addresses of nodes whose topology entry is outdated.
using NodeAddresses = std::map<NodeId, PeerAddress>;
[[nodiscard]] std::string EncodeAddresses(const NodeAddresses& addresses);
[[nodiscard]] Result<NodeAddresses> DecodeAddresses(std::string_view payload);

}  // namespace cloakroom
