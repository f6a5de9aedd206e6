#include "store/restore/backup_sender.h"

#include <algorithm>
#include <utility>

#include "store/base/crc32c.h"
#include "store/base/format.h"
#include "store/cluster/slots/slot_sender.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/op/session_place_op.h"
#include "store/operations/sessions/namespace_binding.h"
#include "store/operations/sessions/user.h"
#include "store/rows/ids.h"
#include "store/rows/user_block.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {
namespace {

/// Removes live sessions, but keeps tombstones, revocations and session history. Also revokes each
/// namespace, because a login can live outside the server, as one that has yet to migrate does.
void DropLiveSessions(const SnapshotPiece& piece) {
  const SessionSpace& sessions = piece.keys.sessions();
  const TimeMs time = piece.header.time_ms;
  WriteBatch batch;
  for (const SessionKey& key : piece.Tokens())
    if (sessions.Find(key, time).entry != nullptr) Add(batch, SessionPlaceOp{.key = key});
  piece.Apply(batch);
  if (time == 0) return;  // the snapshot of a server that has never written
  sessions.namespaces().ForEachByName([&](const Namespace& ns) {
    RevokeNamespace(sessions, ns.name, time, batch);
    return true;
  });
  piece.Apply(batch);
}

/// Drops the sessions of blocked users. The target shards cannot do so, because a user's sessions
/// may be restored to any shard.
void LeaveOutBlockedUsers(const SnapshotPiece& piece, const BlockDeadlines& blocks,
                          KeptBlocks& kept) {
  const SessionSpace& sessions = piece.keys.sessions();
  const TimeMs time = piece.header.time_ms;
  WriteBatch batch;
  for (const SessionKey& key : piece.Tokens()) {
    const SessionSpace::Found found = sessions.Find(key, time);
    if (found.entry == nullptr ||
        !blocks.contains(BlockKey(sessions.NamespaceOf(found.view).name, found.view.user).bytes))
      continue;
    Add(batch, SessionPlaceOp{.key = key});
    if (found.key == key) ++kept.sessions_left_out;
  }
  const auto compare = [&](const Entry& entry) {
    const auto own = blocks.find(std::string(entry.key()));
    if (own == blocks.end()) return;
    batch.Delete(kBlocksDb, piece.keys.Ref(entry.key()));
    // Copies of a user block may have slightly different deadlines, due to clock conversion.
    if (own->second != kNoDeadline &&
        entry.LiveAt(FromWall(own->second, piece.header.wall_offset_ms) + kSecondMs))
      ++kept.shorter;
  };
  for (uint64_t cursor = 0; (cursor = piece.keys.Scan(kBlocksDb, cursor, time, compare)) != 0;) {
  }
  piece.Apply(batch);
}

}  // namespace

Result<void> BackupSender::Open(uint32_t databases) {
  databases_ = databases;
  for (const std::string& path : options_.snapshots) {
    // Check that the file is a snapshot, because ExamineSource also accepts other formats.
    TRY_VOID(SnapshotLoader::Open(disk_, path));
    TRY(sources_.emplace_back(), ExamineSource(disk_, path, {.databases = databases}));
  }
  TRY(plan_, PlanMerge(sources_, WithoutTopology::kLaterSource));
  if (!plan_.missing.empty())
    return Fail(Code::kInvalid, "the backup lacks the files of other shards of its cluster");
  const auto is_of_cut = [this](const MergeSource& source) {
    return source.origin != nullptr && source.end.history == sources_[0].end.history;
  };
  if (sources_.size() > 1 && !std::ranges::all_of(sources_, is_of_cut))
    return Fail(Code::kInvalid,
                "the files are not from the same point in time: combine them with "
                "`cloakroom-server --merge-backup`, and restore the result");
  return {};
}

std::string BackupSender::Name() const {
  std::string headers;
  for (const MergePart& part : plan_.parts) {
    const SnapshotHeader& header = part.source->end;
    headers.append(header.history.begin(), header.history.end());
    AppendFormat(headers, "{} {} {}", header.epoch, header.sequence, header.time_ms);
  }
  std::string name =
      fmt::format("the backup of {} ({:08x})",
                  UtcText(std::clamp<TimeMs>(plan_.parts[0].source->wall_ms(), 0, kDeadlineMax)),
                  Crc32c(headers));
  if (!options_.with_sessions) name += " --no-sessions";
  if (options_.id_margin != kIdMarginDefault)
    name += fmt::format(" --id-margin {}", options_.id_margin);
  return name;
}

std::map<std::string, std::string> BackupSender::Settings() const {
  auto settings = options_.settings;
  if (plan_.newest != nullptr)
    settings.insert(plan_.newest->settings.begin(), plan_.newest->settings.end());
  // The target is usually a new cluster, whose default would otherwise stay in effect.
  if (options_.is_of_cluster.value_or(plan_.newest != nullptr ||
                                      IsClusterEpoch(plan_.parts[0].source->end.epoch)))
    settings.try_emplace(kUncertainSetting, "error");
  std::erase_if(settings, [](const auto& each) { return !SurvivesRecovery(each.first); });
  return settings;
}

