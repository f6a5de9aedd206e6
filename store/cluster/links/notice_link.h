#pragma once

#include <array>
#include <memory>
#include <string>
#include <string_view>

#include "store/cluster/links/link_handshake.h"
#include "store/cluster/links/message_link.h"
#include "store/env/clock.h"

namespace cloakroom {

/// The sending end of a connection for busy notices. Queues only the newest notice, ignores
/// incoming messages, and logs nothing.
class NoticeLink final : private MessageLinkEvents {
 public:
  /// Starts to connect.
  NoticeLink(Clock& clock, const LinkHandshake::Env& env, const LinkIdentity& self,
             LinkHandshake::Target target);
  NoticeLink(const NoticeLink&) = delete;
  NoticeLink& operator=(const NoticeLink&) = delete;

  /// Sends `notice` as soon as possible, replacing a queued one. An empty notice clears the queue.
  void Send(std::string notice);
  /// Whether the connection has failed, and must be replaced.
  [[nodiscard]] bool is_lost() const { return is_lost_; }

 private:
  // MessageLinkEvents
  void Received(std::string_view /*message*/) override {}
  void Ready(MessageLink& /*link*/) override {}
  void Lost(MessageLink& link, std::string_view reason) override;

  void Connected(Result<NodeConnection> made);

  Clock& clock_;
  LinkHandshake handshake_;
  std::array<char, 64> space_{};  // the read buffer for pongs
  std::unique_ptr<MessageLink> link_;
  std::string waiting_;
  bool is_lost_ = false;
};

}  // namespace cloakroom
