#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <utility>

#include "client/cli/table/commands.h"
#include "client/cli/table/duplicates.h"
#include "client/cli/table/refused_rows.h"
#include "client/cli/table/row_jobs.h"
#include "store/base/format.h"

namespace cloakroom::tables {
namespace {

std::string NameOfSource(const ImportOptions& options) {
  return options.path == "-" ? "stdin" : options.path;
}

/// Returns the path of the file for refused rows, or "" if they are not written.
std::string PathOfRefused(const ImportOptions& options) {
  if (options.only_checks) return "";
  return options.refused_path.empty() ? NameOfSource(options) + ".refused" : options.refused_path;
}

tl::unexpected<Error> InSource(const ImportOptions& options, const Error& error) {
  return Fail(error.code, "{}: {}", NameOfSource(options), error.message);
}

/// Imports a file in two passes: the first checks the rows, and the second sends them.
class Importer {
 public:
  Importer(const Target& target, const ImportOptions& options, TableFile& file, Meter& meter)
      : target_(target),
        options_(options),
        file_(file),
        meter_(meter),
        jobs_(options.file.kind, target.ns, options.updates, file.layout()),
        refused_(NameOfSource(options), PathOfRefused(options), options.file.encoding,
                 file.layout(), meter),
        duplicates_(options.only_checks) {}

  Result<Outcome> Run() {
    if (const Result<void> checked = CheckRows(); !checked)
      return InSource(options_, checked.error());
    if (options_.updates && file_.MayMisreadOldExport())
      return Fail(Code::kInvalid,
                  "{}: this may be an export of version 0.2.0. Use --old-export yes to undo its "
                  "escapes and keep its names, or --old-export no",
                  NameOfSource(options_));
    if (!file_.mapping().empty()) Say("columns", file_.mapping());
    for (const std::string& remark : file_.layout().remarks) Say("note", remark);
    TRY(const std::string repeated, duplicates_.Compare());
    if (!repeated.empty()) Say("note", repeated);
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

  void Say(std::string_view label, std::string_view text) const {
    meter_.Say(fmt::format("{}: {}: {}", NameOfSource(options_), label, text));
  }

  Result<void> CheckRows() {
    meter_.Begin("checking");
    return file_.Check([&](const Row& row) -> Result<void> {
      meter_.Count();
      ++rows_;
      if (!row.fault.empty()) return {};
      largest_id_ = std::max({largest_id_, SequenceValueOf(row.id), SequenceValueOf(row.other)});
      // A plain import needs no duplicate check here, because the server rejects duplicates.
      return options_.updates || options_.only_checks ? duplicates_.Add(row) : Result<void>();
    });
  }

  Result<void> WriteRows() {
    meter_.Begin(options_.only_checks ? "checking again" : "writing", rows_);
    Pipeline pipeline(target_, target_.connections,
                      [this](Job& job, const redisReply& reply) { return TakeReply(job, reply); });
    TRY_VOID(file_.Read([&](const Row& row) -> Result<void> {
      if (!row.fault.empty()) return Refuse(row.text, row.fault);
      if (const std::string fault = duplicates_.FaultOf(row, file_.layout().columns);
          !fault.empty())
        return Refuse(row.text, fault);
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
  Duplicates duplicates_;
  uint64_t rows_ = 0;
  int64_t largest_id_ = 0;
  std::array<uint64_t, 5> counts_{};  // row counts, indexed by Verdict::What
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
  TRY(FilePtr bytes, OpenInput(options.path));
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
