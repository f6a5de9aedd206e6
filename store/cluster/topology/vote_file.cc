#include "store/cluster/topology/vote_file.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/crc32c.h"

namespace cloakroom {
namespace {

constexpr std::string_view kVoteMagic = "CLOAKTOP";
constexpr size_t kVoteSizeAt = 12;
constexpr size_t kVoteHeadBytes = 76;  // the size of the fields before the replica list
constexpr size_t kReplicaMarkBytes = 28;
constexpr size_t kReplicaMarksMax = 1024;
constexpr size_t kVoteBytesMax =
    kVoteHeadBytes + kReplicaMarksMax * kReplicaMarkBytes + kTopologyBytesMax + sizeof(uint32_t);
// Each file keeps at least this much space beyond its vote, because the topology must be able to
// grow on a full disk, where it names a new primary or the namespace of a block.
constexpr size_t kVoteGrowthBytes = 2048;

void AppendVoteBallot(std::string& out, const Ballot& ballot) {
  AppendInt(out, ballot.counter);
  AppendInt(out, ballot.run);
}

Ballot ReadVoteBallot(ByteReader& in) {
  const auto counter = in.Int<uint64_t>();
  return {.counter = counter, .run = in.Int<uint64_t>()};
}

Result<std::string> ReadAll(DiskFile& file) {
  TRY(const uint64_t size, file.SizeNow());
  std::string bytes(std::min<uint64_t>(size, kVoteBytesMax), '\0');
  TRY(const size_t got, file.ReadNow(0, bytes));
  bytes.resize(got);
  return bytes;
}

/// Creates a file atomically.
Result<DiskFilePtr> Make(Disk& disk, const std::string& directory, const std::string& path,
                         std::string_view bytes) {
  const std::string unfinished = path + ".tmp";
  {
    TRY(const DiskFilePtr file, disk.OpenNow(unfinished, Disk::Mode::kCreate));
    TRY_VOID(file->WriteNow(0, bytes));
    TRY_VOID(file->SyncNow());
  }
  TRY_VOID(disk.RenameNow(unfinished, path));
  TRY_VOID(disk.SyncDirectoryNow(directory));
  return disk.OpenNow(path, Disk::Mode::kWrite);
}

tl::unexpected<Error> Lost(const std::string& directory, std::string_view why) {
  return Fail(Code::kDamaged,
              "{}, so this node may have forgotten what it promised as a voter. Remove "
              "topology.0 and topology.1 from {}: then it joins the cluster as a new node",
              why, directory);
}

}  // namespace

uint64_t RandomId(Random& random) {
  uint64_t id = 0;
  while (id == 0) random.Fill(&id, sizeof id);
  return id;
}

std::string EncodeVote(const Vote& vote, uint64_t serial) {
  std::string out(kVoteMagic);
  AppendInt(out, kVoteFormat);
  AppendInt(out, uint32_t{0});
  AppendInt(out, serial);
  AppendInt(out, vote.node);
  AppendInt(out, vote.cluster);
  AppendVoteBallot(out, vote.promised);
  AppendVoteBallot(out, vote.accepted);
  AppendInt(out, static_cast<uint32_t>(vote.replicas.size()));
  DCHECK(out.size() == kVoteHeadBytes);
  for (const ReplicaMark& replica : vote.replicas) {
    AppendInt(out, replica.shard);
    AppendInt(out, replica.incarnation);
    AppendInt(out, replica.fenced_epoch);
    AppendInt(out, replica.boot);
  }
  if (vote.document) out.append(vote.document->bytes);
  StoreInt(out.data() + kVoteSizeAt, static_cast<uint32_t>(out.size() + sizeof(uint32_t)));
  AppendInt(out, Crc32c(out));
  return out;
}

Result<StoredVote> DecodeVote(std::string_view bytes) {
  const auto damaged = [] { return Fail(Code::kDamaged, "it is damaged"); };
  if (bytes.size() < kVoteHeadBytes || !bytes.starts_with(kVoteMagic)) return damaged();
  const auto size = LoadInt<uint32_t>(bytes.data() + kVoteSizeAt);
  if (size < kVoteHeadBytes + sizeof(uint32_t) || size > bytes.size()) return damaged();
  const size_t sum_at = size - sizeof(uint32_t);
  if (Crc32c(bytes.substr(0, sum_at)) != LoadInt<uint32_t>(bytes.data() + sum_at)) return damaged();
  ByteReader in(bytes.substr(kVoteMagic.size(), sum_at - kVoteMagic.size()));
  // Check the format after the checksum, so that corruption is not reported as a newer format.
  const auto format = in.Int<uint32_t>();
  if (format > kVoteFormat)
    return Fail(Code::kUnavailable,
                "a newer build wrote it, in format {}; this build reads formats up to {}", format,
                kVoteFormat);
  static_cast<void>(in.Int<uint32_t>());
  StoredVote stored;
  stored.serial = in.Int<uint64_t>();
  stored.vote.node = in.Int<NodeId>();
  stored.vote.cluster = in.Int<ClusterId>();
  stored.vote.promised = ReadVoteBallot(in);
  stored.vote.accepted = ReadVoteBallot(in);
  const auto replicas = in.Int<uint32_t>();
  if (replicas > kReplicaMarksMax) return damaged();
  for (uint32_t i = 0; i < replicas; ++i) {
    ReplicaMark& replica = stored.vote.replicas.emplace_back();
    replica.shard = in.Int<ShardId>();
    replica.incarnation = in.Int<uint64_t>();
    replica.fenced_epoch = in.Int<uint64_t>();
    replica.boot = in.Int<uint64_t>();
  }
  if (!in.ok()) return damaged();
  if (in.left() > 0) {
    // The checksum is valid, so fail on a decoding error. Treating it as a torn write would lose a
    // vote.
    Result<TopologyDocumentPtr> document = DecodeTopology(std::string(in.Bytes(in.left())));
    if (!document)
      return Fail(Code::kUnavailable, "this build cannot read its topology: {}",
                  document.error().message);
    stored.vote.document = *std::move(document);
  }
  if (stored.vote.node == kNoNode ||
      (stored.vote.accepted.counter != 0) != (stored.vote.document != nullptr))
    return damaged();
  return stored;
}

Result<std::optional<Vote>> VoteFile::Peek(Disk& disk, const std::string& directory) {
  std::optional<StoredVote> newest;
  for (const char* const name : {"/topology.0", "/topology.1"}) {
    const Result<DiskFilePtr> file = disk.OpenNow(directory + name, Disk::Mode::kRead);
    if (!file && file.error().code == Code::kNotFound) continue;
    if (!file) return tl::unexpected(file.error());
    TRY(const std::string bytes, ReadAll(**file));
    Result<StoredVote> stored = DecodeVote(bytes);
    if (!stored && stored.error().code != Code::kDamaged)
      return Fail(stored.error().code, "{}{}: {}", directory, name, stored.error().message);
    if (stored && (!newest || stored->serial > newest->serial)) newest = *std::move(stored);
  }
  return newest ? std::optional(std::move(newest->vote)) : std::nullopt;
}

Result<std::unique_ptr<VoteFile>> VoteFile::Open(Disk& disk, const std::string& directory,
                                                 Random& random) {
  const std::array paths = {directory + "/topology.0", directory + "/topology.1"};
  std::unique_ptr<VoteFile> self(new VoteFile);
  for (size_t i = 0; i < 2; ++i) {
    Result<DiskFilePtr> file = disk.OpenNow(paths[i], Disk::Mode::kWrite);
    if (!file && file.error().code != Code::kNotFound) return tl::unexpected(file.error());
    if (file) self->files_[i] = *std::move(file);
  }
  // The first start creates the empty second vote file before the first one, so a node that has an
  // id must have both files.
  if (self->files_[0] && !self->files_[1]) return Lost(directory, paths[1] + " is missing");
  if (!self->files_[0]) {
    if (self->files_[1]) {
      TRY(const std::string second, ReadAll(*self->files_[1]));
      if (!second.empty()) return Lost(directory, paths[0] + " is missing");
    } else {
      TRY(self->files_[1], Make(disk, directory, paths[1], {}));
    }
    const std::string first = EncodeVote({.node = RandomId(random)}, 0);
    TRY(self->files_[0], Make(disk, directory, paths[0], first));
  }
  std::optional<StoredVote> newest;
  std::array<std::string, 2> bytes;
  for (size_t i = 0; i < 2; ++i) {
    TRY(bytes[i], ReadAll(*self->files_[i]));
    self->allocated_bytes_[i] = bytes[i].size();
    Result<StoredVote> stored = DecodeVote(bytes[i]);
    if (!stored && stored.error().code == Code::kUnavailable)
      return Fail(Code::kUnavailable, "{}: {}", paths[i], stored.error().message);
    if (stored && (!newest || stored->serial > newest->serial)) newest = *std::move(stored);
  }
  if (!newest) return Lost(directory, "topology.0 and topology.1 are both damaged");
  self->serial_ = newest->serial;
  self->found_ = std::move(newest->vote);
  // The previous process may have exited before its last sync, so rewrite the same bytes in place.
  // A sync alone proves nothing after a failed sync, and writing the other file could leave both
  // files damaged.
  DiskFile& file = *self->files_[self->serial_ % 2];
  TRY_VOID(file.WriteNow(0, bytes[self->serial_ % 2]));
  TRY_VOID(file.SyncNow());
  return self;
}

void VoteFile::Save(const Vote& vote, std::function<void(Result<void> result)> done) {
  // A node must keep all its promises for as long as it keeps its id.
  DCHECK(vote.node == found_.node && vote.promised >= found_.promised);
  const size_t next = (serial_ + 1) % 2;
  std::string bytes = EncodeVote(vote, serial_ + 1);
  if (bytes.size() + kVoteGrowthBytes <= allocated_bytes_[next])
    return Write(std::move(bytes), std::move(done));
  const uint64_t end = bytes.size() + 2 * kVoteGrowthBytes;
  files_[next]->Allocate(end, DiskFile::Fill::kNothing,
                         [this, next, end, bytes = std::move(bytes),
                          done = std::move(done)](const Result<void>& allocated) {
                           if (allocated) allocated_bytes_[next] = end;
                           Write(bytes, done);
                         });
}

void VoteFile::Write(std::string bytes, std::function<void(Result<void> result)> done) {
  const uint64_t serial = serial_ + 1;
  files_[serial % 2]->Write(
      0, std::move(bytes), DiskFile::Then::kSync,
      [this, serial, done = std::move(done)](Result<void> written, const std::string& /*bytes*/) {
        DCHECK(serial == serial_ + 1);  // overlapping writes could tear both files
        if (written) serial_ = serial;
        done(std::move(written));
      });
}

}  // namespace cloakroom
