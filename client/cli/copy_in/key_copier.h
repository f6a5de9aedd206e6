#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/copy_in/ledger.h"
#include "client/cli/copy_in/pacer.h"
#include "client/cli/copy_in/source_reader.h"
#include "client/cli/copy_in/target.h"
#include "redis_compat/migrate/changed_keys.h"

namespace cloakroom::copy_in {

/// Copies the current values of keys from the source to the target. Copying is idempotent, so
/// the same keys are simply copied again after an error.
class KeyCopier {
 public:
  /// `replace` allows overwriting keys in the target that did not come from the source.
  KeyCopier(SourceReader& source, Target& target, Ledger& ledger, ChangedKeys& changes,
            Pacer& pacer, bool replace)
      : source_(source),
        target_(target),
        ledger_(ledger),
        changes_(changes),
        pacer_(pacer),
        replace_(replace) {}

  /// Copies or deletes at most batch_keys() keys. Returns whether any of them was written or
  /// deleted, not counting keys that merely expired.
  ///   errors  kInvalid  a key has an unsupported type, or conflicts with a key in the target
  [[nodiscard]] Result<bool> Copy(uint32_t db, std::span<const std::string> keys);
  /// Deletes from the target those `keys` that the source lacks. `keys` must be in the ledger.
  [[nodiscard]] Result<void> DeleteGone(uint32_t db, std::span<const std::string> keys);
  /// Adds the keys of a failed, possibly partial call to the ledger, and queues them again.
  [[nodiscard]] Result<void> Recover();

  /// How many keys to copy per batch. Changes wait while a batch is copied.
  [[nodiscard]] size_t batch_keys() const { return batch_keys_; }

 private:
  /// The state of a key in the target.
  struct Holding {
    bool listed = false;
    int64_t left_ms = 0;  // the remaining TTL, as returned by PTTL
  };

  [[nodiscard]] Result<std::vector<Holding>> Claim(uint32_t db, std::span<const std::string> keys);
  [[nodiscard]] Result<bool> IsSupported(uint32_t db, std::string_view key,
                                         std::string_view payload);
  [[nodiscard]] Result<void> Restore(uint32_t db, std::string_view key,
                                     const SourceReader::Value& value);
  [[nodiscard]] Result<void> Settle(uint32_t db, const ArgList& restored, const ArgList& gone);
  [[nodiscard]] Result<void> TakeOver(uint32_t db, const std::vector<std::string>& keys);

  SourceReader& source_;
  Target& target_;
  Ledger& ledger_;
  ChangedKeys& changes_;
  Pacer& pacer_;  // learns the sizes of the values
  const bool replace_;
  size_t batch_keys_ = 8;
  std::vector<std::pair<uint32_t, std::string>> unsettled_;  // pairs of database and key
};

}  // namespace cloakroom::copy_in
