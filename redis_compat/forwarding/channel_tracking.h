#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/tracking/invalidations.h"

namespace cloakroom {

/// Enables client-side cache tracking at the primary for one stream, and relays its invalidations.
/// CLIENT TRACKING is sent ahead of the stream's requests and outside the ReplyOrder, so it never
/// delays another shard's replies.
class ChannelTracking {
 public:
  /// Precedes a read that is tracked under OPTIN or OPTOUT. It has no reply.
  static constexpr std::string_view kCaching = "CLIENT CACHING YES\r\n";

  ChannelTracking(Invalidations& invalidations, ClientState& client, ShardId shard,
                  bool is_loopback)
      : invalidations_(invalidations), client_(client), shard_(shard), is_loopback_(is_loopback) {}

  /// Whether the request that the client is forwarding needs kCaching.
  [[nodiscard]] static bool NeedsCaching(const ClientState& client);

  /// Queues CLIENT TRACKING if the client's mode has changed. Returns whether it did.
  bool Update();
  [[nodiscard]] std::string& unsent() { return unsent_; }
  /// Whether the next reply on the stream answers CLIENT TRACKING.
  [[nodiscard]] bool awaits_reply() const { return unanswered_ > 0; }

  /// Consumes a piece of a push or of the awaited reply. Returns false if the reply is an error.
  ///   in_order  see Invalidations::Relay
  [[nodiscard]] bool Receive(std::string_view piece, bool is_end, bool in_order);
  /// Called when the stream has ended, so that the primary no longer tracks the client's keys.
  void Lose();

 private:
  [[nodiscard]] std::string ModeCommand() const;

  Invalidations& invalidations_;
  ClientState& client_;
  const ShardId shard_;
  const bool is_loopback_;
  std::string told_;  // the last ModeCommand queued
  std::string unsent_;
  std::string received_;
  uint32_t unanswered_ = 0;
  bool was_confirmed_ = false;
};

}  // namespace cloakroom
