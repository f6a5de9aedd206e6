#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/cli/table/file/table_file.h"
#include "client/cli/table/pipeline.h"

namespace cloakroom::tables {

/// The outcome of one step in importing a row.
struct Verdict {
  enum class What : uint8_t { kGoesOn, kWritten, kWasThere, kUpdated, kRefused };
  What what = What::kGoesOn;  // kGoesOn: the job now holds its next request
  std::string reason{};       // for kRefused; starts with the line number
};

/// Builds the commands that import a row, and interprets their replies. Rows that already exist
/// are compared, so an import can be rerun and still reports every difference.
class RowJobs {
 public:
  /// `layout` must outlive this object. With `updates`, existing users that differ are updated.
  RowJobs(Kind kind, std::string ns, bool updates, const Layout& layout)
      : kind_(kind), ns_(std::move(ns)), updates_(updates), layout_(layout) {}

  [[nodiscard]] Job Begin(const Row& row);
  /// Handles a job's reply. Fails on errors that are not specific to the row, such as OOM.
  [[nodiscard]] Result<Verdict> Continue(Job& job, const redisReply& reply) const;

 private:
  [[nodiscard]] Result<Verdict> TakeError(Job& job, const redisReply& reply) const;
  [[nodiscard]] Verdict CompareUser(Job& job, const redisReply& reply) const;
  [[nodiscard]] Verdict Refuse(const Job& job, std::string_view name, std::string_view why) const;

  const Kind kind_;
  const std::string ns_;
  const bool updates_;
  const Layout& layout_;
  ArgList args_;
};

}  // namespace cloakroom::tables
