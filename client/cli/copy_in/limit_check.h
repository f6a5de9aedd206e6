#pragma once

#include <string>

#include "client/cli/copy_in/fit.h"
#include "client/cli/copy_in/ledger.h"
#include "client/cli/copy_in/options.h"

namespace cloakroom::copy_in {

/// Compares the data with the target's memory limits at each stage of a migration, and warns if it
/// barely fits. With Options::ignores_limits, everything fits.
///   errors  kInvalid  the data does not fit; the message names the values to set
class LimitCheck {
 public:
  LimitCheck(SourceReader& reader, Target& target, const Options& options)
      : reader_(reader), target_(target), options_(options) {}

  /// Scans the source, unless its INFO shows that it is far below the limits.
  [[nodiscard]] Result<void> BeforeCopy();
  /// Always scans the source, and returns the line to print.
  ///   errors  kNoAuth  the limits of a primary are unknown
  [[nodiscard]] Result<std::string> Alone();
  /// Checks what the target holds now, without the `ledger` if there is one. Returns why the
  /// comparison is incomplete, or nothing.
  [[nodiscard]] Result<std::string> AfterCopy(Ledger* ledger);
  /// If the limits may be why the target has refused or lost keys, returns a line break and the
  /// values to set. Reconnects to both sides.
  [[nodiscard]] std::string ExplainFailure(bool while_copying);

 private:
  [[nodiscard]] Result<Fit> Compare(const Growth& growth, bool while_copying);
  [[nodiscard]] Result<bool> IsSurelyAmple();
  [[nodiscard]] Result<Fit> Predict(bool while_copying);
  [[nodiscard]] Result<void> Judge(const Fit& fit) const;

  SourceReader& reader_;
  Target& target_;
  const Options& options_;
};

}  // namespace cloakroom::copy_in
