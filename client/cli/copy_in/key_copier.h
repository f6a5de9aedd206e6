#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/copy_in/ledger.h"
#include "client/cli/copy_in/source.h"
#include "client/cli/copy_in/target.h"
#include "redis_compat/migrate/changed_keys.h"

namespace cloakroom::copy_in {

/// Makes keys of the target what they are in the source at that moment. It does no harm to do so
/// twice, so after any error the same keys are copied again.
class KeyCopier {
 public:
  /// `replace`: whether keys that the target has from elsewhere may be overwritten.
  KeyCopier(Source& source, Target& target, Ledger& ledger, ChangedKeys& changes, bool replace)
      : source_(source), target_(target), ledger_(ledger), changes_(changes), replace_(replace) {}

  /// Copies or deletes at most batch_keys() keys. Returns whether it has found one that was
  /// written, and has not just expired.
  ///   errors  kInvalid  a key is of an unsupported type, or the target has it from elsewhere
  [[nodiscard]] Result<bool> Copy(uint32_t db, std::span<const std::string> keys);
  /// Deletes those of `keys` that the source does not have. The ledger lists them.
  [[nodiscard]] Result<void> DeleteGone(uint32_t db, std::span<const std::string> keys);
  /// Lists the keys of a call that has failed, because only a part of it may have been executed.
  [[nodiscard]] Result<void> Recover();

  /// How many keys to copy at once. The source holds their values until they are read.
  [[nodiscard]] size_t batch_keys() const { return batch_keys_; }
  /// The size of the largest value since the last call.
  [[nodiscard]] size_t TakeLargest() { return std::exchange(largest_bytes_, 0); }

 private:
  /// What the target has of a key.
  struct Holding {
    bool listed = false;
    int64_t left_ms = 0;  // as PTTL answers
  };

  [[nodiscard]] Result<std::vector<Holding>> Claim(uint32_t db, std::span<const std::string> keys);
  [[nodiscard]] Result<bool> IsSupported(uint32_t db, std::string_view key,
                                         std::string_view payload);
  [[nodiscard]] Result<void> Restore(uint32_t db, std::string_view key, const Source::Value& value);
  [[nodiscard]] Result<void> Settle(uint32_t db, const Words& restored, const Words& gone);
  [[nodiscard]] Result<void> TakeOver(uint32_t db, const std::vector<std::string>& keys);

  Source& source_;
  Target& target_;
  Ledger& ledger_;
  ChangedKeys& changes_;
  const bool replace_;
  size_t batch_keys_ = 8;
  size_t largest_bytes_ = 0;
  std::vector<std::pair<uint32_t, std::string>> unsettled_;  // with their databases
};

}  // namespace cloakroom::copy_in
