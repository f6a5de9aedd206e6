#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cloakroom {

/// Who the client of a forwarded channel is. The node that opens the channel sends it first, so
/// that the primary shows and treats the client as if it had connected there.
///
///     byte    1, the version
///     sized   user
///     varint  database
///     byte    version of RESP: 2 or 3
///     byte    1: NO-TOUCH, 2: has written, 4: NO-EVICT
///     sized   address
///     sized   name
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

  friend bool operator==(const ClientGreeting&, const ClientGreeting&) = default;
};

/// The last byte that a primary sends on a channel when it ceases to be the primary, or stops. It
/// has executed the requests that it has answered, and executes no others. No reply begins with
/// this byte.
inline constexpr char kFarewell = '\x04';

/// The last byte if the primary has lost its role by surprise. It may have executed requests whose
/// replies will not come.
inline constexpr char kRepliesLost = '\x05';

[[nodiscard]] std::string EncodeGreeting(const ClientGreeting& greeting);
/// Returns nothing if `bytes` are malformed.
[[nodiscard]] std::optional<ClientGreeting> DecodeGreeting(std::string_view bytes);

}  // namespace cloakroom
