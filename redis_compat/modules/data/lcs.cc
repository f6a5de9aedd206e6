// LCS, the longest common subsequence of two strings.

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/scratch.h"
#include "store/operations/data/subsequence.h"

namespace cloakroom {
namespace {

struct LcsOptions {
  bool length = false;
  bool places = false;
  bool run_lengths = false;
  size_t run_size_min = 0;
};

Result<LcsOptions> ParseLcsOptions(Args args) {
  LcsOptions options;
  for (size_t i = 3; i < args.size(); ++i) {
    if (args.Is(i, "LEN")) {
      options.length = true;
    } else if (args.Is(i, "IDX")) {
      options.places = true;
    } else if (args.Is(i, "WITHMATCHLEN")) {
      options.run_lengths = true;
    } else if (args.Is(i, "MINMATCHLEN") && i + 1 < args.size()) {
      TRY(const int64_t least, args.Integer(++i));
      options.run_size_min = static_cast<size_t>(std::max<int64_t>(least, 0));
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  if (options.length && options.places)
    return Fail(Code::kInvalid, "If you want both the length and indexes, please just use IDX.");
  return options;
}

Result<void> WriteRuns(const std::vector<CommonRun>& runs, const LcsOptions& options,
                       Reply& reply) {
  const size_t place = reply.DeferArray();
  size_t count = 0;
  for (const CommonRun& run : runs) {
    if (run.size < options.run_size_min) continue;
    TRY_VOID(reply.Array(options.run_lengths ? 3 : 2));
    for (const size_t begin : {run.in_first, run.in_second}) {
      TRY_VOID(reply.Array(2));
      TRY_VOID(reply.Integer(static_cast<int64_t>(begin)));
      TRY_VOID(reply.Integer(static_cast<int64_t>(begin + run.size - 1)));
    }
    if (options.run_lengths) TRY_VOID(reply.Integer(static_cast<int64_t>(run.size)));
    ++count;
  }
  reply.SettleArray(place, count);
  return {};
}

/// LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN] -> the subsequence, its length, or the
/// positions of the matches. A missing key counts as an empty string.
Result<void> Lcs(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* const entries[] = {ctx.FindForRead(ctx.Ref(args[1])),
                                  ctx.FindForRead(ctx.Ref(args[2]))};
  std::string_view values[2];
  for (size_t i = 0; i < 2; ++i) {
    if (entries[i] == nullptr) continue;
    if (entries[i]->type() != ValueType::kString)
      return Fail(Code::kInvalid, "The specified keys must contain string values");
    values[i] = ctx.Plain(entries[i])->value();
  }
  TRY(const LcsOptions options, ParseLcsOptions(args));
  // The LCS table needs one bit per pair of input bytes, plus row padding and up to 256 rows for an
  // index.
  if (values[0].size() * values[1].size() <= kSubsequenceProductMax)
    TRY_VOID(CheckScratch(ctx, (values[0].size() + std::min<size_t>(values[0].size(), 256)) *
                                   (values[1].size() / 8 + 8)));
  TRY(const std::vector<CommonRun> runs, LongestCommonSubsequence(values[0], values[1]));
  std::string common;
  for (auto run = runs.rbegin(); run != runs.rend(); ++run)
    common += values[0].substr(run->in_first, run->size);
  const auto length = static_cast<int64_t>(common.size());
  if (!options.places) return options.length ? reply.Integer(length) : reply.Bulk(common);
  TRY_VOID(reply.Map(2));
  TRY_VOID(reply.Bulk("matches"));
  TRY_VOID(WriteRuns(runs, options, reply));
  return reply.NamedInteger("len", length);
}

constexpr CommandSpec kLcs[] = {
    {"lcs", -3, kReadonly, kFirstTwoKeys, "string", "string", "7.0.0",
     "Finds the longest common subsequence of two strings",
     "key key [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]", Lcs},
};

}  // namespace

void RegisterLcs(Registry& registry) { registry.Add(kLcs); }

}  // namespace cloakroom
