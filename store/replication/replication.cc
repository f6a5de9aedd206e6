#include "store/replication/replication.h"

#include <algorithm>
#include <optional>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/env/process_id.h"
#include "store/op/op_databases.h"
#include "store/persistence/past_sessions.h"

namespace cloakroom {
namespace {

constexpr int64_t kSliceUs = 300;       // the time slice for receiving or sending records
constexpr TimeMs kCopyMs = 10'000;      // the maximum wait for a snapshot of diverged data
constexpr TimeMs kCopyRetryMs = 5'000;  // the retry delay if saving diverged data fails

}  // namespace

Replication::Replication(const Env& env, Shard& shard, Persistence* persistence, Options options)
    : env_(env),
      shard_(shard),
      persistence_(persistence),
      options_(std::move(options)),
      node_(RandomProcessId(env.random)),
      lineage_(env.random, env.disk, shard, persistence),
      streams_(env.clock, env.disk, shard, persistence, lineage_.get(), node_,
               {.wake = [this] { Wake(); },
                .acknowledged = [this] { events_.acknowledged(); },
                .follows =
                    [this](const Hello& hello, const PeerAddress& address) {
                      return link_ != nullptr && IsPrimary(hello, address);
                    }}),
      diverged_(env.disk, shard, persistence),
      delay_({env.clock, env.random, env.scheduler, env.disk}, shard, persistence, diverged_,
             [this] { Wake(); }),
      starvation_(env.clock, env.disk, shard, persistence) {
  SetOptions(options_);
}
Replication::~Replication() = default;

void Replication::SetOptions(const Options& options) {
  options_ = options;
  if (delay_.SetDelay(options.apply_delay_ms) && link_ != nullptr) link_->Retry();
  streams_.set_options({options.timeout_ms, options.heartbeat_ms, options.snapshot_bytes_max});
  for (ReplicaLink* const link : {link_.get(), director_->successor_link()})
    if (link != nullptr) link->set_options(LinkOptions());
  if (keeps_backlog_) KeepBacklog();
}

void Replication::KeepBacklog() {
  keeps_backlog_ = true;
  shard_.log().set_backlog_bytes_max(options_.backlog_bytes_max);
}

TimeMs Replication::LagMs() const {
  if (link_ == nullptr) return 0;
  const TimeMs behind_ms = (env_.clock.MonotonicUs() - link_->caught_up_us()) / 1000;
  return delay_.holds_records() ? std::max(behind_ms, delay_.AgeMs()) : behind_ms;
}

// Replacing the whole data set

Result<void> Replication::BeginHistory() {
  TRY_VOID(lineage_.Set(lineage_.Branch(lineage_.NewestEpoch())));
  if (shard_.blank()) shard_.BeginState();
  return {};
}

Result<void> Replication::GiveUpSync() {
  if (!syncing_) return {};
  // Disconnect first, so that no more of the snapshot is loaded. The link object is kept in case
  // discarding the data fails with a disk error.
  DropPrimary("the full sync was aborted");
  TRY_VOID(GiveUpState(shard_.newest().epoch));
  Log(LogLevel::kWarning, "A full sync was aborted: this node starts empty");
  return {};
}

Result<void> Replication::UndoSync() {
  DCHECK(may_undo_sync() && link_ == nullptr);
  Log(LogLevel::kWarning, "A full sync was aborted: loading the previous data");
  syncing_ = false;
  return persistence_->Reload();
}

Result<void> Replication::GiveUpState(uint64_t epoch) {
  streams_.DropAll("the state was discarded");
  shard_.InterruptCapture();
  if (shard_.durability().has_journal()) TRY_VOID(persistence_->BeginReplacing());
  shard_.keys().Reset();
  shard_.Restart({.sequence = 0, .epoch = epoch, .time_ms = 0});
  shard_.BeginState();
  shard_.set_loading(false);
  if (persistence_ != nullptr) TRY_VOID(persistence_->EndReplacing());
  lineage_.Reset(std::max<uint64_t>(shard_.newest().epoch, 1));
  syncing_ = false;
  return {};
}

Result<void> Replication::MakeOwnRecords() {
  TRY_VOID(GiveUpSync());
  TRY_VOID(delay_.SetAside());
  shard_.clock().Lead();
  streams_.DropAll("the lineage has changed");
  return BeginHistory();
}

// Replication connections

ReplicaLink::Options Replication::LinkOptions() const {
  ReplicaLink::Options options{options_.auth, options_.timeout_ms};
  director_->AdjustLink(options);
  return options;
}

std::unique_ptr<ReplicaLink> Replication::MakeLink(const PeerAddress& peer) {
  return std::make_unique<ReplicaLink>(ReplicaLink::Env{env_.clock, env_.scheduler, env_.network},
                                       *this, peer, LinkOptions(), [this] { Wake(); });
}

void Replication::Follow(const PeerAddress& primary) {
  streams_.DropAll("this node has switched to another primary");
  delay_.StopPromoting();
  delay_.ResetSyncTimer();
  KeepBacklog();  // This node may have replicas of its own, now or after a promotion.
  shard_.BeginFollowing();
  link_ = MakeLink(primary);
}

void Replication::FollowOver(std::unique_ptr<ReplicaLink> link) {
  link_ = std::move(link);
  link_->set_options(LinkOptions());
  shard_.BeginFollowing();
}

void Replication::Unfollow() {
  diverged_.Stop();
  link_.reset();
}

/// Whether the sender of `hello` is the primary that this node follows or is connecting to. Nodes
/// behind NAT may share an address, so the address is compared only until the primary's id is
/// known.
bool Replication::IsPrimary(const Hello& hello, const PeerAddress& address) const {
  const ReplicaSession* const session = link_->session();
  const std::string node = session == nullptr ? std::string() : session->welcome().node;
  return node.empty() ? link_->primary() == address : node == hello.node;
}

void Replication::Adopt(StreamPtr stream, std::string_view received,
                        ReplicationStreams::Client client) {
  if (!director_->ServesReplicas()) return;
  if (!keeps_backlog_) KeepBacklog();
  streams_.Adopt(std::move(stream), received, std::move(client));
}

void Replication::DropPrimary(std::string_view reason) {
  if (link_ != nullptr && link_->session() != nullptr) link_->Disconnect(std::string(reason));
}

bool Replication::Step() {
  bool more = false;
  director_->BeforeReceiving();
  if (diverged_.busy()) {
    more = diverged_.Step();
    if (!diverged_.busy() && link_ != nullptr) link_->Retry();
  }
  if (link_ != nullptr && Receive()) more = true;
  if (link_ != nullptr) Acknowledge();  // A promotion may have closed the link.
  if (director_->BeforeSending()) more = true;
  streams_.AnswerTakeOverRequests([this](const Hello& primary) { return TakeOverFrom(primary); });
  return streams_.Step(kSliceUs) || more;
}

void Replication::ApplyArrived() {
  constexpr size_t kBacklogBytes = size_t{64} << 10;
  if (link_ == nullptr || !link_->online() || delay_.promoting()) return;
  const size_t bytes = link_->session()->waiting_bytes();
  if (bytes == 0 || bytes >= kBacklogBytes) return;
  shard_.BeginIteration();
  Receive();
}

/// Receives records from the primary and applies those that are due. Returns whether work remains.
bool Replication::Receive() {
  // Starting replication makes blocking file writes, which would freeze a node whose disk stalls.
  if (!link_->online() && persistence_ != nullptr && persistence_->disk_watch().stalls())
    return false;
  // If the disk is full, stop reading and leave the records on the primary.
  const size_t bytes = link_->session() == nullptr ? 0 : link_->session()->waiting_bytes();
  const bool lacks_capacity =
      !delay_.promoting() && !syncing_ && !link_->found_redis() && !delay_.CanTake(bytes);
  if (lacks_capacity && bytes > 0 && shard_.durability().ReserveLogSpace(bytes) == LogSpace::kNo)
    starvation_.Record();
  const bool more = !lacks_capacity && !delay_.promoting() && link_->Step(kSliceUs);
  if (link_->session() != nullptr && link_->session()->lost_ms() == kLostByStarvation)
    starvation_.Record();
  starvation_.CatchUp(link_->in_sync_us());
  return (!syncing_ && delay_.Step(*link_, kSliceUs)) || more;
}

void Replication::Acknowledge() {
  if (!syncing_) shard_.EndIteration();
  const bool by_log = director_->AcksLoggedOnly() && shard_.durability().has_journal();
  const uint64_t has = by_log ? shard_.Reached(AckLevel::kOs) : shard_.newest().sequence;
  link_->Acknowledge({has, shard_.Reached(AckLevel::kDisk), options_.password_fingerprint,
                      streams_.last_backup_ms()});
}

/// Accepts or permanently denies a takeover request. After a denial, the requesting node remains
/// the primary. Fails with kLoading if it cannot decide yet, and the requester then retries.
Result<void> Replication::TakeOverFrom(const Hello& primary) {
  if (syncing_) return Fail(Code::kLoading, "a full sync is in progress here");
  const uint64_t last = shard_.newest().sequence;
  const std::optional<uint64_t> common = lineage().CommonWith(primary.lineage, last, primary.last);
  const bool forced = primary.take_over && primary.take_over->forced;
  const uint64_t needed = forced ? std::min(last, primary.last) : primary.last;
  // Skip the check for an empty primary, which shares no history with this node.
  if (needed > 0 && common.value_or(0) < needed)
    return Fail(Code::kUnavailable, "the replica has record {} of this history, which ends at {}",
                common.value_or(0), primary.last);
  if (!is_replica()) return {};  // The request is a retry, and this node has already taken over.
  if (needed == primary.last) starvation_.End();
  return director_->TakeOverFrom(primary);
}

WriteBatch Replication::RevokeOutdatedSessions(std::string_view cause) const {
  WriteBatch batch;
  const uint64_t count = RevokePastSessions(shard_.keys(), shard_.now(), batch);
  if (count == 0) return batch;
  if (persistence_ != nullptr && !persistence_->options().restore_revoked) {
    LogSessionsKept(cause);
    return {};
  }
  LogSessionsLeftOut(count, cause,
                     fmt::format("The sessions stay in its data directory until newer snapshots "
                                 "replace them. To keep them, restart it with --recover-until {} "
                                 "--restore-revoked no (in a cluster, all nodes of the shard)",
                                 shard_.newest().sequence));
  return batch;
}

void Replication::Housekeep() {
  for (ReplicaLink* const link : {link_.get(), director_->successor_link()})
    if (link != nullptr) link->Housekeep();
  streams_.Housekeep();
  if (!syncing_) lineage_.SaveIfLogBegan();
}

void Replication::Stop() {
  link_.reset();
  director_->Stop();
  streams_.DropAll("this node is stopping");
}

// Implementation of ReplicaTarget

Hello Replication::Greeting() const {
  shard_.clock().OnConnect();
  Hello hello{.node = node_,
              .port = options_.port,
              .lineage = lineage(),
              .last = newest().sequence,
              .empty = syncing_ || shard_.blank(),  // A blank shard lacks even the default policy.
              .take_over = {}};
  hello.host = options_.host;
  hello.held_back = newest().sequence - shard_.newest().sequence;
  director_->CompleteGreeting(hello);
  // A primary that restarts without a log in mid-failover keeps its lineage only to be recognized.
  // Its data may differ from that lineage's, for example by the sessions that it has left out.
  if (hello.take_over && persistence_ != nullptr && !persistence_->options().log &&
      shard_.changes() == 0)
    hello.empty = true;
  return hello;
}

Result<void> Replication::Continue(const Welcome& welcome) {
  TRY_VOID(director_->CheckPrimary(welcome));
  Log(LogLevel::kNotice, "Partial resync accepted, resuming after record {}", welcome.last);
  diverged_.Stop();
  delay_.ResetSyncTimer();
  if (welcome.lineage == lineage()) return {};
  streams_.DropAll("the lineage has changed");
  return lineage_.Set(welcome.lineage);
}

Result<Keyspace*> Replication::BeginFullSync(const Welcome& welcome) {
  TRY_VOID(director_->CheckPrimary(welcome));
  if (!syncing_) TRY_VOID(delay_.DelayFullSync(*link_));
  TRY(const bool keeps_diverged, director_->PrepareFullSync(welcome));
  if (!syncing_ && keeps_diverged) TRY_VOID(KeepDiverged(welcome));
  diverged_.Stop();
  if (persistence_ != nullptr)
    TRY_VOID(persistence_->BeginReplacing(director_->KeepsLastCopy(welcome)));
  delay_.Drop("the primary sends a snapshot");
  Log(LogLevel::kNotice, "Full sync: receiving the primary's snapshot as of record {}",
      welcome.last);
  if (!InjectBug(Bug::kKeepsStreamsOverSync)) streams_.DropAll("a full sync is starting");
  syncing_ = true;
  shard_.clock().ForgetOffsets();
  shard_.set_loading(true);
  shard_.InterruptCapture();
  if (!InjectBug(Bug::kKeepsStateOverSync)) shard_.keys().Reset();
  return &shard_.keys();
}

Result<void> Replication::EndFullSync(const Welcome& welcome, const SnapshotHeader& header,
                                      uint64_t entries) {
  // Disconnect replicas that connected during the full sync, because they got the old lineage.
  if (!InjectBug(Bug::kKeepsStreamsOverSync)) streams_.DropAll("a full sync has ended");
  shard_.Restart({header.sequence, header.epoch, header.time_ms});
  shard_.set_loading(false);
  if (persistence_ != nullptr) TRY_VOID(persistence_->EndReplacing());
  TRY_VOID(lineage_.Set(welcome.lineage));
  syncing_ = false;
  TRY_VOID(delay_.EndFullSync());
  shard_.BeginIteration();
  Log(LogLevel::kNotice, "Full sync: loaded {} entries, as of record {}", entries, header.sequence);
  return {};
}

Result<void> Replication::Apply(const RecordHeader& header, std::string_view ops) {
  TRY_VOID(FitsDatabases(ops, shard_.keys().databases()));
  shard_.clock().OnPrimaryRecord(header.time_ms);
  delay_.Take(header, ops);
  return {};
}

void Replication::Published(const Publish& publish) {
  if (events_.published) events_.published(publish);
  streams_.SendPublished(publish);
}

// Saving data that the new primary lacks

Result<void> Replication::KeepDiverged(const Welcome& welcome) {
  const uint64_t last = shard_.newest().sequence;
  // The newest record received, which may be delayed and not applied yet.
  const uint64_t received = newest().sequence;
  const std::optional<uint64_t> common =
      welcome.lineage.CommonWith(lineage(), welcome.newest, received);
  if (common && *common < last) {
    const Result<void> kept = diverged_.KeepRecords(*common + 1, last);
    if (kept)
      Log(LogLevel::kWarning,
          "Records {} to {} never reached the new primary and are discarded here; they are kept in "
          "{}",
          *common + 1, last, diverged_.kept());
    else
      TRY_VOID(AwaitState(kept.error().message));
  } else if (!common && last > 0) {
    TRY_VOID(AwaitState("there is no history in common"));
  }
  return received > common.value_or(0) ? delay_.SetAside() : Result<void>();
}

/// Makes the link wait until a snapshot of the whole state is durable.
Result<void> Replication::AwaitState(std::string_view reason) {
  if (!IsWorthKeeping(shard_.keys(), shard_.now())) return {};
  const Result<bool> kept = KeepState(reason);
  if (kept && *kept) return {};
  link_->Defer(kept ? kCopyMs : kCopyRetryMs);
  if (!kept) return tl::unexpected(kept.error());
  return Fail(Code::kUnavailable,
              "this node has diverged from the primary ({}): saving a snapshot of its data first",
              reason);
}

Result<bool> Replication::KeepState(std::string_view reason) {
  Result<bool> kept = diverged_.KeepState();
  if (kept) {
    if (*kept)
      Log(LogLevel::kWarning,
          "This node has diverged from the new primary ({}), so its data is replaced. A snapshot "
          "is kept in {}, and can be loaded with --restore",
          reason, diverged_.kept());
    return kept;
  }
  const std::string why = std::move(kept).error().message;
  if (persistence_ != nullptr && persistence_->options().keeps())
    return Fail(Code::kUnavailable,
                "this node has diverged from the primary ({}), and must save a snapshot before its "
                "data is replaced: {}",
                reason, why);
  Log(LogLevel::kWarning,
      "This node has diverged from the new primary ({}), so its data is replaced. Saving a "
      "snapshot failed: {}",
      reason, why);
  return true;
}

}  // namespace cloakroom
