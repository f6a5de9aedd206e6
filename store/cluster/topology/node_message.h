#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

// The frame of all messages between the nodes of a cluster. PROTOCOL.md describes it.

inline constexpr uint8_t kNodeProtocol = 1;
inline constexpr uint8_t kNodeProtocolOldest = 1;  // the oldest version that this build speaks

/// The numbers are part of the protocol: never reuse one.
enum class NodeMessageKind : uint8_t {
  // The register: see register_message.h.
  kPrepare = 1,
  kPromise = 2,
  kRefused = 3,
  kAccept = 4,
  kAccepted = 5,
  kChosen = 6,
  kNews = 7,
  kAddresses = 25,
  kSubmit = 37,
  // Leases and failover: see store/cluster/failover/shard_message.h.
  kLease = 8,
  kGranted = 9,
  kEnded = 10,
  kAskQuiet = 11,
  kQuiet = 12,
  kFence = 13,
  kFenced = 14,
  // Slots that move between shards: see store/cluster/slots/slot_message.h.
  // 15 is retired.
  kSlotsAnswer = 16,
  kSlots = 23,
  kSlotsReport = 24,
  // Logins of anonymous sessions across shards: see store/cluster/logins/login_message.h.
  kLogin = 17,
  kLoginAnswer = 18,
  // Key events for subscribers at other nodes: see redis_compat/cluster/event_relay.h.
  kListens = 19,
  kKeyEvents = 20,
  kShardEvents = 33,
  // Users with sessions in several shards: see store/cluster/logins/user_message.h.
  kUser = 21,
  kUserAnswer = 22,
  // How much memory a node uses: see store/cluster/failover/memory_scan.h.
  kMemory = 28,
  // Rows that concern several shards: see store/cluster/rpc/row_message.h.
  kRowRequests = 29,
  kRowAnswers = 30,
  // The texts of scripts: see redis_compat/cluster/script_message.h.
  kAskScripts = 31,
  kScripts = 32,
  // Which version of the topology a node has: see redis_compat/cluster/node_requests.h.
  kVersion = 34,
  // A node is alive, but its event loop is busy.
  kBusy = 35,
  // Whether the disk of a node is hung or full.
  kDiskHealth = 36,
  // What a second shard would refuse: see redis_compat/dispatch/shard_forecast.h.
  kForecast = 40,
  // Consistent backups: see redis_compat/jobs/backup/backup_message.h.
  kBackup = 41,
  // Read leases: see store/cluster/failover/PROTOCOL.md.
  kReadLease = 44,
  kReadGranted = 45,
  // The warnings of a node: see store/cluster/node/warning_reports.h.
  kWarnings = 50,
  // Subscriber counts: see redis_compat/cluster/subscriber_exchange.h.
  kAskSubscribers = 51,
  kSubscribers = 52,
  // The promotion of standbys: see redis_compat/cluster/standby_promotion.h.
  kPromotion = 60,
  // Whether the standbys were promoted: see redis_compat/cluster/supersession.h.
  kSupersession = 61,
  // What the standby of a receiving shard has: see store/cluster/slots/standby_wait.h.
  kAskStandbyProgress = 62,
  kStandbyProgress = 63,
};

struct NodeMessage {
  uint8_t version = kNodeProtocol;
  NodeMessageKind kind{};
  ClusterId cluster = kNoCluster;  // kNoCluster: the sender belongs to none yet
  NodeId from = kNoNode;
  NodeId to = kNoNode;  // kNoNode: any node at the address
  std::string_view payload;
};

inline constexpr size_t kNodeMessageHeadBytes = 34;
inline constexpr size_t kNodeMessageBytesMax = size_t{2} << 20;

[[nodiscard]] std::string EncodeNodeMessage(const NodeMessage& message);

/// The size of the first message in `bytes`, for splitting a stream. 0: more bytes are needed.
///   errors  kDamaged  the size exceeds kNodeMessageBytesMax, or is too small for a message
[[nodiscard]] Result<size_t> NodeMessageBytes(std::string_view bytes);

/// Decodes one complete message. Its payload points into `bytes`.
///   errors  kDamaged      wrong size or checksum
///           kUnavailable  the sender speaks only versions that this build does not
[[nodiscard]] Result<NodeMessage> DecodeNodeMessage(std::string_view bytes);

}  // namespace cloakroom
