// What must hold in a run, whatever goes wrong.

#include "store/keyspace/keyspace_digest.h"
#include "store/operations/sessions/token.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_reader.h"
#include "tests/sim/replication/replication_simulator.h"

namespace cloakroom {

/// Checks a node. Called after each turn, and after anything else that may have made a record.
void ReplicationSimulator::Observe(Node& node) {
  if (node.process == nullptr || node.process->persistence.loading() || !good()) return;
  const Replication& replication = node.process->replication;
  if (node.promoting && !replication.is_replica()) {
    node.promoting = false;
    node.follows.reset();
    Configure(node);
  }
  LookAtSync(node);
  if (replication.syncing()) return;  // the state is incomplete
  OpLog& log = node.process->shard.log();
  const uint64_t sequence = oracle_.sequence(node.at);
  const bool goes_on =
      log.last() >= sequence && log.first() <= sequence + 1 &&
      (sequence == 0 || ClusterOracle::HistoryAt(replication.lineage(), sequence) ==
                            oracle_.record(node.at).history);
  if (!goes_on) Jump(node);
  Tap(node);
  if (!good()) return;
  LookAtRole(node);
  if (!good()) return;
  const auto& counters = replication.streams().counters();
  result_.counts.full_syncs += counters.full - node.full_syncs;
  result_.counts.partial += counters.partial - node.partial;
  node.full_syncs = counters.full;
  node.partial = counters.partial;
  LookAtAcks(node);
  // What an image lacks may be overwritten soon.
  if (!goes_on || random_.Below(500) == 0) CheckState(node, "after a turn");
}

/// Notes that the node has taken over another state since the last turn.
void ReplicationSimulator::Jump(Node& node) {
  const Replication& replication = node.process->replication;
  const uint64_t base = node.process->shard.log().first() - 1;
  const std::optional<At> found = oracle_.Find(replication.lineage(), base);
  if (!found)
    return Problem("node {} holds record {} of history {}, which nobody has executed", node.index,
                   base,
                   HistoryText(ClusterOracle::HistoryAt(replication.lineage(), base)).substr(0, 6));
  Trace("node {} goes over from {} to {}", node.index, Where(node.at), Where(*found));
  if (!oracle_.Includes(*found, node.at)) node.past.push_back(node.at);
  node.at = *found;
}

/// Takes the records that came since the turn before. On a replica they must be those that its
/// primaries have executed, behind the same ones.
void ReplicationSimulator::Tap(Node& node) {
  Shard& shard = node.process->shard;
  const Lineage& lineage = node.process->replication.lineage();
  // A primary may have executed a record and then handed over its role, both in this turn.
  const bool was_primary = std::exchange(node.was_primary, node.process->is_primary());
  const bool primary = node.was_primary || was_primary;
  const auto take = [&](const RecordHeader& header, std::string_view ops) {
    if (!good()) return;
    cluster_->Note(header.sequence * 1000 + ops.size());
    const HistoryId history = ClusterOracle::HistoryAt(lineage, header.sequence);
    std::optional<At> at = oracle_.Find(history, header.sequence);
    if (primary && !at) {
      LookAtEnded(node, history, header.sequence);
      node.at = *oracle_.Execute(node.at, history, header, ops, cluster_->now_us() / 1000);
      return LookAtTime(node);
    }
    if (!at)
      return Problem("node {} has applied record {} of {}, which nobody has executed", node.index,
                     header.sequence, HistoryText(history).substr(0, 6));
    const ClusterOracle::Record& record = oracle_.record(*at);
    if (record.before != node.at)
      return Problem("node {} has applied {} behind {}", node.index, Where(*at), Where(node.at));
    if (record.ops != ops || record.header.epoch != header.epoch ||
        record.header.time_ms != header.time_ms)
      return Problem("node {}: {} is not what was executed", node.index, Where(*at));
    node.at = *at;
  };
  const bool whole = shard.log().Read(oracle_.sequence(node.at) + 1, take);
  if (good() && (!whole || oracle_.sequence(node.at) != shard.log().last()))
    Problem("node {}: records behind {} were not looked at", node.index, Where(node.at));
}

/// Checks that the time of the records advances like the true time, although clocks are set and
/// other nodes become the primary. A small difference is allowed, because replicas hear of their
/// primary's time with a delay.
void ReplicationSimulator::LookAtTime(Node& node) {
  const ClusterOracle::Record& record = oracle_.record(node.at);
  if (record.before == ClusterOracle::kEmpty || !std::exchange(node.time_is_known, true)) return;
  // A node that has lost its newest records may go on behind one from before that.
  const ClusterOracle::Record& before = oracle_.record(record.before);
  if (before.header.time_ms - before.line <= time_lost_ms_) return;
  const TimeMs off_ms = record.line - before.line;
  ++result_.counts.timed;
  if (std::abs(off_ms) > kTimeOffMaxMs)
    Problem("node {}: between {} and the record before time has jumped by {} ms", node.index,
            Where(node.at), off_ms);
}

/// Checks that all nodes have nearly the same time. This holds only without faults.
void ReplicationSimulator::CompareTimes(Node& primary) {
  for (const auto& node : nodes_) {
    const TimeMs off_ms = node->process->shard.now() - primary.process->shard.now();
    if (std::abs(off_ms) > 300) Problem("the time of node {} is off by {} ms", node->index, off_ms);
  }
}

void ReplicationSimulator::LookAtSync(Node& node) {
  // The time before the sync, because the node takes over the time of its new primary.
  const int64_t passed_us = cluster_->now_us() - std::exchange(node.shown_us, cluster_->now_us());
  const TimeMs before =
      std::exchange(node.shown_time, node.process->shard.now()) + passed_us / 1000;
  const Replication& replication = node.process->replication;
  const ReplicaSession* const session =
      replication.link() == nullptr ? nullptr : replication.link()->session();
  const bool up = session != nullptr && session->state() == ReplicaSession::State::kSnapshot;
  if (node.sync_goes_on && !up && replication.syncing()) ++result_.counts.broken_syncs;
  node.sync_goes_on = up;
  const bool began = replication.syncing() && !node.syncing;
  // A small full sync begins and ends within one turn.
  const bool went_by = !replication.syncing() && !node.syncing && session != nullptr &&
                       node.process->shard.newest().sequence > 0 &&
                       session->state() == ReplicaSession::State::kRecords &&
                       ClusterOracle::HistoryAt(replication.lineage(), oracle_.sequence(node.at)) !=
                           oracle_.record(node.at).history;
  node.syncing = replication.syncing();
  if (began) node.sync_slowed = false;
  if ((!began && !went_by) || session == nullptr || node.at == ClusterOracle::kEmpty) return;
  const Welcome& welcome = session->welcome();
  const std::optional<At> image = oracle_.Find(welcome.lineage, welcome.last);
  if (!image)
    return Problem("node {} gets an image of record {}, which nobody has executed", node.index,
                   welcome.last);
  LookAtKept(node, node.at, *image, before);
}

/// Checks that a node has kept what it gives up: the records, or an image of the whole state if
/// some of the records are missing.
void ReplicationSimulator::LookAtKept(Node& node, At lost, At now, TimeMs time) {
  const At common = oracle_.Common(lost, now);
  if (common == lost) return;
  const uint64_t first = oracle_.sequence(common) + 1;
  const uint64_t last = oracle_.sequence(lost);
  result_.counts.diverged += last - first + 1;
  Trace("node {} gives up {} to {}", node.index, first, last);
  if (HasKeptRecords(node, lost, first)) {
    ++result_.counts.kept;
    return;
  }
  if (HasKeptState(node, lost, time)) {
    ++result_.counts.imaged;
    return;
  }
  const bool records = common != ClusterOracle::kEmpty && first >= node.kept_from;
  const bool missed = records || oracle_.HoldsAnything(lost, time);
  if (missed && node.disk.power_left == UINT64_MAX)
    Problem("node {} has not kept records {} to {}, which it gives up", node.index, first, last);
}

/// Whether the records from `first` on lie in a directory of their own.
bool ReplicationSimulator::HasKeptRecords(Node& node, At lost, uint64_t first) {
  // Other states may have had records of these numbers.
  const std::string plain =
      fmt::format("{}/diverged-{}-{}", ClusterProcess::kDirectory, first, oracle_.sequence(lost));
  std::string directory = plain;
  for (int number = 2; node.disk.ListNow(directory).has_value(); ++number) {
    if (Holds(node, directory, lost, first)) return true;
    directory = fmt::format("{}-{}", plain, number);
  }
  return false;
}

/// Whether there is an image of the whole state. It may come from another state with equal
/// contents.
bool ReplicationSimulator::HasKeptState(Node& node, At lost, TimeMs time) {
  const std::string& directory = node.process->replication.diverged().kept();
  const Result<SnapshotList> found = ListSnapshots(node.disk, directory);
  return found &&
         std::any_of(found->snapshots.begin(), found->snapshots.end(), [&](const auto& image) {
           return oracle_.CheckImage(node.disk, image.path, lost, time).empty();
         });
}

/// Whether `directory` is a log of the records from `first` to `last`, and no others.
bool ReplicationSimulator::Holds(Node& node, const std::string& directory, At last,
                                 uint64_t first) {
  Result<WalReader> reader = WalReader::Open(node.disk, directory, first);
  RecordHeader header;
  std::string_view ops;
  for (uint64_t sequence = first; reader && sequence <= oracle_.sequence(last); ++sequence) {
    const Result<bool> more = reader->Next(header, ops);
    const ClusterOracle::Record& record = oracle_.record(oracle_.Before(last, sequence));
    if (!more || !*more || header.sequence != sequence || record.ops != ops ||
        record.header.epoch != header.epoch || record.header.time_ms != header.time_ms)
      return false;
  }
  const Result<bool> more = reader ? reader->Next(header, ops) : true;
  return more && !*more;
}

bool ReplicationSimulator::HasHad(const Node& node, At at) const {
  return oracle_.Includes(node.at, at) ||
         std::any_of(node.past.begin(), node.past.end(),
                     [&](At before) { return oracle_.Includes(before, at); });
}

/// How many replicas may have acknowledged `at`. A machine counts once, even if the process that
/// has acknowledged it has ended.
size_t ReplicationSimulator::Holders(const Node& besides, At at) const {
  return static_cast<size_t>(std::count_if(nodes_.begin(), nodes_.end(), [&](const auto& node) {
    if (node.get() == &besides) return false;
    return HasHad(*node, at) || std::any_of(node->ended.begin(), node->ended.end(),
                                            [&](At end) { return oracle_.Includes(end, at); });
  }));
}

/// Checks that a new session is on N replicas if its reply has waited for `ack replicas N`.
void ReplicationSimulator::LookAtReply(const Node& node, const ClusterClient::Words& words,
                                       uint64_t asked_at, std::string_view reply) {
  if (reply.starts_with("-NOREPLICAS")) ++result_.counts.unconfirmed;
  // A revoked session stays in memory for a moment. An image that is taken now must be right, too.
  const bool ends = words[0].starts_with("SESSION.REVOKE") || words[0] == "SESSION.DESTROY";
  if (ends && Chance(20)) TakeImage(Any());
  if (words[0] != "SESSION.CREATE" && words[0] != "SESSION.ANON") return;
  const std::string_view token = RandomCommands::TokenIn(reply);
  if (token.empty()) return;
  const At made = oracle_.FirstWith(KeyOfToken(token).view(), static_cast<At>(asked_at));
  if (made == ClusterOracle::kEmpty)
    return Problem("node {} has told of a session that nobody has made", node.index);
  const size_t asked = oracle_.ReplicasAsked(words[1], made);
  if (asked == 0) return;
  ++result_.counts.confirmed;
  if (const size_t holders = Holders(node, made); holders < asked)
    Problem("node {} has answered for {}, which {} replicas have, not {}", node.index, Where(made),
            holders, asked);
}

/// A replica must have applied every record that it acknowledges, now or in an earlier state.
void ReplicationSimulator::LookAtAcks(Node& primary) {
  const Replication& replication = primary.process->replication;
  replication.streams().ForEach([&](const ReplicationStreams::Replica& replica) {
    if (replica.state != PrimaryStream::State::kRecords) return;
    uint64_t& seen = primary.acks[replica.address];
    if (seen == replica.ack.applied) return;
    seen = replica.ack.applied;
    ++result_.counts.acknowledged;
    const Node& node = *nodes_[replica.port - SimCluster::AddressOf(0).port];
    const std::optional<At> at = oracle_.Find(replication.lineage(), seen);
    if (!at || !HasHad(node, *at))
      Problem("node {} has told {} that it has record {}, and is at {}", node.index, primary.index,
              seen, Where(node.at));
  });
  // Compares the number that WAIT would return.
  if (!good() || !Chance(10) || primary.at == ClusterOracle::kEmpty) return;
  const uint64_t newest = oracle_.sequence(primary.at);
  const uint64_t sequence = newest - random_.Below(std::min<uint64_t>(newest, 10));
  const At at = oracle_.Before(primary.at, sequence);
  const size_t holders = Holders(primary, at);
  const size_t counted = replication.streams().CountAt(sequence, false);
  if (counted > holders)
    Problem("node {} counts {} replicas that have record {}, there are {}", primary.index, counted,
            sequence, holders);
}

void ReplicationSimulator::LookAtRecovered(Node& node, bool marked) {
  const RecordHeader newest = node.process->shard.newest();
  const uint64_t there = newest.sequence;
  if (there < node.os)
    return Problem("node {}: record {} was promised, {} is there{}", node.index, node.os, there,
                   marked ? ", for a sync was under way" : "");
  if (marked && there > 0) return Problem("node {} has loaded what a sync has left", node.index);
  const At found = oracle_.Before(node.at, there);
  const ClusterOracle::Record& record = oracle_.record(found);
  if (record.header.sequence != there || (there > 0 && (record.header.epoch != newest.epoch ||
                                                        record.header.time_ms != newest.time_ms)))
    return Problem("node {} was at {}, and starts with record {}", node.index, Where(node.at),
                   there);
  if (found != node.at) {
    ++result_.counts.lost;
    node.past.push_back(node.at);
  }
  node.at = found;
  CheckState(node, "after the start");
}

/// Notes what the process has promised so far to clients, and as a replica to its primary. Called
/// before each turn.
void ReplicationSimulator::Promises(Node& node) {
  ClusterProcess& process = *node.process;
  const bool counts = !process.replication.syncing();
  node.os = counts ? process.shard.Reached(AckLevel::kOs) : 0;
  node.disk_at = counts ? process.shard.Reached(AckLevel::kDisk) : 0;
  const uint64_t in_memory = process.shard.log().first();
  GroupCommit* const log = process.persistence.log();
  const bool written = log != nullptr && log->Reached(AckLevel::kOs) + 1 >= in_memory;
  node.kept_from = written ? std::min(in_memory, log->writer().first()) : in_memory;
}

void ReplicationSimulator::CheckState(Node& node, const char* what) {
  if (!good() || node.process == nullptr || node.process->replication.syncing()) return;
  const Shard& shard = node.process->shard;
  // Clients read only in a turn that begins after the records have arrived.
  const TimeMs now = std::max(shard.now(), shard.newest().time_ms);
  Expect(node, what, oracle_.CheckState(shard.keys(), node.at, now));
}

/// Checks that all nodes have the same DEBUG DIGEST. They must be at the same record.
void ReplicationSimulator::CheckDigests() {
  std::string expected;
  for (const auto& node : nodes_) {
    if (!good()) return;
    Shard& shard = node->process->shard;
    if (shard.has_interruptible_capture() || node->process->persistence.captures()) continue;
    KeyspaceDigest digest(shard.keys(), shard.newest().time_ms);
    while (!digest.Step(SIZE_MAX)) {
    }
    const std::string text = digest.Text();
    if (expected.empty()) expected = text;
    if (text != expected)
      Problem("node {} has the digest {}, another one {}", node->index, text, expected);
  }
}

}  // namespace cloakroom
