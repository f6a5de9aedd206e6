#include "store/cluster/links/node_links.h"

#include <iterator>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/cluster/links/link_address.h"

namespace cloakroom {
namespace {

constexpr TimeMs kMaintainMs = 200;
constexpr int64_t kSelfCallUs = 1'000'000;
// Above this many unfinished handshakes, the oldest one is dropped.
constexpr size_t kHandshakesMax = 256;

/// A connection attempt started by NodeLinks::Open.
class LinkConnecting final : public Connecting {
 public:
  LinkConnecting(const LinkHandshake::Env& env, const LinkIdentity& self,
                 LinkHandshake::Target target, std::function<void(Result<StreamPtr>)> done)
      : handshake_(env, self, std::move(target),
                   [done = std::move(done)](Result<NodeConnection> made) {
                     if (made)
                       done(std::move(made->stream));
                     else
                       done(tl::unexpected(std::move(made).error()));
                   }) {}
  void Close() override { delete this; }

 private:
  ~LinkConnecting() = default;

  LinkHandshake handshake_;
};

}  // namespace

/// The receiving end of a NoticeLink.
class NodeLinks::NoticeReceiver final : private MessageLinkEvents {
 public:
  NoticeReceiver(NodeLinks& links, NodeConnection connection)
      : links_(links),
        address_(connection.address),
        link_(links.env_.clock, std::move(connection), false, links.space_, *this) {}

 private:
  void Received(std::string_view message) override {
    links_.PeerAt(address_).RestartTimeouts();
    links_.shared_.received(address_, message);
  }
  void Ready(MessageLink& /*link*/) override {}
  void Lost(MessageLink& link, std::string_view /*reason*/) override {
    links_.notices_.erase(link.peer());
  }

