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

/// Where a client's last write to a shard is. The next primary can tell whether it has that record.
///
///     u64   epoch
///     u64   sequence number; 0: not known
///     byte  WriteLoss
struct LastWrite {
  static constexpr size_t kBytes = 17;

  uint64_t epoch = 0;
  uint64_t sequence = 0;
  WriteLoss loss = WriteLoss::kNone;  // of this write or an earlier one

  void StoreAt(char* out) const;
  /// Returns nothing unless `bytes` are those of StoreAt.
  [[nodiscard]] static std::optional<LastWrite> Of(std::string_view bytes);
  friend bool operator==(const LastWrite&, const LastWrite&) = default;
};

/// Who the client of a forwarded channel is. The node that opens the channel sends it first, so
/// that the primary shows and treats the client as if it had connected there.
///
///     byte    the version: 3 after a kConfirm, 2 for nodes of build 4 and later, else 1
///     sized   user
///     varint  database
///     byte    version of RESP: 2 or 3
///     byte    1: NO-TOUCH, 2: has written, 4: NO-EVICT
///     sized   address
///     sized   name
///     varint  from version 2: the shard, whose primary alone takes the channel
///             from version 2: a LastWrite
///     sized   from version 2: see ClientState::Auth::ceiling
///     u64     in version 3: the time of the kConfirm
///
/// A sized text is preceded by its length as a varint.
struct ClientGreeting {
  /// A longer name is sent by CLIENT SETNAME, because greetings are limited to 4 KiB.
  static constexpr size_t kNameBytesMax = 1024;

  uint32_t db = 0;
  int protocol = 2;
  bool no_touch = false;
  bool no_evict = false;
  bool has_written = false;  // to a primary before this one: see WAIT
  std::string address;
  std::string name;
  std::string user = "default";
  ShardId shard = kNoShard;  // kNoShard: the greeting is of version 1
  LastWrite last_write{};
  std::string ceiling{};
  TimeMs confirmed_at = 0;

  friend bool operator==(const ClientGreeting&, const ClientGreeting&) = default;
};

/// Replaces kFarewell if the primary has lost its role by surprise. It may have executed requests
/// whose replies will not come.
inline constexpr char kRepliesLost = '\x05';

/// After a greeting of version 2, this byte and a LastWrite come before each reply but those to
/// reads.
inline constexpr char kWriteMark = '\x06';

[[nodiscard]] std::string EncodeGreeting(const ClientGreeting& greeting);
/// Returns nothing if `bytes` are malformed.
[[nodiscard]] std::optional<ClientGreeting> DecodeGreeting(std::string_view bytes);

}  // namespace cloakroom
