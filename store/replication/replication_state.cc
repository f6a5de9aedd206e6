#include "store/replication/replication_state.h"

#include <algorithm>
#include <utility>

#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

// File layout: history id of the log (16 bytes) | lineage | optional role. The role is
//     configured host text, port varint | successor host text, port varint | node text |
//     asked_from_us i64 | forced varint | taken varint | optional former host text, port varint
// where an empty host means none.
StateFile ReplicationStateFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kReplicationState), .magic = "CLOAKREP"};
}

void AppendPeer(std::string& out, const std::optional<PeerAddress>& peer) {
  AppendSized(out, peer ? peer->host : std::string());
  AppendVarint(out, peer ? peer->port : 0);
}

std::optional<PeerAddress> ReadPeer(ByteReader& in) {
  const std::string_view host = in.Sized();
  const auto port = static_cast<uint16_t>(in.Varint());
  if (host.empty()) return std::nullopt;
  return PeerAddress{std::string(host), port};
}

void AppendRole(std::string& out, const FailoverRole& role) {
  AppendPeer(out, role.configured);
  AppendPeer(out, role.successor);
  AppendSized(out, role.node);
  AppendInt(out, role.asked_from_us);
  AppendVarint(out, role.forced ? 1 : 0);
  AppendVarint(out, role.taken ? 1 : 0);
  if (role.former) AppendPeer(out, role.former);
}

Result<FailoverRole> DecodeRole(std::string_view bytes) {
  ByteReader in(bytes);
  FailoverRole role;
  role.configured = ReadPeer(in);
  role.successor = ReadPeer(in);
  role.node = std::string(in.Sized());
  role.asked_from_us = in.Int<int64_t>();
  role.forced = in.Varint() != 0;
  role.taken = in.Varint() != 0;
  if (in.left() > 0) role.former = ReadPeer(in);
  if (!in.ok()) return Fail(Code::kDamaged, "a truncated role");
  return role;
}

}  // namespace

Result<void> SaveReplicationState(Disk& disk, const std::string& directory,
                                  const ReplicationState& state) {
  std::string contents(state.log.data(), state.log.size());
  state.lineage.AppendTo(contents);
  if (state.role) AppendRole(contents, *state.role);
  const StateFile file = ReplicationStateFile(directory);
  if (InjectBug(Bug::kLeadsOnlyWithSpace)) return file.SaveNow(disk, contents);
  return file.SaveBySpareNow(disk, contents);
}

void ReserveReplicationState(Disk& disk, const std::string& directory) {
  ReplicationStateFile(directory).MakeSpare(disk);
}

Result<std::optional<ReplicationState>> LoadReplicationState(Disk& disk,
                                                             const std::string& directory) {
  const StateFile file = ReplicationStateFile(directory);
  const Result<std::optional<std::string>> contents = file.Load(disk);
  if (contents && !*contents) return std::nullopt;
  ReplicationState state;
  const bool damaged =
      contents ? (*contents)->size() < state.log.size() : contents.error().code == Code::kDamaged;
  if (damaged)
    return Fail(Code::kDamaged,
                "{} is damaged: move it away. A replica then starts with a full sync", file.path);
  if (!contents) return tl::unexpected(contents.error());
  std::string_view in = **contents;
  std::copy_n(in.begin(), state.log.size(), state.log.begin());
  in.remove_prefix(state.log.size());
  TRY(state.lineage, Lineage::Decode(in));
  if (in.empty()) return state;
  TRY(state.role, DecodeRole(in));
  return state;
}

}  // namespace cloakroom