  NodeLinks& links_;
  const PeerAddress address_;
  MessageLink link_;
};

NodeLinks::NodeLinks(const Env& env, Options options, Events events)
    : env_(env),
      listen_(std::move(options.listen)),
      events_(std::move(events)),
      shared_{.clock = env.clock,
              .env = {env.scheduler, env.network, env.tls},
              .self = {.node = options.node,
                       .run = env.random.Next(),
                       .address = std::move(options.address),
                       .tls = std::move(options.tls),
                       .namesakes = std::make_shared<DuplicateNodeGuard>(env.clock, options.node),
                       .builds = std::make_shared<BuildGuard>(env.clock)},
              .space = space_,
              .troubles = LinkFailureLog(env.clock),
              .received =
                  [this](const PeerAddress& from, std::string_view message) {
                    in_event_ = true;
                    if (events_.received && !namesakes().is_second())
                      events_.received(from, message);
                    in_event_ = false;
                  }},
      refusals_(env.clock),
      timer_(env.scheduler.MakeTimer([this] { Maintain(); })) {
  CHECK(options.node != kNoNode);
  timer_->Start(kMaintainMs);
}

NodeLinks::~NodeLinks() { CHECK(!in_event_); }

Result<void> NodeLinks::Start() {
  for (const ListenAddress& address : listen_) {
    if (!shared_.self.tls && address.path.empty() && !IsLoopbackHost(address.host))
      return Fail(Code::kInvalid,
                  "nodes can listen on {} only with a secret (cluster-secret-file): without one, "
                  "whoever can connect could join the cluster",
                  address.host);
    Result<ListenerPtr> listener =
        env_.network.Listen(address, [this](StreamPtr stream) { Accept(std::move(stream)); });
    if (listener) {
      listeners_.push_back(*std::move(listener));
      continue;
    }
    // An optional bind address need not exist on this machine.
    if (address.optional && listener.error().code == Code::kUnavailable) continue;
    return Fail(listener.error().code, "cannot listen for other nodes (cluster-port) at {}:{}: {}",
                address.host, address.port, listener.error().message);
  }
  if (shared_.self.address.port == 0) shared_.self.address.port = port();
  return {};
}

uint16_t NodeLinks::port() const { return listeners_.empty() ? 0 : listeners_.front()->port(); }

// Incoming connections

void NodeLinks::Accept(StreamPtr stream) {
  if (handshakes_.size() >= kHandshakesMax) handshakes_.pop_front();
  const auto place = handshakes_.emplace(handshakes_.end());
  const std::string host = ParsePeer(stream->info().peer).host;
  *place = std::make_unique<LinkHandshake>(shared_.env, shared_.self, std::move(stream),
                                           [this, place, host](Result<NodeConnection> made) {
                                             handshakes_.erase(place);
                                             Accepted(host, std::move(made));
                                           });
}

void NodeLinks::Accepted(const std::string& host, Result<NodeConnection> made) {
  const std::string subject = "A connection from " + host;
  if (!made) {
    if (made.error().code != Code::kInvalid) refusals_.Report(subject, made.error().message);
    return;
  }
  DCHECK(made->peer != shared_.self.node && handshakes_.size() < kHandshakesMax);
  if (made->use == LinkUse::kMessages) {
    MessagePeer& peer = PeerAt(made->address);
    return peer.Adopt(*std::move(made), false);
  }
  if (made->use == LinkUse::kNotices) {
    std::unique_ptr<NoticeReceiver>& receiver = notices_[made->peer];
    receiver = std::make_unique<NoticeReceiver>(*this, *std::move(made));
    return;
  }
  if (!events_.accepted) return;
  in_event_ = true;
  events_.accepted(*std::move(made));
  in_event_ = false;
}

// Sending messages

MessagePeer& NodeLinks::PeerAt(const PeerAddress& address) {
  std::unique_ptr<MessagePeer>& peer = peers_[address];
  if (peer == nullptr) peer = std::make_unique<MessagePeer>(shared_, address);
  return *peer;
}

void NodeLinks::Send(const PeerAddress& to, std::string message) {
  if (message.size() <= kMessageBytesMax) return PeerAt(to).Send(std::move(message));
  Log(LogLevel::kWarning, "A message of {} bytes to node {} was dropped: at most {} are sent",
      message.size(), AddressText(to), kMessageBytesMax);
}

void NodeLinks::Maintain() {
  timer_->StartRound(kMaintainMs);
  const int64_t now_us = env_.clock.MonotonicUs();
  const bool has_stalled = now_us - std::exchange(maintained_us_, now_us) > 4 * kMaintainMs * 1000;
  CallOwnAddress(now_us);
  for (auto each = peers_.begin(); each != peers_.end();) {
    if (has_stalled) each->second->RestartTimeouts();
    each->second->Maintain();
    each = each->second->unused() ? peers_.erase(each) : std::next(each);
  }
}

/// Probes this node's address in the topology for another process with the same node id. One probe
/// suffices if that address is this process's own.
void NodeLinks::CallOwnAddress(int64_t now_us) {
  const std::optional<PeerAddress> own_address = namesakes().own_address();
  const bool is_settled = own_address == shared_.self.address && !namesakes().is_second();
  if (!own_address) return;
  if (*own_address == called_address_) {
    if (is_settled || now_us - self_call_us_ < kSelfCallUs) return;
    vacant_address_ = called_address_;
  }
  called_address_ = *own_address;
  self_call_us_ = now_us;
  self_call_ =
      Open(*own_address, shared_.self.node, LinkUse::kCommands,
           [this](const Result<StreamPtr>& /*never*/) { vacant_address_ = called_address_; });
}

bool NodeLinks::MayBeDuplicate() const {
  const std::optional<PeerAddress> own_address = namesakes().own_address();
  return namesakes().is_second() ||
         (own_address && own_address != shared_.self.address && own_address != vacant_address_);
}

Error NodeLinks::TroubleWith(const PeerAddress& to) const {
  const auto peer = peers_.find(to);
  return peer == peers_.end() ? Error{} : peer->second->trouble();
}

size_t NodeLinks::QueuedBytes() const {
  size_t bytes = 0;
  for (const auto& [address, peer] : peers_) bytes += peer->MemoryBytes();
  return bytes;
}

std::vector<NodeLinks::Link> NodeLinks::links() const {
  std::vector<Link> all;
  for (const auto& [address, peer] : peers_)
    for (const std::unique_ptr<MessageLink>& link : peer->links()) {
      const bool is_newest = link == peer->links().back();
      all.push_back(
          {.peer = link->peer(),
           .address = address,
           .outgoing = link->outgoing(),
           .made_ms = link->made_ms(),
           .queued_bytes = link->queued_bytes() + (is_newest ? peer->waiting_bytes() : 0)});
    }
  return all;
}

// Connections for replication and forwarding

ConnectingPtr NodeLinks::Open(const PeerAddress& to, NodeId expected, LinkUse use,
                              std::function<void(Result<StreamPtr>)> done) {
  return ConnectingPtr(new LinkConnecting(shared_.env, shared_.self,
                                          {.address = to, .expected = expected, .use = use},
                                          std::move(done)));
}

}  // namespace cloakroom
