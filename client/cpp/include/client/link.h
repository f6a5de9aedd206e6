#pragma once

#include <hiredis/hiredis.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result_type.h"

namespace cloakroom {

class TlsSocket;
struct DialTarget;

/// How a connection speaks TLS. Files are in PEM format.
struct TlsOptions {
  /// What is asked of the server's certificate.
  enum class Check : uint8_t {
    kAuthorityAndName,  // an authority has signed it, and it names the server
    kAuthority,         // an authority has signed it, for any name
    kNothing,           // whoever is on the way can then read and change everything
  };

  // With neither of these, the authorities are those of the system.
  std::string ca_file{};
  std::string ca_folder{};  // prepared by `openssl rehash`

  std::string cert_file{};  // the client's certificate; empty: it shows none
  std::string key_file{};   // empty: the key is in cert_file
  std::string key_password{};
  std::string server_name{};  // empty: the host
  Check check = Check::kAuthorityAndName;
  std::string other_name{};   // the certificate may have this name or address instead
  std::string name_advice{};  // ends the error for a certificate that has neither name
};

/// The address of a server or of several nodes, and how to log in.
struct Endpoint {
  struct Node {
    std::string host;
    int port = 6379;
  };

  std::string host = "127.0.0.1";
  int port = 6379;
  std::string socket{};    // path of a unix socket, which replaces host and port
  std::string user{};      // empty: the default user, or that of the certificate
  std::string password{};  // empty, and no user: no AUTH
  int database = 0;
  /// For connecting, and for each reply. 0: no limit, except 10 seconds for a TLS handshake.
  std::chrono::milliseconds timeout{5000};
  std::optional<TlsOptions> tls{};  // nothing: in the clear, as a unix socket always is
  std::vector<Node> nodes{};        // replace host and port; the first that responds is used
  bool reconnect = false;           // see Link::Call

  /// "host:port" of each node, or the path of the socket.
  [[nodiscard]] std::string Address() const;
};

struct FreeReply {
  void operator()(redisReply* reply) const { freeReplyObject(reply); }
};
using ReplyPtr = std::unique_ptr<redisReply, FreeReply>;

/// A blocking connection, for one thread at a time. When it is broken, every call fails with
/// kUnavailable, unless Endpoint::reconnect is set. The process should ignore SIGPIPE.
class Link {
 public:
  /// Connects, authenticates and selects the database. Tries all addresses of all nodes.
  ///   errors  kUnavailable  no connection; the message has the address and the reason
  ///           kInvalid      a file of TLS cannot be used; the message names it
  ///           kVerbatim     the server has refused AUTH or SELECT; the message is its error line
  [[nodiscard]] static Result<Link> Open(const Endpoint& endpoint);
  /// Connects and shakes hands for TLS, but does not log in. Fails as Open does.
  [[nodiscard]] static Result<Link> Connect(const Endpoint& endpoint);

  /// Uses a connected socket.
  [[nodiscard]] static Link OnSocket(int fd);

  /// Sends a command and waits for its reply, which may be an error reply. words[0] is the name.
  ///
  /// With Endpoint::reconnect, it first replaces a broken connection. If the connection breaks
  /// during the call, only a read of the typed clients is sent again: a write may have been
  /// executed. After MULTI or WATCH, calls fail up to the EXEC, DISCARD or UNWATCH that ends it.
  ///   errors  kUnavailable  the connection is broken, or there was no reply in time
  [[nodiscard]] Result<ReplyPtr> Call(std::span<const std::string> words);

  /// Replaces the connection, preferably by one to another node. Restores TLS, and the account and
  /// database of the endpoint or of later calls of AUTH, HELLO and SELECT. Outstanding replies and
  /// all other connection state are lost. Fails as Open does, and always for a link of OnSocket.
  [[nodiscard]] Result<void> Reconnect();

  /// The first half of Call. Next returns the reply.
  [[nodiscard]] Result<void> Send(std::span<const std::string> words);
  /// Sends bytes as they are.
  [[nodiscard]] Result<void> Write(std::string_view bytes) { return Transmit(bytes, false); }
  /// Sends any number of encoded commands. Buffers replies for Next meanwhile, because a server
  /// stops reading from a client that does not read. With TLS, the link must have received a reply
  /// before.
  [[nodiscard]] Result<void> Pipeline(std::string_view commands) {
    return Transmit(commands, true);
  }
  /// Waits up to `patience` for the reply to what Send has sent. True: it begins to arrive, or the
  /// connection has ended.
  [[nodiscard]] bool HasReply(std::chrono::milliseconds patience) const;

  /// Waits for another reply, such as a line of MONITOR.
  [[nodiscard]] Result<ReplyPtr> Next();

  /// Waits for bytes, and returns how many are in `out`. For a caller that parses all further
  /// replies itself, in place of Next.
  [[nodiscard]] Result<size_t> Read(std::span<char> out);
  /// Whether a read has failed because the server closed the connection.
  [[nodiscard]] bool saw_eof() const { return saw_eof_; }
  /// The name for which the server's certificate was accepted. Empty if none was checked.
  [[nodiscard]] std::string verified_name() const;
  /// The descriptor, to poll it or to shut it down.
  [[nodiscard]] int socket() const { return context_->fd; }
  /// Whether Next has failed because the peer does not speak RESP.
  [[nodiscard]] bool has_protocol_error() const { return context_->reader->err != 0; }

 private:
  struct FreeContext {
    void operator()(redisContext* context) const { redisFree(context); }
  };
  struct FreeTls {
    void operator()(TlsSocket* tls) const;
  };
  enum class Transaction : uint8_t { kNone, kWatching, kQueuing };

  explicit Link(redisContext* context) : context_(context) {}
  [[nodiscard]] static Result<Link> Connect(const Endpoint& endpoint, std::string_view last_peer);
  [[nodiscard]] static Result<Link> ConnectTcp(const Endpoint& endpoint,
                                               std::string_view last_peer);
  [[nodiscard]] static Result<Link> Adopt(redisContext* context, const Endpoint& endpoint,
                                          const DialTarget* target);
  [[nodiscard]] Result<void> LogIn();
  [[nodiscard]] Result<ReplyPtr> Exchange(std::span<const std::string> words);
  [[nodiscard]] bool IsBroken() const;
  void TrackTransaction(std::string_view command);
  void TrackLogin(std::span<const std::string> words);
  [[nodiscard]] Result<void> Transmit(std::string_view bytes, bool receives);
  [[nodiscard]] Result<void> Receive();
  [[nodiscard]] tl::unexpected<Error> Lose(std::string_view reason,
                                           const char* what = "connection lost");

  std::unique_ptr<redisContext, FreeContext> context_;
  std::unique_ptr<TlsSocket, FreeTls> tls_;  // nullptr: in the clear
  int timeout_ms_ = -1;                      // for poll
  std::optional<Error> lost_;                // why the link is broken
  bool saw_eof_ = false;
  std::unique_ptr<Endpoint> endpoint_;  // nullptr: made by OnSocket
  std::string peer_;                    // see DialTarget::address
  size_t peers_ = 1;                    // addresses of all nodes
  Transaction transaction_ = Transaction::kNone;
};

}  // namespace cloakroom
