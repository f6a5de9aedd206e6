#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "client/cli/table/commands.h"
#include "client/cli/table/key_groups.h"
#include "client/cli/table/refused_rows.h"
#include "client/cli/table/row_jobs.h"
#include "store/base/hash.h"

namespace cloakroom::tables {
namespace {

uint64_t HashOfFields(const Row& row) {
  uint64_t hash = 0;
  for (const auto& [name, value] : row.fields) hash += HashBytes(value, HashBytes(name, 0));
  return hash;
}

std::string NameOfSource(const ImportOptions& options) {
  return options.path == "-" ? "stdin" : options.path;
}

/// Empty: refused rows are not written.
std::string PathOfRefused(const ImportOptions& options) {
  if (options.only_checks) return "";
  return options.refused_path.empty() ? NameOfSource(options) + ".refused" : options.refused_path;
}

tl::unexpected<Error> InSource(const ImportOptions& options, const Error& error) {
  return Fail(error.code, "{}: {}", NameOfSource(options), error.message);
}

/// The two passes over a file.
class Importer {
 public:
  Importer(const Target& target, const ImportOptions& options, TableFile& file, Meter& meter)
      : target_(target),
        options_(options),
        file_(file),
        meter_(meter),
        jobs_(options.file.kind, target.ns, options.updates, file.layout()),
        refused_(NameOfSource(options), PathOfRefused(options), file.layout(), meter) {}

  Result<Outcome> Run() {
    if (const Result<void> checked = CheckRows(); !checked)
      return InSource(options_, checked.error());
    for (const std::string& note : file_.layout().notes)
      meter_.Say(fmt::format("{}: note: {}", NameOfSource(options_), note));
    if (!options_.only_checks) TRY_VOID(RaiseSequence(target_, largest_id_));
    if (const Result<void> written = WriteRows(); !written) {
      std::string_view why = written.error().message;
      if (why.ends_with('.')) why.remove_suffix(1);
      return Fail(written.error().code, "{}. The import is not complete, and can be run again",
                  why);
    }
    TRY_VOID(refused_.Close());
    return Outcome{Summary(), refused_.count() == 0};
  }

 private:
  using What = Verdict::What;

  Result<void> CheckRows() {
    meter_.Begin("checking");
    KeyGroups ids;
    TRY_VOID(file_.Check([&](const Row& row) -> Result<void> {
      meter_.Count();
      ++rows_;
      if (!row.fault.empty()) return {};
      largest_id_ = std::max({largest_id_, SequenceValueOf(row.id), SequenceValueOf(row.other)});
      return options_.updates ? ids.Add(row.id, row.line, HashOfFields(row)) : Result<void>();
    }));
    // Without updates, the server refuses the later row of an id.
    return ids.ForEach([this](std::span<const KeyGroups::Item> group) -> Result<void> {
      for (const KeyGroups::Item& item : group) {
        if (item.hash == group.front().hash) continue;
        if (item.line >= repeats_id_.size()) repeats_id_.resize(item.line + 1);
        repeats_id_[item.line] = true;
      }
      return {};
    });
  }

  Result<void> WriteRows() {
    meter_.Begin(options_.only_checks ? "checking again" : "writing", rows_);
    Pipeline pipeline(target_, target_.connections,
                      [this](Job& job, const redisReply& reply) { return TakeReply(job, reply); });
    TRY_VOID(file_.Read([&](const Row& row) -> Result<void> {
      if (!row.fault.empty()) return Refuse(row.text, row.fault);
      if (row.line < repeats_id_.size() && repeats_id_[row.line])
        return Refuse(
            row.text,
            fmt::format("line {}, {}: an earlier line has other fields for the id {}", row.line,
                        file_.layout().columns.Describe(file_.layout().columns.id),
                        Quoted(row.id)));
      if (!options_.only_checks) return pipeline.Add(std::max(row.id, row.other), jobs_.Begin(row));
      meter_.Count();
      return {};
    }));
    return pipeline.Finish();
  }

  Result<Pipeline::Then> TakeReply(Job& job, const redisReply& reply) {
    TRY(const Verdict verdict, jobs_.Continue(job, reply));
    if (verdict.what == What::kGoesOn) return Pipeline::Then::kSendAgain;
    ++counts_[static_cast<size_t>(verdict.what)];
    if (verdict.what == What::kRefused)
      TRY_VOID(Refuse(job.text, verdict.reason));
    else
      meter_.Count();
    return Pipeline::Then::kDone;
  }

  Result<void> Refuse(std::string_view text, std::string_view reason) {
    meter_.Count();
    return refused_.Add(text, reason);
  }

  [[nodiscard]] std::string Summary() const {
    const auto count = [this](What what) { return counts_[static_cast<size_t>(what)]; };
    std::string text =
        options_.only_checks
            ? fmt::format("{} can be read", Counted(rows_ - refused_.count(), "row"))
            : fmt::format("imported {}",
                          Counted(count(What::kWritten),
                                  options_.file.kind == Kind::kUsers ? "user" : "friendship"));
    if (count(What::kUpdated) > 0) text += fmt::format(", updated {}", count(What::kUpdated));
    if (count(What::kWasThere) > 0)
      text += fmt::format(", {} there already", count(What::kWasThere));
    if (refused_.count() == 0) return text;
    text += ", refused " + Counted(refused_.count(), "row");
    return options_.only_checks ? text : fmt::format("{}: see {}", text, refused_.path());
  }

  const Target& target_;
  const ImportOptions& options_;
  TableFile& file_;
  Meter& meter_;
  RowJobs jobs_;
  RefusedRows refused_;
  uint64_t rows_ = 0;
  int64_t largest_id_ = 0;
  std::vector<bool> repeats_id_;      // by line
  std::array<uint64_t, 5> counts_{};  // by Verdict::What
};

Result<TableFile> OpenSource(const ImportOptions& options, Meter& meter) {
  const std::string source = options.path == "-" ? "/dev/stdin" : options.path;
  const std::string refused = PathOfRefused(options);
  std::error_code missing;
  if (std::filesystem::equivalent(source, refused, missing) ||
      std::filesystem::equivalent(source, refused + ".partial", missing))
    return Fail(Code::kInvalid,
                "refused rows would overwrite it; name another file with --refused");
  meter.Begin("reading");
  TRY(FilePtr bytes, OpenForPasses(options.path));
  TRY(TextFile text, TextFile::Open(std::move(bytes), options.file.encoding));
  text.Watch([&meter](double share) { meter.Reach(share); });
  return TableFile::Open(std::move(text), options.file);
}

}  // namespace

Result<Outcome> Import(const Target& target, const ImportOptions& options, Meter& meter) {
  Result<TableFile> file = OpenSource(options, meter);
  if (!file) return InSource(options, file.error());
  return Importer(target, options, *file, meter).Run();
}

}  // namespace cloakroom::tables