Result<void> BackupSender::Pass(std::string_view stage, Visit visit) {
  double files_done = 0;
  for (const MergePart& part : plan_.parts) {
    const auto visit_piece = [&](const SnapshotPiece& piece) -> Result<void> {
      logins_.Observe(piece, part.slots);
      TRY_VOID(visit(piece, part.slots));
      options_.progress(stage,
                        (files_done + piece.progress) / static_cast<double>(plan_.parts.size()));
      return {};
    };
    TRY_VOID(
        ForEachPiece(disk_, part.source->path, databases_, options_.piece_blocks, visit_piece));
    ++files_done;
  }
  return {};
}

Result<void> BackupSender::Check() {
  return Pass("checking", [this](const SnapshotPiece& piece, const SlotSet&) -> Result<void> {
    if (HasRestoreMark(piece.keys))
      return Fail(Code::kInvalid, "the snapshot was taken during a restore, so it is incomplete");
    while (ids_.Step(piece.keys, piece.header.time_ms)) {
    }
    return {};
  });
}

Result<KeptBlocks> BackupSender::Send(TargetShards& target) {
  BlockDeadlines blocks;
  for (const TargetShard& shard : target.all()) {
    TRY(RestoreContents contents, target.ContentsOf(shard));
    blocks.merge(contents.blocks);
  }
  KeptBlocks kept{.count = blocks.size()};
  bool lacks_policies = true;
  std::string sent_bindings;
  const auto send = [&](const SnapshotPiece& piece, const SlotSet& slots) -> Result<void> {
    if (KeySlotsOf(slots).any()) TRY_VOID(SendBindings(piece, sent_bindings, target));
    logins_.Resolve(piece);
    if (!options_.with_sessions) DropLiveSessions(piece);
    if (!blocks.empty()) LeaveOutBlockedUsers(piece, blocks, kept);
    // The policies of a shard without key slots may be outdated.
    const bool with_policies = KeySlotsOf(slots).any() && std::exchange(lacks_policies, false);
    return SendPiece(piece, slots, with_policies, target);
  };
  TRY_VOID(Pass("restoring", send));
  TRY_VOID(SendSequences(target));
  return kept;
}

/// Sends the bindings of all namespaces, unless they are those in `sent`. This includes namespaces
/// from before bindings, which must not count as new if their sessions are left out.
Result<void> BackupSender::SendBindings(const SnapshotPiece& piece, std::string& sent,
                                        TargetShards& target) {
  WriteBatch ops;
  AddBindings(piece.keys.sessions(), ops);
  if (std::exchange(sent, ops.bytes()) == ops.bytes()) return {};
  for (TargetShard& shard : target.all()) {
    Result<void> loaded =
        target.Send(shard, {.operation = RestoreRequest::Operation::kLoad, .body = ops.bytes()});
    // A target with a node of 0.7.0 refuses these ops, and its namespaces are unbound anyway.
    const bool is_refused = !loaded && loaded.error().message.starts_with("ERR");
    if (is_refused && !piece.keys.sessions().namespaces().records_bindings()) return {};
    TRY_VOID(loaded);
  }
  return {};
}

Result<void> BackupSender::SendPiece(const SnapshotPiece& piece, const SlotSet& slots,
                                     bool with_policies, TargetShards& target) const {
  const TimeMs wall_offset_ms = piece.header.wall_offset_ms;
  for (TargetShard& shard : target.all()) {
    const SlotSet shared = slots & shard.slots;
    const TimeMs now = std::max(piece.header.time_ms, FromWall(shard.status.wall, wall_offset_ms));
    SlotSender sender(piece.keys, shared, piece.keys.hash_seed(), with_policies);
    WriteBatch ops;
    // An old snapshot may lack a `default` policy, which then differs from that of a new server.
    if (with_policies)
      Add(ops, SessionPolicyOp{kDefaultNamespace, piece.keys.sessions().PolicyOf(nullptr)});
    for (bool more = true; more; ops.Clear()) {
      more = sender.FillFromSnapshot(now, options_.request_bytes, ops);
      if (ops.empty()) continue;
      TRY_VOID(target.Send(shard, {.operation = RestoreRequest::Operation::kLoad,
                                   .wall_offset_ms = wall_offset_ms,
                                   .body = ops.bytes()}));
    }
  }
  return {};
}

Result<void> BackupSender::SendSequences(TargetShards& target) const {
  Keyspace keys(databases_, /*hash_seed=*/1);
  const SnapshotPiece piece{keys, plan_.parts[0].source->end};
  WriteBatch batch;
  for (const auto& [name, last] : ids_.Skipped(options_.id_margin))
    TRY_VOID(TakeIds(keys, name, 0, last, batch));
  piece.Apply(batch);
  return SendPiece(piece, ~SlotSet(), /*with_policies=*/false, target);
}

}  // namespace cloakroom
