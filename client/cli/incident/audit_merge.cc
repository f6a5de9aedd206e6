#include "client/cli/incident/audit_merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "client/cli/incident/line_source.h"
#include "store/base/format.h"
#include "store/base/text/text_lines.h"

namespace cloakroom::incident {
namespace {

using Warn = FunctionRef<void(const std::string&)>;

/// Strips the byte order marks and carriage returns that editors add, and the NUL bytes that a
/// power failure can leave.
std::string_view WithoutPadding(std::string_view line) {
  constexpr std::string_view kPadding(" \t\r\0", 4);
  if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
  line.remove_prefix(std::min(line.find_first_not_of(kPadding), line.size()));
  return line.substr(0, line.find_last_not_of(kPadding) + 1);
}

/// Reads the records of one audit log file.
class AuditFile {
 public:
  AuditFile(std::string name, std::unique_ptr<LineSource> lines)
      : name_(std::move(name)), lines_(std::move(lines)) {}

  /// Moves to the next record that matches. Returns false at the end.
  Result<bool> Advance(const AuditQuery& query, Warn warn) {
    for (std::string_view line;;) {
      const Result<bool> has_line = lines_->Next(line);
      if (!has_line) return Fail(has_line.error().code, "{} {}", name_, has_line.error().message);
      if (!*has_line) break;
      ++line_number_;
      if (!Read(WithoutPadding(line))) continue;
      first_time_ = first_time_.value_or(record_.time());
      if (record_.time() < std::exchange(last_time_, record_.time()) &&
          std::exchange(is_in_order_, false))
        warn(fmt::format("{} goes back in time at line {}, so the output may not be in order",
                         name_, line_number_));
      if (query.Matches(record_)) return true;
    }
    if (!first_time_ && has_foreign_line_)
      return Fail(Code::kInvalid,
                  "{} is not an audit log: no line is JSON with a time and an event", name_);
    if (damaged_lines_ > 0)
      warn(fmt::format("{} has {}, beginning with line {}", name_,
                       Counted(damaged_lines_, "damaged line"), first_damaged_line_));
    return false;
  }

  [[nodiscard]] const AuditRecord& record() const { return record_; }
  /// The merge order. For records with the same timestamp, the older log file comes first.
  [[nodiscard]] std::pair<TimeMs, TimeMs> order() const {
    return {record_.time(), first_time_.value_or(0)};
  }

 private:
  /// Parses a line, and returns whether it contains a record. A valid record may follow one that a
  /// crash has truncated.
  bool Read(std::string_view line) {
    if (line.empty()) return false;
    if (record_.Parse(line)) return true;
    if (damaged_lines_++ == 0) first_damaged_line_ = line_number_;
    const bool is_torn = kAuditLineStart.starts_with(line.substr(0, kAuditLineStart.size()));
    has_foreign_line_ = has_foreign_line_ || !is_torn || line.ends_with('}');
    const size_t start = line.rfind(kAuditLineStart);
    return start != line.npos && record_.Parse(line.substr(start));
  }

  const std::string name_;
  const std::unique_ptr<LineSource> lines_;
  AuditRecord record_;
  uint64_t line_number_ = 0;
  uint64_t damaged_lines_ = 0;
  uint64_t first_damaged_line_ = 0;
  std::optional<TimeMs> first_time_;
  TimeMs last_time_ = 0;
  bool is_in_order_ = true;
  bool has_foreign_line_ = false;
};

}  // namespace

Result<void> MergeAuditLogs(const std::vector<std::string>& paths, const AuditQuery& query,
                            Warn warn, FunctionRef<Result<void>(const AuditRecord&)> take) {
  std::deque<AuditFile> files;
  std::set<std::pair<dev_t, ino_t>> opened;
  for (const std::string& path : paths) {
    const std::string name = path == "-" ? "standard input" : path;
    Result<std::unique_ptr<LineSource>> lines = LineSource::Open(path);
    if (!lines) return Fail(lines.error().code, "{} {}", name, lines.error().message);
    if (opened.insert((*lines)->identity()).second) files.emplace_back(name, *std::move(lines));
  }
  std::multimap<std::pair<TimeMs, TimeMs>, AuditFile*> waiting;
  const auto advance = [&](AuditFile& file) -> Result<void> {
    TRY(const bool has_record, file.Advance(query, warn));
    if (has_record) waiting.emplace(file.order(), &file);
    return {};
  };
  for (AuditFile& file : files) TRY_VOID(advance(file));
  while (!waiting.empty()) {
    AuditFile& file = *waiting.extract(waiting.begin()).mapped();
    TRY_VOID(take(file.record()));
    TRY_VOID(advance(file));
  }
  return {};
}

}  // namespace cloakroom::incident
