#include "store/uv/uv_connecting.h"

#include <memory>
#include <string>
#include <utility>

#include "store/base/host_name.h"
#include "store/uv/uv_stream.h"

namespace cloakroom {
namespace {

class UvConnecting final : public Connecting {
 public:
  UvConnecting(UvLoop& loop, UvResolver& resolver, uint16_t port,
               std::function<void(Result<StreamPtr>)> done)
      : loop_(loop), resolver_(resolver), port_(port), done_(std::move(done)) {
    connect_.data = this;
  }

  void Resolve(const std::string& host) {
    if (const std::string_view fault = HostNameFault(host); !fault.empty())
      return ResolvedSoon(Fail(Code::kUnavailable, fault));
    if (const auto numeric = NumericAddress(host)) return ResolvedSoon(HostAddresses{*numeric});
    const Result<uint64_t> ticket =
        resolver_.Resolve(host, [this](const Result<HostAddresses>& found) { Resolved(found); });
    if (!ticket) return ResolvedSoon(tl::unexpected(ticket.error()));
    ticket_ = *ticket;
  }

  // The running call of libuv ends with a callback, which then deletes this object.
  void Close() override {
    closed_ = true;
    if (ticket_ != 0) resolver_.Cancel(ticket_);
    stream_.reset();
    if (!pending_) delete this;
  }

 private:
  ~UvConnecting() = default;

  /// Goes on from the loop, because `done` must not be called within Connect.
  void ResolvedSoon(Result<HostAddresses> found) {
    soon_ = loop_.MakeTimer([this, found = std::move(found)] { Resolved(found); });
    soon_->Start(0);
  }

  void Resolved(const Result<HostAddresses>& found) {
    ticket_ = 0;
    if (!found) return Complete(tl::unexpected(found.error()));
    found_ = *found;
    TryNext("no address");
  }

  void TryNext(std::string reason) {
    while (next_ < found_.size()) {
      const sockaddr_storage where = WithPort(found_[next_++], port_);
      const auto* const address = reinterpret_cast<const sockaddr*>(&where);
      Result<StreamPtr> stream = UvStream::Connect(loop_.raw(), address, &connect_, Connected);
      if (stream) {
        stream_ = *std::move(stream);
        pending_ = true;
        return;
      }
      reason = stream.error().message;
    }
    Complete(Fail(Code::kUnavailable, std::move(reason)));
  }

  static void Connected(uv_connect_t* request, int status) {
    auto* self = static_cast<UvConnecting*>(request->data);
    self->pending_ = false;
    if (self->closed_) return delete self;
    if (status == 0) return self->Complete(std::move(self->stream_));
    self->stream_.reset();
    self->TryNext(uv_strerror(status));
  }

  /// `done` may close this object.
  void Complete(Result<StreamPtr> result) { std::exchange(done_, nullptr)(std::move(result)); }

  UvLoop& loop_;
  UvResolver& resolver_;
  const uint16_t port_;
  std::function<void(Result<StreamPtr>)> done_;
  uint64_t ticket_ = 0;  // of the resolver, while it is asked
  uv_connect_t connect_{};
  std::unique_ptr<Timer> soon_;
  HostAddresses found_;
  size_t next_ = 0;
  StreamPtr stream_;
  bool pending_ = false;  // a call of libuv is running
  bool closed_ = false;
};

}  // namespace

ConnectingPtr ConnectToPeer(UvLoop& loop, UvResolver& resolver, const PeerAddress& peer,
                            std::function<void(Result<StreamPtr>)> done) {
  auto* connecting = new UvConnecting(loop, resolver, peer.port, std::move(done));
  ConnectingPtr owner(connecting);
  connecting->Resolve(peer.host);
  return owner;
}

}  // namespace cloakroom
