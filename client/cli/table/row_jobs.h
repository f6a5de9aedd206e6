#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/cli/table/file/table_file.h"
#include "client/cli/table/pipeline.h"

namespace cloakroom::tables {

/// What a reply says of an imported row.
struct Verdict {
  enum class What : uint8_t { kGoesOn, kWritten, kWasThere, kUpdated, kRefused };
  What what = What::kGoesOn;  // kGoesOn: the job has its next request
  std::string reason{};       // of kRefused, beginning with the line
};

/// The commands that import one row. A row that the table has already is compared with it, so that
/// an import can be run again and still tells of every row that differs.
class RowJobs {
 public:
  /// `layout` must outlive this. With `updates`, users who differ are changed.
  RowJobs(Kind kind, std::string ns, bool updates, const Layout& layout)
      : kind_(kind), ns_(std::move(ns)), updates_(updates), layout_(layout) {}

  [[nodiscard]] Job Begin(const Row& row);
  ///   errors  the reply is one that other rows would get too, such as OOM or NOPERM
  [[nodiscard]] Result<Verdict> Continue(Job& job, const redisReply& reply) const;

 private:
  [[nodiscard]] Result<Verdict> TakeError(Job& job, const redisReply& reply) const;
  [[nodiscard]] Verdict CompareUser(Job& job, const redisReply& reply) const;
  [[nodiscard]] Verdict Refuse(const Job& job, std::string_view name, std::string_view why) const;

  const Kind kind_;
  const std::string ns_;
  const bool updates_;
  const Layout& layout_;
  Words words_;
};

}  // namespace cloakroom::tables
