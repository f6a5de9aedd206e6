#include "store/cluster/topology/topology_register.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/recovery_settings.h"

namespace cloakroom {
namespace {

constexpr int64_t kLeaderUs = 1'000'000;  // how long the last proposer is assumed to be alive
// The wait for the leader gets random jitter of up to the same length, plus 4 ms per node.
constexpr TimeMs kLeaderTimeoutMs = 100;
constexpr int64_t kAskPrimariesUs = 10'000;
// How long a node that has just started waits for others to tell it the newest document, before it
// asks the voters itself. Up to kListenMs are added at random.
constexpr TimeMs kListenMs = 300;
constexpr TimeMs kListenOthersMs = 3000;  // the same startup wait for nodes that are not voters
// A sole voter with possibly stale files waits this long, because the cluster may have grown since.
constexpr TimeMs kListenGrownMs = 4000;
// How long voters wait for the proposer of a voter change to confirm that change itself.
constexpr TimeMs kSettleMs = 50;
constexpr TimeMs kSettleSpreadMs = 200;
// How long a voter waits to learn that a document it has accepted is chosen, before it finishes
// that document itself. Up to kListenMs are added at random.
constexpr TimeMs kFinishMs = 500;
// A sentinel topology version that makes each node reply with its own version.
constexpr uint64_t kAboveAllVersions = UINT64_MAX;
// A Chosen message with this version asks the receiver to relay it.
constexpr uint64_t kPleaseRelay = 1;

static_assert(kTopologyBytesMax < kNodeMessageBytesMax);  // a document fits into one message

bool ChangesVoters(const Topology& topology) { return topology.list == topology.version; }

}  // namespace

Result<std::unique_ptr<TopologyRegister>> TopologyRegister::Start(Clock& clock,
                                                                  Scheduler& scheduler, Disk& disk,
                                                                  Random& random, Options options,
                                                                  Events events) {
  TRY(std::unique_ptr<VoteFile> file, VoteFile::Open(disk, options.directory, random));
  return std::unique_ptr<TopologyRegister>(new TopologyRegister(
      clock, scheduler, random, std::move(options), std::move(events), std::move(file)));
}

TopologyRegister::TopologyRegister(Clock& clock, Scheduler& scheduler, Random& random,
                                   Options options, Events events, std::unique_ptr<VoteFile> file)
    : clock_(clock),
      random_(random),
      options_(std::move(options)),
      events_(std::move(events)),
      run_(InjectBug(Bug::kReusesBallots) ? file->found().node : RandomId(random)),
      voter_(clock, scheduler, std::move(file),
             [this](const Error& error) { events_.failed(error); }),
      proposer_(
          scheduler, random, run_,
          {.send =
               [this](const TopologyNode& to, const RegisterMessage& message) {
                 for (Change& change : changes_)
                   if (message.document && message.document == change.document)
                     change.proposed = true;
                 Send(to.id, to.link_address(), message);
               },
           .chosen = [this](Ballot ballot,
                            const TopologyDocumentPtr& document) { Chosen(ballot, document); },
           .idle =
               [this](bool nothing_found) {
                 if (nothing_found && !refreshes_) upkeep_due_ = false;
                 Advance();
               },
           .disk_delay_ms = [this] { return DiskDelayMs(); }}),
      batch_(scheduler,
             [this](Topology merged) {
               const auto document = SuccessorOf(*newest(), std::move(merged), RandomId(random_));
               if (document) Enqueue({.document = *document, .done = [](Outcome /*outcome*/) {}});
             }),
      heartbeats_(clock, node()),
      loop_(scheduler.MakeTimer([this] { Loop(); })),
      news_(scheduler.MakeTimer([this] {
        AskForNews();
        Loop();
      })),
      leader_timeout_(scheduler.MakeTimer([this] {
        awaits_leader_ = false;
        leader_ = kNoNode;
        Advance();
      })),
      rival_timeout_(scheduler.MakeTimer([this] { Loop(); })),
      upkeep_(scheduler.MakeTimer([this] {
        upkeep_due_ = true;
        Advance();
      })) {
  const Vote& vote = voter_.vote();
  proposer_.Saw(vote.promised);
  news_->Start(0);
  if (vote.document == nullptr) return;
  const Topology& topology = vote.document->topology;
  const bool alone = topology.voters == std::vector{vote.node} && topology.IsSettled();
  if (alone) {
    const auto is_current = [this](const ReplicaMark& replica) {
      return replica.boot == options_.boot;
    };
    const bool is_sure = vote.replicas.empty() || std::ranges::any_of(vote.replicas, is_current);
    upkeep_->Start(is_sure ? 0 : kListenGrownMs);
    return;
  }
  const TimeMs wait_ms = HasNode(topology.voters, vote.node) ? kListenMs : kListenOthersMs;
  upkeep_->Start(wait_ms + static_cast<TimeMs>(random_.Below(kListenMs)));
}

TopologyRegister::~TopologyRegister() = default;

// Sending and receiving messages

void TopologyRegister::Send(NodeId to, const PeerAddress& address, const RegisterMessage& message) {
  if (to == node()) {
    to_itself_.push_back(message);
    return loop_->Start(0);
  }
  Post(to, address, message.kind, EncodeRegisterPayload(message));
}

void TopologyRegister::Post(NodeId to, const PeerAddress& address, NodeMessageKind kind,
                            std::string_view payload) {
  std::string message = EncodeNodeMessage({.kind = kind,
                                           .cluster = voter_.vote().cluster,
                                           .from = node(),
                                           .to = to,
                                           .payload = payload});
  // A node's address may have changed since the topology was written. But the last sender may also
  // have been a copy of the node, so both addresses are tried once it has stopped sending.
  const auto last = addresses_.find(to);
  if (last == addresses_.end() || last->second == address)
    return events_.send(address, std::move(message));
  if (heartbeats_.IsContactOverdue(to)) events_.send(address, message);
  events_.send(last->second, std::move(message));
}

Result<void> TopologyRegister::Receive(const PeerAddress& from, std::string_view message) {
  TRY(const NodeMessage frame, DecodeNodeMessage(message));
  if (frame.from == node())
    return Fail(Code::kRefused, "a message from this node itself, or from another one with its id");
  const ClusterId cluster = voter_.vote().cluster;
  const bool for_this =
      frame.to == node() || (frame.to == kNoNode && frame.kind == NodeMessageKind::kNews);
  if (!for_this)
    return Fail(Code::kRefused, "a message for node {:016x}; this is node {:016x}", frame.to,
                node());
  if (frame.cluster == kNoCluster && frame.kind != NodeMessageKind::kNews)
    return Fail(Code::kRefused,
                "node {:016x} belongs to no cluster, and may only request the topology",
                frame.from);
  // A node without a cluster may request the topology. It joins the first cluster that addresses it
  // by id, which may already depend on its vote.
  const bool asks = frame.cluster == kNoCluster && frame.kind == NodeMessageKind::kNews;
  const bool joins = cluster == kNoCluster && frame.to == node();
  if (frame.cluster != cluster && !asks && !joins) {
    if (BridgesPromotion(from, frame)) return {};
    return Fail(Code::kRefused,
                "a message from cluster {:016x}; this node belongs to cluster {:016x}",
                frame.cluster, cluster);
  }
  addresses_.insert_or_assign(frame.from, from);
  if (!asks) heartbeats_.RecordContact(frame.from);
  if (frame.kind == NodeMessageKind::kBusy && newest_ && HasNode(newest()->voters, frame.from))
    heartbeats_.OnVoterBusy();
  if (events_.received && !asks && !joins) events_.received(from, frame);
  if (frame.kind == NodeMessageKind::kAddresses) return OnAddresses(frame.payload);
  if (frame.kind > NodeMessageKind::kNews && frame.kind != NodeMessageKind::kSubmit)
    return {};  // the message is for another component
  if (HasLeft(cluster) && !InjectBug(Bug::kPromotedRejoins)) return {};
  TRY(const RegisterMessage read, DecodeRegisterPayload(frame.kind, frame.payload));
  if (read.document && read.document->topology.cluster != frame.cluster)
    return Fail(Code::kDamaged, "cluster {:016x} has sent a document of cluster {:016x}",
                frame.cluster, read.document->topology.cluster);
  if (read.document) TRY_VOID(events_.check_sender(frame.from, read.document->topology));
  if (joins) voter_.Join(frame.cluster);
  Handle(frame.from, from, read);
  return {};
}

/// Handles a message between a standby that has left its cluster and a node that has entered the
/// promoted one already. Returns false for any other message of another cluster.
bool TopologyRegister::BridgesPromotion(const PeerAddress& from, const NodeMessage& frame) {
  const Topology* const known = newest_received();
  if (known == nullptr || known->Find(frame.from) == nullptr) return false;
  if (PromotedFrom(*known) == frame.cluster) {
    if (newest_ && newest()->cluster == known->cluster) SendNewest(frame.from, from);
    return true;
  }
  if (!HasLeft(known->cluster)) return false;
  if (frame.kind == NodeMessageKind::kNews) Send(frame.from, from, News());
  if (frame.kind != NodeMessageKind::kChosen) return true;
  const Result<RegisterMessage> read = DecodeRegisterPayload(frame.kind, frame.payload);
  if (!read) return false;
  const Topology& promoted = read->document->topology;
  if (promoted.cluster != frame.cluster || PromotedFrom(promoted) != known->cluster ||
      promoted.Find(node()) == nullptr || promoted.version <= known->version)
    return false;
  proposer_.Saw(read->ballot);
  voter_.SwitchCluster(read->ballot, read->document);
  Learn(frame.from, read->ballot, read->document);
  return true;
}

void TopologyRegister::Handle(NodeId from, const PeerAddress& address,
                              const RegisterMessage& message) {
  proposer_.Saw(message.ballot);
  proposer_.Saw(message.other);
  switch (message.kind) {
    case NodeMessageKind::kPrepare:
      return OnPrepare(from, address, message);
    case NodeMessageKind::kPromise:
      return proposer_.Promised(from, message);
    case NodeMessageKind::kRefused:
      return proposer_.Refused(from, message);
    case NodeMessageKind::kAccept:
      return OnAccept(from, address, message);
    case NodeMessageKind::kAccepted:
      last_acceptor_ = from;
      return proposer_.Accepted(from, message);
    case NodeMessageKind::kChosen:
      if (message.version == kPleaseRelay) return Announce(message.ballot, message.document);
      return Learn(from, message.ballot, message.document);
    case NodeMessageKind::kSubmit:
      return OnSubmit(from, address, message.document->topology);
    case NodeMessageKind::kNews:
      return OnNews(from, address, message);
    default:
      return;
  }
}

void TopologyRegister::OnPrepare(NodeId from, const PeerAddress& address,
                                 const RegisterMessage& message) {
  const auto refused = voter_.Prepare(message.ballot, [=, this](const Vote& vote) {
    // The reply to Prepare must report the vote as it was when the ballot was promised.
    DCHECK(vote.promised == message.ballot);
    const TopologyDocumentPtr& document = vote.document;
    const bool has_it = document && document->topology.version == message.version &&
                        document->topology.author == message.author;
    Send(from, address,
         {.kind = NodeMessageKind::kPromise,
          .ballot = message.ballot,
          .other = vote.accepted,
          .document = has_it ? nullptr : document});
  });
  if (!refused && from != node() && RivalLeftMs() <= 0) rival_us_ = clock_.MonotonicUs();
  if (refused)
    Send(from, address,
         {.kind = NodeMessageKind::kRefused, .ballot = message.ballot, .other = *refused});
}

void TopologyRegister::OnAccept(NodeId from, const PeerAddress& address,
                                const RegisterMessage& message) {
  const auto refused =
      voter_.Accept(message.ballot, message.document, [=, this, ballot = message.ballot] {
        Send(from, address, {.kind = NodeMessageKind::kAccepted, .ballot = ballot});
      });
  if (refused)
    return Send(from, address,
                {.kind = NodeMessageKind::kRefused, .ballot = message.ballot, .other = *refused});
  if (HasNewerVote()) upkeep_->Start(kFinishMs + static_cast<TimeMs>(random_.Below(kListenMs)));
}

/// Whether this node has accepted a document that is newer than its newest chosen one.
bool TopologyRegister::HasNewerVote() const {
  const TopologyDocumentPtr& accepted = voter_.vote().document;
  return accepted && (!newest_ || accepted->topology.version > newest_->topology.version);
}

void TopologyRegister::OnNews(NodeId from, const PeerAddress& address,
                              const RegisterMessage& message) {
  TellAddresses(from, address);
  if (newest_ && !message.report.empty() && !InjectBug(Bug::kIgnoresVoterReports))
    heartbeats_.TakeReport(*newest(), message.report);
  if (message.version != kAboveAllVersions) versions_[from] = message.version;
  const RegisterMessage own = News();
  if (own.version < message.version) return Send(from, address, own);
  if (own.version > message.version) SendNewest(from, address);
}

void TopologyRegister::OnSubmit(NodeId from, const PeerAddress& address, const Topology& change) {
  if (newest_ == nullptr) return;
  if (change.version == newest()->version + 1) return batch_.Add(*newest(), from, change);
  // Members were already notified when this topology version was chosen.
  if (newest()->Find(from) == nullptr) SendNewest(from, address);
}

void TopologyRegister::SendNewest(NodeId to, const PeerAddress& address) {
  DCHECK(newest_ != nullptr);
  Send(to, address,
       {.kind = NodeMessageKind::kChosen, .ballot = newest_ballot_, .document = newest_});
}

bool TopologyRegister::AskIfPrimariesKnow(uint64_t version) {
  DCHECK(newest_ != nullptr);
  const int64_t now_us = clock_.MonotonicUs();
  const bool asks = now_us >= asks_primaries_us_;
  bool all_know = true;
  for (const TopologyShard& shard : newest()->shards) {
    const TopologyNode* const other = newest()->Find(shard.primary);
    if (other == nullptr || other->id == node() || versions_[other->id] >= version) continue;
    all_know = false;
    if (!asks) continue;
    asks_primaries_us_ = now_us + kAskPrimariesUs;
    Send(other->id, other->link_address(),
         {.kind = NodeMessageKind::kNews, .version = kAboveAllVersions});
  }
  return all_know;
}

RegisterMessage TopologyRegister::News() const {
  return {.kind = NodeMessageKind::kNews, .version = newest_ ? newest_->topology.version : 0};
}

/// Sends a node with a new address the new addresses of other nodes. It must reach a quorum before
/// it can record its own address in the topology.
void TopologyRegister::TellAddresses(NodeId to, const PeerAddress& address) {
  const Topology* const known = newest_received();
  const auto has_moved = [known](NodeId id, const PeerAddress& known_address) {
    const TopologyNode* const entry = known == nullptr ? nullptr : known->Find(id);
    return entry != nullptr && entry->link_address() != known_address;
  };
  if (!has_moved(to, address)) return;
  NodeAddresses others;
  for (const auto& [id, known_address] : addresses_)
    if (id != to && has_moved(id, known_address)) others.emplace(id, known_address);
  if (!others.empty()) Post(to, address, NodeMessageKind::kAddresses, EncodeAddresses(others));
}

Result<void> TopologyRegister::OnAddresses(std::string_view payload) {
  TRY(const NodeAddresses told, DecodeAddresses(payload));
  for (const auto& [id, address] : told)
    if (id != node() && !addresses_.contains(id)) Send(id, address, News());
  return {};
}

void TopologyRegister::SetSeeds(std::vector<PeerAddress> seeds) {
  options_.seeds = std::move(seeds);
  asked_all_ = false;
  news_->Start(0);
}

/// Asks all nodes for their topology version at startup. In a full mesh, each later round asks half
/// of them, so that any two nodes make contact about once a second.
void TopologyRegister::AskForNews() {
  news_->StartRound(Heartbeats::kRoundMs);
  if (asked_all_ && newest_ && !IsFullMesh(*newest())) return SendHeartbeats(*newest());
  struct Other {
    NodeId id;
    PeerAddress address;
  };
  std::vector<Other> others;
  others.reserve(options_.seeds.size());
  // Always ask the seed nodes too, because all known addresses may have changed.
  for (const PeerAddress& seed : options_.seeds) others.push_back({kNoNode, seed});
  if (const auto& document = newest_ ? newest_ : voter_.vote().document)
    for (const TopologyNode& each : document->topology.nodes)
      if (each.id != node()) others.push_back({each.id, each.link_address()});
  if (others.empty()) return;
  const size_t count = std::exchange(asked_all_, true) ? (others.size() + 1) / 2 : others.size();
  for (size_t i = 0; i < count; ++i) {
    const Other& other = others[asked_++ % others.size()];
    Send(other.id, other.address, News());
  }
}

void TopologyRegister::SendHeartbeats(const Topology& topology) {
  const Heartbeats::Round round = heartbeats_.NextRound(topology);
  RegisterMessage news = News();
  if (!round.reaches_voter)
    for (const PeerAddress& seed : options_.seeds) Send(kNoNode, seed, news);
  if (HasNode(topology.voters, node())) news.report = heartbeats_.Report(topology);
  for (const NodeId id : round.neighbours) Send(id, topology.Find(id)->link_address(), news);
  for (const NodeId id : round.overdue)
    Send(id, topology.Find(id)->link_address(),
         {.kind = NodeMessageKind::kNews, .version = kAboveAllVersions});
}

// Learning the newest topology

const Topology* TopologyRegister::newest_received() const {
  return HasNewerVote() ? &voter_.vote().document->topology : newest();
}

std::optional<ReplicaMark> TopologyRegister::ReplicaOf(ShardId shard) const {
  for (const ReplicaMark& replica : voter_.vote().replicas)
    if (replica.shard == shard) return replica;
  return std::nullopt;
}

void TopologyRegister::Learn(NodeId from, Ballot ballot, const TopologyDocumentPtr& document) {
  // Treat a Chosen message as a late Accept, in case this node has missed the proposal.
  if (ballot > voter_.vote().accepted) static_cast<void>(voter_.Accept(ballot, document, [] {}));
  if (newest_ && newest_->topology.version >= document->topology.version) return;
  newest_ = document;
  newest_ballot_ = ballot;
  leader_ = from;
  learned_us_ = clock_.MonotonicUs();
  leader_timeout_->Stop();
  rival_us_.reset();
  // No other node sends the topology to a joining node.
  for (const NodeId id : batch_.Reset())
    if (newest()->Find(id) == nullptr) SendNewest(id, {});
  for (Change& change : changes_)
    if (change.document && change.document->Is(*document)) change.chosen = true;
  if (!HasNewerVote()) {
    upkeep_due_ = false;
    upkeep_->Stop();
  }
  if (!document->topology.IsSettled() && HasNode(document->topology.voters, node()))
    upkeep_->Start(kSettleMs + static_cast<TimeMs>(random_.Below(kSettleSpreadMs)));
  proposer_.OnTopologyChanged(document);
  events_.changed();
  loop_->Start(0);
}

void TopologyRegister::Chosen(Ballot ballot, const TopologyDocumentPtr& document) {
  // For each version at most one document is chosen.
  DCHECK(!newest_ || newest_->topology.version != document->topology.version ||
         newest_->Is(*document));
  const Topology& topology = document->topology;
  const TopologyNode* const relay = topology.Find(last_acceptor_);
  if (IsFullMesh(topology) || HasNode(topology.voters, node()) || relay == nullptr)
    return Announce(ballot, document);
  // Only voters have connections to all nodes. If the relay fails, heartbeats spread the document.
  Send(relay->id, relay->link_address(),
       {.kind = NodeMessageKind::kChosen,
        .ballot = ballot,
        .version = kPleaseRelay,
        .document = document});
  Learn(relay->id, ballot, document);
}

void TopologyRegister::Announce(Ballot ballot, const TopologyDocumentPtr& document) {
  for (const TopologyNode& each : document->topology.nodes)
    if (each.id != node())
      Send(each.id, each.link_address(),
           {.kind = NodeMessageKind::kChosen, .ballot = ballot, .document = document});
  Learn(node(), ballot, document);
}

Result<void> TopologyRegister::Bootstrap(Topology first) {
  if (voter_.vote().cluster != kNoCluster)
    return Fail(Code::kUnavailable, "this node belongs to cluster {:016x} already",
                voter_.vote().cluster);
  return Write(std::move(first), 1);
}

Result<void> TopologyRegister::ForceNewCluster(Topology first) {
  const Topology* const received = newest_received();
  const uint64_t version = std::max(first.version, received == nullptr ? 0 : received->version);
  return Write(std::move(first), version + 1);
}

void TopologyRegister::Leave(std::function<void()> kept) {
  KeepReplica({.shard = kNoShard, .incarnation = voter_.vote().cluster}, std::move(kept));
}

bool TopologyRegister::HasLeft(ClusterId cluster) const {
  const std::optional<ReplicaMark> mark = ReplicaOf(kNoShard);
  return mark && mark->incarnation == cluster;
}

/// Makes this node the only voter of a new cluster.
Result<void> TopologyRegister::Write(Topology first, uint64_t version) {
  if (first.cluster == kNoCluster) first.cluster = RandomId(random_);
  first.version = first.list = version;
  first.author = RandomId(random_);
  first.voters = first.voters_before = {node()};
  TRY(const TopologyDocumentPtr document, EncodeTopology(std::move(first)));
  const Ballot ballot{.counter = voter_.vote().promised.counter + 1, .run = run_};
  proposer_.Saw(ballot);
  // With a single voter, the topology is chosen as soon as its vote is on disk.
  const auto refused = voter_.Accept(ballot, document,
                                     [this, ballot, document] { Learn(node(), ballot, document); });
  CHECK(!refused);
  return {};
}

// Changing the topology

Result<void> TopologyRegister::Replace(uint64_t version, Topology next, Done done) {
  if (newest_ == nullptr)
    return Fail(Code::kUnavailable, "this node has not received the topology yet");
  CHECK(version <= newest_->topology.version);
  TopologyDocumentPtr document;
  if (version == newest_->topology.version) {
    TRY(document, SuccessorOf(newest_->topology, std::move(next), RandomId(random_)));
  }
  const bool submitted = document && Submit(document);
  Enqueue({.document = std::move(document), .done = std::move(done), .submitted = submitted});
  return {};
}

/// Sends a change to the last successful proposer, because frequent concurrent proposals would
/// preempt each other. Returns false if this node must propose the change itself.
bool TopologyRegister::Submit(const TopologyDocumentPtr& document) {
  const Topology& next = document->topology;
  const TopologyNode* const leader = next.Find(leader_);
  if (leader == nullptr || clock_.MonotonicUs() - learned_us_ > kLeaderUs ||
      !IsMergeable(*newest(), next) || InjectBug(Bug::kBatchesNoChanges))
    return false;
  Send(leader_, leader->link_address(), {.kind = NodeMessageKind::kSubmit, .document = document});
  awaits_leader_ = true;
  leader_timeout_->Start(kLeaderTimeoutMs + static_cast<TimeMs>(random_.Below(
                                                kLeaderTimeoutMs + 4 * next.nodes.size())));
  return true;
}

void TopologyRegister::Enqueue(Change change) {
  change.deadline_us = clock_.MonotonicUs() + options_.patience_ms * 1000;
  changes_.push_back(std::move(change));
  loop_->Start(0);
}

void TopologyRegister::Refresh() {
  upkeep_due_ = refreshes_ = true;
  loop_->Start(0);
}

void TopologyRegister::Loop() {
  for (const RegisterMessage& message : std::exchange(to_itself_, {})) Handle(node(), {}, message);
  EndChanges();
  Advance();
}

/// Completes the pending changes that have a known outcome or have timed out.
void TopologyRegister::EndChanges() {
  if (changes_.empty()) return;
  const Topology& newest = newest_->topology;
  const int64_t now_us = clock_.MonotonicUs();
  std::vector<std::pair<Done, Outcome>> ended;
  std::erase_if(changes_, [&](Change& change) {
    const auto end = [&](Outcome outcome) {
      ended.emplace_back(std::move(change.done), outcome);
      return true;
    };
    if (change.document == nullptr) return end(Outcome::kConflict);
    const Topology& wanted = change.document->topology;
    if (change.chosen) {
      // Once a change has succeeded, the newest topology must include it.
      DCHECK(newest.version >= wanted.version);
      // The former voters may be needed until the new voters have chosen a topology on their own.
      const bool settled = !ChangesVoters(wanted) ||
                           (newest.version > wanted.version && newest.IsSettled()) ||
                           InjectBug(Bug::kConfirmsVotersAtOnce);
      if (settled) return end(Outcome::kOk);
    } else if (newest.version >= wanted.version) {
      const bool missed = change.submitted || (change.proposed && newest.version > wanted.version);
      return end(missed ? Outcome::kUnknown : Outcome::kConflict);
    }
    return now_us >= change.deadline_us && end(Outcome::kUnknown);
  });
  for (auto& [done, outcome] : ended) done(outcome);
}

/// Begins an attempt if one is needed and none is running. In order of priority: the oldest
/// pending change, the confirmation of a change of voters, or a search for an unfinished proposal.
void TopologyRegister::Advance() {
  if (proposer_.busy()) return;
  TopologyDocumentPtr next;
  const auto waits = [this](const Change& each) { return each.submitted && awaits_leader_; };
  const auto change = std::ranges::find_if(changes_, [&waits](const Change& each) {
    return each.document && !each.chosen && !waits(each);
  });
  if (change != changes_.end()) {
    next = change->document;
  } else if (std::ranges::all_of(changes_, waits) && !upkeep_due_) {
    return proposer_.Rest();
  } else if (newest_ && !newest_->topology.IsSettled()) {
    const auto same = SuccessorOf(newest_->topology, newest_->topology, RandomId(random_));
    if (same) next = *same;
  }
  if (const TimeMs left_ms = RivalLeftMs(); left_ms > 0) return rival_timeout_->Start(left_ms);
  refreshes_ = false;
  proposer_.Begin(std::move(next), voter_.vote().document);
}

/// How much longer to wait for a competing proposer. A higher ballot would waste its disk syncs.
TimeMs TopologyRegister::RivalLeftMs() const {
  return rival_us_ ? DiskDelayMs() - (clock_.MonotonicUs() - *rival_us_) / 1000 : 0;
}

/// Estimates from the local disk how long an attempt must wait for the voters' disks. An attempt
/// needs two syncs, and may queue behind a third.
TimeMs TopologyRegister::DiskDelayMs() const {
  constexpr TimeMs kSyncMaxMs = 1000;
  return 3 * std::min(std::max(voter_.SaveMs(), events_.disk_hung_ms()), kSyncMaxMs);
}

}  // namespace cloakroom
