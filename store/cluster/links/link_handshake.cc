#include "store/cluster/links/link_handshake.h"

#include <utility>

#include "store/cluster/links/link_address.h"

namespace cloakroom {
namespace {

constexpr TimeMs kRefusalMs = 1000;      // how long a refused peer may take to end the connection
constexpr int kNoticesKeepAliveS = 120;  // firewalls drop idle connections
constexpr size_t kIgnoredBytes = 256;

constexpr std::string_view kNeedsSecret =
    "without cluster-secret-file, nodes connect within one machine only";

}  // namespace

LinkHandshake::LinkHandshake(const Env& env, const LinkIdentity& self, TlsSide side, Done done)
    : env_(env),
      self_(self),
      side_(side),
      done_(std::move(done)),
      timer_(env.scheduler.MakeTimer([this] { Lose("the handshake timed out"); })),
      in_(kLinkGreetingHeadBytes, '\0') {
  timer_->Start(kLimitMs);
}

LinkHandshake::LinkHandshake(const Env& env, const LinkIdentity& self, Target target, Done done)
    : LinkHandshake(env, self, TlsSide::kClient, std::move(done)) {
  target_ = std::move(target);
  if (!self_.tls && !IsLoopbackHost(target_.address.host)) {
    failure_ = Error{Code::kWrongPass, std::string(kNeedsSecret)};
    timer_->Start(0);
    return;
  }
  connecting_ = env_.network.Connect(target_.address, [this](Result<StreamPtr> made) {
    if (made)
      Begin(*std::move(made));
    else
      Lose(made.error().message);
  });
}

LinkHandshake::LinkHandshake(const Env& env, const LinkIdentity& self, StreamPtr accepted,
                             Done done)
    : LinkHandshake(env, self, TlsSide::kServer, std::move(done)) {
  Begin(std::move(accepted));
}

void LinkHandshake::Begin(StreamPtr plain) {
  const Stream::Info info = plain->info();
  stream_ = std::move(plain);
  if (side_ == TlsSide::kServer) target_.address = ParsePeer(info.peer);
  if (!self_.tls && !info.loopback) {  // a hostname may resolve to another machine
    failure_ = Error{Code::kWrongPass, std::string(kNeedsSecret)};
    stream_.reset();
    return timer_->Start(0);
  }
  if (self_.tls)
    stream_ =
        env_.tls.Secure(std::move(stream_), side_, *self_.tls, [this](const Result<TlsPeer>& peer) {
          if (peer)
            SendHello();
          else
            Lose(peer.error().message, peer.error().code);
        });
  stream_->SetEvents(this);
  stream_->StartReading();
  if (!self_.tls) SendHello();
}

/// The connecting side sends its greeting first.
void LinkHandshake::SendHello() {
  if (side_ == TlsSide::kServer) return;
  out_ = EncodeLinkHello({.use = target_.use,
                          .node = self_.node,
                          .run = self_.run,
                          .expected = target_.expected,
                          .address = self_.address,
                          .cluster = self_.cluster});
  stream_->Send(out_);
}

/// Reads no further than the greeting, because later bytes belong to the connection's next owner.
std::span<char> LinkHandshake::ReadSpace() { return std::span<char>(in_).subspan(filled_bytes_); }

void LinkHandshake::Received(size_t size_bytes) {
  if (failure_) return;  // ignore input while the peer reads the refusal
  filled_bytes_ += size_bytes;
  if (filled_bytes_ < in_.size()) return;
  if (in_.size() > kLinkGreetingHeadBytes) return Receive();
  const Result<size_t> size = LinkGreetingBytes(in_);
  if (size)
    in_.resize(*size);
  else if (side_ == TlsSide::kServer)
    Refuse(size.error());
  else
    Lose("no Cloakroom node answers there, or only one of the two has cluster-secret-file",
         Code::kWrongPass);
}

/// Handles the peer's complete greeting.
void LinkHandshake::Receive() {
  stream_->StopReading();
  if (side_ == TlsSide::kServer) return Answer(DecodeLinkHello(in_));
  const Result<LinkAnswer> answer = DecodeLinkAnswer(in_);
  if (!answer) return Lose(answer.error().message);
  if (Result<void> good = CheckAnswer(*answer); !good)
    return End(tl::unexpected(std::move(good).error()));
  Succeed(answer->node);
}

Result<void> LinkHandshake::CheckPeer(NodeId node, uint64_t run, uint32_t build) {
  if (node == kNoNode) return Fail(Code::kDamaged, "the peer has no node id");
  if (node == self_.node && run == self_.run)
    return Fail(Code::kInvalid, "the address is that of this node itself");
  TRY(process_, self_.namesakes->Admit(node, run, target_.address, side_ == TlsSide::kClient));
  return self_.builds == nullptr ? Result<void>() : self_.builds->Admit(node, build, process_);
}

Result<void> LinkHandshake::CheckHello(const LinkHello& hello) {
  TRY_VOID(CheckLinkVersions(hello.version, hello.oldest));
  TRY_VOID(CheckPeer(hello.node, hello.run, hello.build));
  if (hello.use < LinkUse::kMessages || hello.use > LinkUse::kNotices)
    return Fail(Code::kUnavailable, "this build does not know connections of kind {}",
                static_cast<int>(hello.use));
  const bool is_for_here = hello.use != LinkUse::kForPrimary;
  if (is_for_here && hello.expected != kNoNode && hello.expected != self_.node)
    return Fail(Code::kUnavailable, "node {:016x} was expected at this address, not node {:016x}",
                hello.expected, self_.node);
  // Message links skip the cluster check, because each message names its cluster and may be for a
  // node that has not joined yet.
  const bool strange = hello.cluster != 0 && self_.cluster != 0 && hello.cluster != self_.cluster;
  if (hello.use != LinkUse::kMessages && strange)
    return Fail(Code::kUnavailable, "it belongs to cluster {:016x}, not to {:016x}", self_.cluster,
                hello.cluster);
  return {};
}

Result<void> LinkHandshake::CheckAnswer(const LinkAnswer& answer) {
  TRY_VOID(CheckPeer(answer.node, answer.run, answer.build));
  self_.namesakes->RecordRefusal(answer.refusal);
  if (!answer.refusal.empty())
    return Fail(Code::kUnavailable, "node {:016x} refuses: {}", answer.node, answer.refusal);
  TRY_VOID(CheckLinkVersions(answer.version, answer.oldest));
  const bool is_for_peer = target_.use != LinkUse::kForPrimary;
  if (is_for_peer && target_.expected != kNoNode && answer.node != target_.expected)
    return Fail(Code::kUnavailable, "node {:016x} was expected at this address, not node {:016x}",
                target_.expected, answer.node);
  return {};
}

void LinkHandshake::Answer(const Result<LinkHello>& hello) {
  if (!hello) return Refuse(hello.error());
  target_.use = hello->use;
  target_.expected = hello->expected;
  if (!hello->address.host.empty()) target_.address.host = hello->address.host;
  if (hello->address.port != 0) target_.address.port = hello->address.port;
  if (const Result<void> good = CheckHello(*hello); !good) return Refuse(good.error());
  Reply("");
  Succeed(hello->node);
}

void LinkHandshake::Reply(const std::string& refusal) {
  out_ = EncodeLinkAnswer({.node = self_.node, .run = self_.run, .refusal = refusal});
  stream_->Send(out_);
}

/// Tells the peer why it is refused. If the connection were closed at once, bytes that were not
/// read could make the kernel drop the answer.
void LinkHandshake::Refuse(Error reason) {
  Reply(reason.message);
  failure_ = std::move(reason);
  in_.resize(kIgnoredBytes);
  filled_bytes_ = 0;
  stream_->StartReading();
  timer_->Start(kRefusalMs);
}

void LinkHandshake::Succeed(NodeId peer) {
  peer_ = peer;
  Written();
}

/// The connection is handed to its next owner only when no write is in progress.
void LinkHandshake::Written() {
  if (peer_ == kNoNode || stream_->Unwritten() > 0) return;
  NodeConnection made{.use = target_.use,
                      .peer = peer_,
                      .address = target_.address,
                      .target = target_.expected,
                      .stream = std::move(stream_),
                      .process = std::move(process_)};
  if (made.use == LinkUse::kNotices) {
    // A notice link may be idle for days, so it must not make a restarted peer look like a
    // duplicate process.
    made.process = std::make_shared<NodeProcess>();
    made.stream->SetKeepAlive(kNoticesKeepAliveS);
  }
  made.stream->SetEvents(nullptr);
  End(std::move(made));
}

void LinkHandshake::Lose(std::string_view reason, Code code) {
  End(tl::unexpected(failure_ ? *std::move(failure_) : Error{code, std::string(reason)}));
}

void LinkHandshake::End(Result<NodeConnection> result) {
  timer_->Stop();
  connecting_.reset();
  stream_.reset();
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace cloakroom
