#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// How many ids a sequence skips after a recovery, unless the operator chooses another number.
inline constexpr int64_t kIdMarginDefault = 1'000'000;

/// Scans the surviving data for the highest ids in use, so that each sequence can continue
/// safely. The rules are in docs/tables.md, under "After lost data".
class IdScan {
 public:
  using Values = std::map<std::string, int64_t, std::less<>>;

  /// Scans a few thousand rows or sessions of `keys`, regardless of slot ownership. Returns false
  /// when the scan is complete. A further call starts another scan, whose results are added.
  [[nodiscard]] bool Step(const Keyspace& keys, TimeMs now);
  /// Records an id in use, unless no sequence can have issued it.
  void RecordId(std::string_view ns, std::string_view id);
  void RecordSequence(std::string_view name, int64_t last);

  /// The new last value of each sequence, at most kIdMax. Includes a sequence for each
  /// namespace with numeric ids, because the namespace's sequence may have been lost.
  ///   margin  0 to kIdMax
  [[nodiscard]] Values Skipped(int64_t margin) const;
  /// The last value for a lost sequence whose name is unknown.
  [[nodiscard]] int64_t Floor(int64_t margin) const;
  /// The tables that have rows, as `table check` names them: "users web", "friends web".
  [[nodiscard]] const std::set<std::string>& tables() const { return tables_; }

 private:
  enum class Stage : uint8_t { kRows, kSessions, kHistory, kRevocations };

  uint64_t ScanOnce(const Keyspace& keys, TimeMs now);
  void RecordRow(const Keyspace& keys, const Entry& entry);

  Values sequences_;
  Values highest_;                // id, by namespace
  int64_t highest_anywhere_ = 0;  // of `highest_`
  int64_t highest_claim_ = 0;     // in the unique index, which does not store the namespace
  int64_t highest_near_end_ = 0;  // of the ids close to kIdMax, which the other fields omit
  std::set<std::string> tables_;

  Stage stage_ = Stage::kRows;
  uint32_t db_ = kUsersDb;
  uint64_t cursor_ = 0;
  size_t work_ = 0;  // of the current step
};

}  // namespace cloakroom
