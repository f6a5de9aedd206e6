#include "store/restore/snapshot_pieces.h"

#include "store/op/session_place_op.h"
#include "store/sessions/session_history.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {
namespace {

/// Sessions are removed one by one, because a flush would drop session shapes that the loader uses.
void EmptyPiece(const SnapshotPiece& piece) {
  const SessionSpace& sessions = piece.keys.sessions();
  const SlotSet all = ~SlotSet();
  WriteBatch batch;
  piece.keys.ForEachStored([&batch](uint32_t db) { batch.FlushDb(db); });
  for (const SessionKey& key : piece.Tokens()) Add(batch, SessionPlaceOp{.key = key});
  const auto forget_record = [&batch](std::string_view bytes) {
    const EndedSession record = ViewEnded(bytes);
    Add(batch, SessionForgetOp{record.ns, record.user, record.handle});
  };
  const auto forget_revocation = [&batch](const UserRevokedOp& revoked) {
    Add(batch, UserRevokedOp{revoked.ns, revoked.user});
  };
  uint64_t cursor = 0;
  do cursor = sessions.history().Scan(cursor, forget_record);
  while (cursor != 0);
  do cursor = sessions.users().ScanRevoked(all, cursor, piece.header.time_ms, forget_revocation);
  while (cursor != 0);
  piece.Apply(batch);
  piece.keys.SweepDetached();
}

}  // namespace

void SnapshotPiece::Apply(WriteBatch& batch) const {
  keys.Apply({header.sequence, header.epoch, header.time_ms}, batch.bytes(), batch.positions());
  batch.Clear();
}

std::vector<SessionKey> SnapshotPiece::Tokens() const {
  const SlotSet all = ~SlotSet();
  std::vector<SessionKey> tokens;
  const auto collect = [&tokens](const SessionKey& key) { tokens.push_back(key); };
  uint64_t cursor = 0;
  do cursor = keys.sessions().ScanSlots(all, cursor, collect);
  while (cursor != 0);
  return tokens;
}

Result<void> ForEachPiece(Disk& disk, const std::string& path, uint32_t databases, size_t blocks,
                          FunctionRef<Result<void>(const SnapshotPiece&)> visit) {
  Keyspace keys(databases, /*hash_seed=*/1);
  TRY(SnapshotLoader loader, SnapshotLoader::Open(disk, path));
  for (bool more = true; more;) {
    // The policies precede all entries, so the first piece has all of them.
    for (size_t i = 0; more && (i < blocks || loader.entries() == 0); ++i) {
      TRY(more, loader.Step(keys, 1));
    }
    const SnapshotPiece piece{
        keys, loader.header(),
        static_cast<double>(loader.read_bytes()) / static_cast<double>(loader.size_bytes())};
    TRY_VOID(visit(piece));
    if (more) EmptyPiece(piece);
  }
  return {};
}

}  // namespace cloakroom
