#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/keyspace/restore_mark.h"

namespace cloakroom {

/// A request from the restore driver to one shard. README.md explains each kind.
struct RestoreRequest {
  enum class Operation : uint8_t {
    kStatus,
    kBegin,
    kTakeOver,
    kClear,
    kLoad,
    kSeal,
    kSettle,
    kPrepare,
    kOpen,
    kContents
  };
  Operation operation = Operation::kStatus;
  uint64_t run = 0;
  uint64_t step = 0;          // from kClear on: counts this run's requests to the shard, from 1
  TimeMs wall_offset_ms = 0;  // kLoad: the wall clock minus the store time of the ops
  std::string_view
      body{};  // kBegin, kTakeOver: the name in the mark; kLoad: ops; kContents: a cursor
  /// As in a topology. kBegin validates the accounts, kOpen applies them, and kPrepare the rest.
  std::map<std::string, std::string> settings{};
};

/// A shard's reply to every request but kContents.
struct RestoreStatus {
  RestoreMark mark{};  // after the request; for kOpen, before it
  SlotSet slots{};     // that the shard owns; only for kStatus
  TimeMs wall = 0;
  uint32_t databases = 0;
  bool is_empty = false;        // it has neither obstacles nor blocks
  bool is_rebalancing = false;  // the cluster is moving slots
  std::string warning{};        // for the operator
};

/// The wall-clock times at which blocks end, or kNoDeadline, by the keys of their rows.
using BlockDeadlines = std::map<std::string, TimeMs>;

/// What a shard holds: the reply to kContents.
struct RestoreContents {
  std::vector<std::string> obstacles{};  // each names data that prevents a restore, and the remedy
  BlockDeadlines blocks{};               // one page
  std::string cursor{};                  // of the next page; empty: there is none
};

[[nodiscard]] std::string Encode(const RestoreContents& contents);
[[nodiscard]] std::string Encode(const RestoreRequest& request);
[[nodiscard]] std::string Encode(const RestoreStatus& status);
/// The result points into `bytes`.
[[nodiscard]] Result<RestoreRequest> DecodeRestoreRequest(std::string_view bytes);
[[nodiscard]] Result<RestoreStatus> DecodeRestoreStatus(std::string_view bytes);
[[nodiscard]] Result<RestoreContents> DecodeRestoreContents(std::string_view bytes);

}  // namespace cloakroom
