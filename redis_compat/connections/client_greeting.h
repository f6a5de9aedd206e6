#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Identifies the log record of a client's last write to a shard, so that a new primary can check
/// whether it has that record. Encoding:
///
///     u64   epoch
///     u64   sequence number; 0: not known
///     byte  WriteLoss
struct LastWrite {
  static constexpr size_t kBytes = 17;

  uint64_t epoch = 0;
  uint64_t sequence = 0;
  WriteLoss loss = WriteLoss::kNone;  // whether this write or an earlier one was lost

  void StoreAt(char* out) const;
  /// Decodes the output of StoreAt. Returns no value if `bytes` are malformed.
  [[nodiscard]] static std::optional<LastWrite> Of(std::string_view bytes);
  friend bool operator==(const LastWrite&, const LastWrite&) = default;
};

/// Describes the client of a forwarded channel. The forwarding node sends it first, so
/// that the primary can list and treat the client like one of its own.
///
///     byte    the version: 3 after a kConfirm, else 2. Only 0.7.0 sends 1
///     sized   user
///     varint  database
///     byte    version of RESP: 2 or 3
///     byte    1: NO-TOUCH, 2: has written, 4: NO-EVICT, 8: uses cluster-client-port,
///             16: takes kExecuted; a primary ignores the bits that it does not know
///     sized   address
///     sized   name
///     varint  from version 2: the shard; other shards' primaries refuse the channel
///             from version 2: a LastWrite
///     sized   from version 2: see ClientState::Auth::ceiling
///     u64     in version 3: the time of the kConfirm
///
/// A sized string is preceded by its length as a varint.
struct ClientGreeting {
  /// A longer name is sent by CLIENT SETNAME, because greetings are limited to 4 KiB.
  static constexpr size_t kNameBytesMax = 1024;

  uint32_t db = 0;
  int protocol = 2;
  bool no_touch = false;
  bool no_evict = false;
  bool has_written = false;  // to an earlier primary; WAIT must cover those writes
  std::string address;
  std::string name;
  std::string user = "default";
  ShardId shard = kNoShard;  // kNoShard: the greeting is of version 1
  LastWrite last_write{};
  std::string ceiling{};
  TimeMs confirmed_at = 0;
  bool cluster_aware = false;
  bool takes_notices = false;

  friend bool operator==(const ClientGreeting&, const ClientGreeting&) = default;
};

/// Sent instead of kFarewell if the primary has lost its role unexpectedly. It may have executed
/// requests that it will never answer.
inline constexpr char kRepliesLost = '\x05';

/// From greeting version 2, this byte and a LastWrite precede every reply except to a read.
inline constexpr char kWriteMark = '\x06';

/// Sent when a blocking command begins to wait with Wait::Pop::pinned_args. The forwarding node
/// replaces the end of the request, in case it must send that again.
///   bytes to remove u64 | bytes to append u64 | those bytes
inline constexpr char kAmendment = '\x08';

/// Overtakes replies that wait for a logout's fsync, and reports that their requests were executed.
///   the number of bytes that the primary has received on this stream, and executed, u64
inline constexpr char kExecuted = '\x0e';

[[nodiscard]] std::string EncodeGreeting(const ClientGreeting& greeting);
/// Returns no value if `bytes` are malformed.
[[nodiscard]] std::optional<ClientGreeting> DecodeGreeting(std::string_view bytes);

}  // namespace cloakroom
