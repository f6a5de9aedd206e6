#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/link.h"
#include "client/tls_socket.h"
#include "store/base/result.h"

namespace cloakroom::tables {

using Words = std::vector<std::string_view>;

/// A command in RESP.
[[nodiscard]] std::string Request(const Words& words);
/// The words of a result of Request, which they point into.
[[nodiscard]] Words WordsOf(std::string_view request);
/// The text of a string, a status or an error. Empty for other replies.
[[nodiscard]] std::string_view TextIn(const redisReply& reply);
/// The elements of an array. None for other replies.
[[nodiscard]] std::span<const redisReply* const> PartsOf(const redisReply& reply);

/// A connection that sends many commands with one system call, where Link makes one for each. It
/// takes in replies while it sends, because a server stops reading from a client that does not.
class BatchLink {
 public:
  ///   errors  those of Link::Open
  [[nodiscard]] static Result<std::unique_ptr<BatchLink>> Open(const Endpoint& endpoint);

  // After an error of these two, the connection must not be used.
  [[nodiscard]] Result<void> Send(std::string_view requests);
  [[nodiscard]] Result<ReplyPtr> Next();

 private:
  struct FreeContext {
    void operator()(redisContext* context) const { redisFree(context); }
  };
  [[nodiscard]] Result<void> Receive();

  std::unique_ptr<redisContext, FreeContext> context_;
  std::unique_ptr<TlsSocket> tls_;  // nullptr: in the clear
};

}  // namespace cloakroom::tables
