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

/// A message of the register. All kinds have one form, and each uses some of the fields:
///
///   kPrepare   ballot; version and author of the newest document that the sender knows as chosen
///   kPromise   ballot; other: the accepted ballot, if any; the accepted document, unless it is
///              the one that the Prepare has named
///   kRefused   ballot; other: the promised ballot, which is higher
///   kAccept    ballot, document
///   kAccepted  ballot
///   kChosen    ballot: the one in which the document was chosen; document;
///              version: 1 asks to relay it
///   kNews      version: the newest one that the sender knows as chosen, or 0
///              UINT64_MAX only asks for that of the receiver; report: see Heartbeats
///   kSubmit    document: a change that the receiver shall propose together with others
struct RegisterMessage {
  NodeMessageKind kind{};
  Ballot ballot{};
  Ballot other{};
  uint64_t version = 0;
  uint64_t author = 0;
  TopologyDocumentPtr document = nullptr;
  std::string report{};
};

/// The payload of the NodeMessage that carries `message`.
[[nodiscard]] std::string EncodeRegisterPayload(const RegisterMessage& message);

///   errors  kDamaged      the payload is malformed, or lacks what its kind needs
///           kUnavailable  a newer build wrote the document: see DecodeTopology
[[nodiscard]] Result<RegisterMessage> DecodeRegisterPayload(NodeMessageKind kind,
                                                            std::string_view payload);

/// The payload of kAddresses: where the sender hears nodes that the document has elsewhere.
using NodeAddresses = std::map<NodeId, PeerAddress>;
[[nodiscard]] std::string EncodeAddresses(const NodeAddresses& addresses);
///   errors  kDamaged  the payload is malformed
[[nodiscard]] Result<NodeAddresses> DecodeAddresses(std::string_view payload);

}  // namespace cloakroom
