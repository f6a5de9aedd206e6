#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/topology/ballot.h"
#include "store/cluster/topology/topology_document.h"
#include "store/env/disk.h"
#include "store/env/random.h"

namespace cloakroom {

/// What a node must not forget about its replica of a shard.
struct ReplicaMark {
  ShardId shard = kNoShard;
  uint64_t incarnation = 0;   // see ShardReplica::incarnation
  uint64_t fenced_epoch = 0;  // the replica takes no records of earlier epochs
  uint64_t boot = 0;  // names the start of the machine in which `incarnation` was last in use
  friend bool operator==(const ReplicaMark&, const ReplicaMark&) = default;
};

/// What a node must not forget. All its answers to other nodes follow from it.
struct Vote {
  NodeId node = kNoNode;
  ClusterId cluster = kNoCluster;  // kNoCluster: the node has joined none yet
  Ballot promised{};               // never below `accepted`
  Ballot accepted{};               // the ballot of `document`
  TopologyDocumentPtr document = nullptr;
  std::vector<ReplicaMark> replicas{};
};

/// Keeps a Vote on disk, in two files that are written in turn. If a write is cut off, the other
/// file still has the vote before. FORMAT.md describes the files.
class VoteFile {
 public:
  /// Opens the files in `directory`, which must exist. On an empty disk it draws a node id and
  /// makes them. Afterwards vote() is on disk. Blocks.
  ///   errors  kDamaged      the files are unreadable, or one is missing. The message says what the
  ///                         operator can do
  ///           kUnavailable  a newer build has written them
  ///           and those of the disk
  [[nodiscard]] static Result<std::unique_ptr<VoteFile>> Open(Disk& disk,
                                                              const std::string& directory,
                                                              Random& random);

  /// The newest vote in `directory`, whose files stay as they are. No value: none is intact.
  ///   errors  kUnavailable  as Open has it, and those of the disk
  [[nodiscard]] static Result<std::optional<Vote>> Peek(Disk& disk, const std::string& directory);

  /// The vote that was found at the start.
  [[nodiscard]] const Vote& found() const { return found_; }

  /// Writes and syncs `vote`. One at a time. `done` is called from the loop, unless the VoteFile is
  /// destroyed before. After an error other than kSyncFailed, the vote before is still on disk, and
  /// Save can be called again.
  void Save(const Vote& vote, std::function<void(Result<void> result)> done);

 private:
  VoteFile() = default;

  std::array<DiskFilePtr, 2> files_;
  uint64_t serial_ = 0;  // of the newest vote on disk; its file is files_[serial_ % 2]
  Vote found_;
};

inline constexpr uint32_t kVoteFormat = 1;

/// The contents of a file, for VoteFile and tests.
[[nodiscard]] std::string EncodeVote(const Vote& vote, uint64_t serial);
struct StoredVote {
  Vote vote;
  uint64_t serial = 0;
};
/// Reads a vote at the beginning of `bytes`. What an older, longer one has left may follow.
///   errors  kDamaged, kUnavailable  as Open has them
[[nodiscard]] Result<StoredVote> DecodeVote(std::string_view bytes);

/// A random id, never 0.
[[nodiscard]] uint64_t DrawId(Random& random);

}  // namespace cloakroom
