#pragma once

#include <memory>

#include "redis_compat/command/device_names.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/events/audit_log.h"
#include "redis_compat/events/key_events.h"
#include "redis_compat/events/pubsub.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"

namespace cloakroom {

class RestoreTarget;
class ShardRows;
struct ShardRpc;
class Tracking;

/// Owns the components that outlast a command, and that both handlers and the server use.
class Services {
 public:
  Services(Shard& shard, ServerControl& server, Clock& clock);
  ~Services();
  Services(const Services&) = delete;
  Services& operator=(const Services&) = delete;

  /// Drops a client's subscriptions, tracking and unfinished command, at RESET or disconnect.
  void Leave(ClientState& client);

  [[nodiscard]] PubSub& pubsub() { return pubsub_; }
  [[nodiscard]] AuditLog& audit() { return audit_; }
  [[nodiscard]] KeyEvents& key_events() { return key_events_; }
  [[nodiscard]] DeviceNames& device_names() { return device_names_; }
  [[nodiscard]] Tracking& tracking() { return *tracking_; }
  [[nodiscard]] ShardRpc& rpc() { return *rpc_; }
  [[nodiscard]] ShardRows& rows() { return *rows_; }
  [[nodiscard]] RestoreTarget& restore() { return *restore_; }

 private:
  std::unique_ptr<ShardRpc> rpc_;
  PubSub pubsub_;
  AuditLog audit_;
  KeyEvents key_events_;
  DeviceNames device_names_;
  std::unique_ptr<Tracking> tracking_;
  std::unique_ptr<ShardRows> rows_;
  std::unique_ptr<RestoreTarget> restore_;
};

}  // namespace cloakroom
