#include "client/cli/copy_in/streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

namespace cloakroom::copy_in {
namespace {

constexpr int64_t kReadUsMax = 100'000;

Result<TlsInput> ReadTlsFile(const std::string& path) {
  if (path.empty()) return TlsInput();
  const std::ifstream file(path);
  if (!file) return Fail(Code::kInvalid, "cannot read {}", path);
  std::ostringstream text;
  text << file.rdbuf();
  return TlsInput{path, std::move(text).str()};
}

}  // namespace

Streams::Streams(UvLoop& loop, MigrationTarget& changes, const Endpoint& login,
                 bool refuse_unsupported)
    : loop_(loop),
      changes_(changes),
      plain_(loop),
      tls_layer_(loop),
      timer_(loop.MakeTimer([this] { loop_.Stop(); })) {
  options_.user = login.user;
  options_.password = login.password;
  options_.refuse_unsupported = refuse_unsupported;
  loop_.SetIteration([this] {
    bool more = false;
    for (const Followed& each : followed_) more |= each.link->Iterate();
    return more;
  });
}

Streams::~Streams() {
  followed_.clear();
  loop_.SetIteration({});
}

Result<void> Streams::UseTls(const TlsOptions& options) {
  CertificateOptions files;
  TRY(files.authorities, ReadTlsFile(options.ca_file));
  TRY(files.certificate, ReadTlsFile(options.cert_file));
  TRY(files.key, ReadTlsFile(options.key_file.empty() ? options.cert_file : options.key_file));
  files.key_password = options.key_password;
  TRY(tls_, TlsContext::OfClient(files, options.check == TlsOptions::Check::kAuthorityAndName));
  return {};
}

bool Streams::Follow(Source& source) {
  const std::vector<PeerAddress>& primaries = source.primaries();
  const size_t left = std::erase_if(followed_, [&](const Followed& each) {
    return std::ranges::count(primaries, each.link->primary()) == 0;
  });
  for (const PeerAddress& primary : primaries) {
    const auto is_it = [&](const Followed& each) { return each.link->primary() == primary; };
    if (std::ranges::any_of(followed_, is_it)) continue;
    // Streams::Check reports link failures, so the log need not repeat them.
    const FollowerLink::Options options{primary, options_, LogLevel::kVerbose};
    // The link expects the name in the certificate that the node's other connection has accepted.
    auto network =
        std::make_unique<TlsNetwork>(plain_, tls_layer_, [this, &peer = source.PeerAt(primary)] {
          if (!tls_) return TlsNetwork::Choice{};
          const std::string& name = peer.verified_name();
          return TlsNetwork::Choice{&*tls_, TlsSide::kClient,
                                    name.empty() ? peer.endpoint().tls->server_name : name};
        });
    auto link = std::make_unique<FollowerLink>(clock_, loop_, *network, changes_, options,
                                               FollowerLink::Events());
    followed_.push_back({std::move(network), std::move(link)});
    followed_.back().link->Start();
  }
  return left > 0;
}

uint64_t Streams::ReadBytes() const {
  uint64_t bytes = DumpBytes();
  for (const Followed& each : followed_) bytes += each.link->status().offset;
  return bytes;
}

void Streams::Read() {
  const int64_t began_us = clock_.MonotonicUs();
  uint64_t before = 0;
  do {
    before = ReadBytes();
    loop_.RunOnce();
  } while (ReadBytes() != before && clock_.MonotonicUs() - began_us < kReadUsMax);
}

void Streams::Wait(TimeMs span_ms) {
  loop_.RunOnce();  // refresh the loop's cached time before starting the timer
  timer_->Start(span_ms);
  loop_.Run();
}

// A changed replication id means that a new primary has taken over, which may lack some writes.
std::vector<PeerAddress> Streams::TakeBegun() {
  std::vector<PeerAddress> begun;
  for (Followed& each : followed_) {
    const FollowerLink::Status status = each.link->status();
    if (!status.up) continue;
    if (status.full_syncs != each.full_syncs || status.replication_id != each.history)
      begun.push_back(each.link->primary());
    each.full_syncs = status.full_syncs;
    each.history = status.replication_id;
  }
  return begun;
}

bool Streams::HasReached(const PeerAddress& primary, const Source::Offset& offset) const {
  return std::ranges::any_of(followed_, [&](const Followed& each) {
    const FollowerLink::Status status = each.link->status();
    return each.link->primary() == primary && status.up &&
           status.replication_id == offset.history && status.offset >= offset.bytes;
  });
}

size_t Streams::CountWaiting() const {
  return static_cast<size_t>(std::ranges::count_if(
      followed_, [](const Followed& each) { return !each.link->status().up; }));
}

uint64_t Streams::DumpBytes() const {
  uint64_t bytes = 0;
  for (const Followed& each : followed_) bytes += each.link->status().sync_read_bytes;
  return bytes;
}

Result<void> Streams::Check() const {
  Result<void> found;
  for (const Followed& each : followed_) {
    const FollowerLink::Status status = each.link->status();
    if (status.error.empty() || status.syncing) continue;
    const bool lasts = status.stopped || status.refused;
    found = Fail(lasts ? Code::kInvalid : Code::kUnavailable, "{}:{}: {}",
                 each.link->primary().host, each.link->primary().port, status.error);
    if (lasts) break;
  }
  return found;
}

}  // namespace cloakroom::copy_in
