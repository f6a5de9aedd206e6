#include "redis_compat/modules/sessions/session_args.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "store/operations/sessions/token.h"
#include "store/rows/ids.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kNamespaceBytesMax = 255;
constexpr size_t kUserBytesMax = 1024;

/// The arguments after an option.
enum class Form : uint8_t { kFlag, kNumber, kArg, kCap, kNames, kPairs, kClauses };

struct OptionRow {
  std::string_view arg;
  SessionOption option;
  Form form;
  // For kNumber: the range, its unit in errors, and the factor to the store's unit.
  int64_t min = 0;
  int64_t max = 0;
  std::string_view unit = {};
  int64_t scale = 1;
  int64_t SessionOptions::*number = nullptr;
  StringSpan SessionOptions::*args = nullptr;
  std::string_view SessionOptions::*text = nullptr;
};

constexpr int64_t kAny = std::numeric_limits<int64_t>::max();
constexpr int64_t kSpanMax = kSpanMsMax / kSecondMs;

constexpr OptionRow NumberRow(std::string_view arg, SessionOption option, int64_t min, int64_t max,
                              std::string_view unit, int64_t scale,
                              int64_t SessionOptions::*number) {
  return {arg, option, Form::kNumber, min, max, unit, scale, number, nullptr, nullptr};
}
constexpr OptionRow ArgsRow(std::string_view arg, SessionOption option, Form form,
                            StringSpan SessionOptions::*args) {
  return {arg, option, form, 0, 0, {}, 1, nullptr, args, nullptr};
}
constexpr OptionRow TextRow(std::string_view arg, SessionOption option,
                            std::string_view SessionOptions::*text) {
  return {arg, option, Form::kArg, 0, 0, {}, 1, nullptr, nullptr, text};
}

using O = SessionOptions;
constexpr std::array kRows = {
    NumberRow("IDLE", kOptIdle, 1, kSpanMax, " seconds", kSecondMs, &O::idle_ms),
    NumberRow("ABS", kOptAbs, 1, kSpanMax, " seconds", kSecondMs, &O::abs_ms),
    NumberRow("AUTHAT", kOptAuthAt, 0, kDeadlineMax, " unix milliseconds", 1, &O::auth_at),
    NumberRow("GRACE", kOptGrace, 0, kGraceMsMax, " milliseconds", 1, &O::grace_ms),
    NumberRow("MAXAUTHAGE", kOptMaxAuthAge, 0, kSpanMax, " seconds", kSecondMs,
              &O::max_auth_age_ms),
    NumberRow("IFVER", kOptIfVer, 0, kAny, "", 1, &O::if_version),
    NumberRow("SINCE", kOptSince, 0, kAny, "", 1, &O::since),
    NumberRow("IFNEWER", kOptIfNewer, 0, kAny, "", 1, &O::if_newer),
    NumberRow("ABOVE", kOptAbove, 0, kIdMax, "", 1, &O::above),
    NumberRow("SINCE", kOptSinceTime, 0, kDeadlineMax, " unix milliseconds", 1, &O::since),
    OptionRow{"MAX", kOptMax, Form::kCap},
    OptionRow{"COUNT", kOptCount, Form::kNumber, 1, kAny},
    ArgsRow("META", kOptMeta, Form::kPairs, &O::meta),
    ArgsRow("FIELDS", kOptFields, Form::kPairs, &O::fields),
    ArgsRow("FIELDS", kOptNames, Form::kNames, &O::fields),
    ArgsRow("DEL", kOptDel, Form::kNames, &O::deleted),
    ArgsRow("UNCHANGED", kOptUnchanged, Form::kNames, &O::unchanged),
    ArgsRow("HANDLE", kOptHandle, Form::kNames, &O::handles),
    ArgsRow("USERS", kOptUsers, Form::kPairs, &O::handles),
    ArgsRow("MATCH", kOptMatch, Form::kClauses, &O::matches),
    TextRow("USER", kOptUser, &O::user),
    TextRow("CURSOR", kOptCursor, &O::cursor),
    TextRow("CURRENT", kOptCurrent, &O::token),
    TextRow("EXCEPT", kOptExcept, &O::token),
    TextRow("TO", kOptTo, &O::token),
    TextRow("NS", kOptNs, &O::ns),
    TextRow("STATE", kOptState, &O::text),
    OptionRow{"ASK", kOptAsk, Form::kFlag},
    OptionRow{"NX", kOptNx, Form::kFlag},
    OptionRow{"XX", kOptXx, Form::kFlag},
    OptionRow{"NODATA", kOptNoData, Form::kFlag},
    OptionRow{"NOTOUCH", kOptNoTouch, Form::kFlag},
    OptionRow{"REAUTH", kOptReauth, Form::kFlag},
    OptionRow{"ALL", kOptAll, Form::kFlag},
    OptionRow{"LOGOUT", kOptLogout, Form::kFlag},
    OptionRow{"BRIEF", kOptBrief, Form::kFlag},
    OptionRow{"MARK", kOptMark, Form::kFlag},
    OptionRow{"PARTIAL", kOptPartial, Form::kFlag},
    OptionRow{"TOUCH", kOptTouch, Form::kFlag},
    OptionRow{"NOCASE", kOptNoCase, Form::kFlag},
    OptionRow{"WITHSCANNED", kOptScanned, Form::kFlag},
    TextRow("IFHANDLE", kOptIfHandle, &O::handle),
    OptionRow{"REPLACE", kOptReplace, Form::kFlag},
    OptionRow{"RESTART", kOptRestart, Form::kFlag},
    ArgsRow("ORDER", kOptOrder, Form::kNames, &O::order),
    OptionRow{"JOINED", kOptJoined, Form::kFlag},
    OptionRow{"NOSYNC", kOptNoSync, Form::kFlag},
    OptionRow{"NOREUSE", kOptNoReuse, Form::kFlag},
    OptionRow{"FOLLOW", kOptFollow, Form::kFlag},
    TextRow("EXCEPTHANDLE", kOptExceptHandle, &O::handle),
    NumberRow("FOR", kOptFor, 1, kSpanMax, " seconds", kSecondMs, &O::abs_ms),
    TextRow("REASON", kOptReason, &O::text),
    TextRow("IP", kOptIp, &O::ip),
    NumberRow("BEFORE", kOptBefore, 0, kDeadlineMax, " unix milliseconds", 1, &O::auth_at),
    TextRow("AGENT", kOptAgent, &O::text),
    OptionRow{"WITHCUT", kOptWithCut, Form::kFlag},
    TextRow("DEVICE", kOptDevice, &O::text),
    OptionRow{"REPORTONLY", kOptReportOnly, Form::kFlag},
    TextRow("FROM", kOptFrom, &O::ip),
    TextRow("PROOF", kOptProof, &O::text),
};

/// The rows by the number of their option's bit.
constexpr auto kRowOfBit = [] {
  std::array<const OptionRow*, kRows.size()> rows{};
  for (const OptionRow& row : kRows) rows[std::countr_zero<uint64_t>(row.option)] = &row;
  return rows;
}();

/// The option among `taken` that `arg` names, or nullptr.
const OptionRow* FindOptionRow(std::string_view arg, uint64_t taken) {
  taken &= (uint64_t{1} << kRows.size()) - 1;  // a caller may take "all but one"
  for (; taken != 0; taken &= taken - 1) {
    const OptionRow* const row = kRowOfBit[std::countr_zero(taken)];
    if (arg.size() == row->arg.size() && EqualsIgnoreCase(arg, row->arg)) return row;
  }
  return nullptr;
}

/// Options that exclude each other.
struct Exclusion {
  SessionOption a;
  SessionOption b;
  std::string_view message;
};
constexpr std::array kExclusions = {
    Exclusion{kOptNx, kOptXx, "NX and XX cannot be used together"},
    Exclusion{kOptNames, kOptNoData, "FIELDS and NODATA cannot be used together"},
    Exclusion{kOptIfVer, kOptSince, "IFVER and SINCE cannot be used together"},
    Exclusion{kOptNx, kOptIfVer, "NX and IFVER cannot be used together"},
    Exclusion{kOptNx, kOptIfHandle, "NX and IFHANDLE cannot be used together"},
    Exclusion{kOptUser, kOptLogout, "USER and LOGOUT cannot be used together"},
    Exclusion{kOptBrief, kOptMaxAuthAge, "BRIEF and MAXAUTHAGE cannot be used together"},
    Exclusion{kOptBrief, kOptMark, "BRIEF and MARK cannot be used together"},
    Exclusion{kOptJoined, SessionOption{kOptBrief | kOptNames | kOptMark | kOptMaxAuthAge},
              "JOINED cannot be used with BRIEF, FIELDS, MARK or MAXAUTHAGE"},
    Exclusion{kOptAll, kOptHandle, "ALL and HANDLE cannot be used together"},
    Exclusion{kOptAll, kOptNoSync, "NOSYNC needs HANDLE, and cannot be used with ALL"},
    Exclusion{kOptExcept, kOptExceptHandle, "EXCEPT and EXCEPTHANDLE cannot be used together"},
};

Result<int64_t> ReadNumber(Args args, size_t i, std::string_view arg, int64_t min, int64_t max,
                           std::string_view unit) {
  if (i >= args.size()) return Fail(Code::kInvalid, "{} needs a value", arg);
  int64_t number = 0;
  const bool is_number = ParseInteger(args[i], number);
  if (is_number && number >= min && number <= max) return number;
  const std::string range = max == kAny ? fmt::format("must be {} or more", min)
                                        : fmt::format("must be {} to {}{}", min, max, unit);
  if (!is_number)
    return Fail(Code::kInvalid, "{} is not an integer or out of range, {}", arg, range);
  return Fail(Code::kOutOfRange, "{} {}, {}", arg, number, range);
}

Result<SessionCap> ReadCap(Args args, size_t i) {
  TRY(const int64_t max, ReadNumber(args, i, "MAX", 0, kCapMax, ""));
  SessionCap cap;
  cap.max = static_cast<uint32_t>(max);
  if (i + 1 < args.size() && args.Is(i + 1, "EVICT"))
    cap.on_limit = OnLimit::kEvict;
  else if (i + 1 < args.size() && args.Is(i + 1, "REJECT"))
    cap.on_limit = OnLimit::kReject;
  else
    return Fail(Code::kInvalid, "MAX {} needs EVICT or REJECT", max);
  return cap;
}

/// Parses a count n, and then n names, or n pairs of a name and a value.
Result<StringSpan> ReadArgs(Args args, size_t i, const OptionRow& row) {
  TRY(const int64_t count, ReadNumber(args, i, row.arg, 0, kAny, ""));
  const StringSpan came = args.From(i + 1);
  const uint64_t wanted = static_cast<uint64_t>(count) * (row.form == Form::kPairs ? 2 : 1);
  if (wanted > came.size())
    return Fail(Code::kInvalid, "{} {} needs {} word{} after it, got {}", row.arg, count, wanted,
                wanted == 1 ? "" : "s", came.size());
  return came.first(wanted);
}

/// The error for args[i], which is no option of `taken`. The count of the option before it may be
/// too small.
///   counted  index of that option if it has a count, or 0
tl::unexpected<Error> UnknownOption(Args args, size_t i, uint64_t taken, size_t counted) {
  if (counted != 0)
    return Fail(Code::kInvalid,
                "unknown option '{}' after {} {}, which takes {} of the {} words given",
                Shown(args[i]), args[counted], args[counted + 1], i - counted - 2,
                args.size() - counted - 2);
  std::string known;
  for (const OptionRow& row : kRows)
    if ((taken & row.option) != 0) known.append(known.empty() ? "" : ", ").append(row.arg);
  return Fail(Code::kInvalid, "unknown option '{}', must be one of: {}", Shown(args[i]), known);
}

/// See DestroyedEnd.
template <typename Arg>
size_t TokensEnd(std::span<Arg> args) {
  constexpr size_t kArgsMin = 4;  // with at least one token
  const bool has_ns = args.size() >= kArgsMin && EqualsIgnoreCase(args[args.size() - 2], "NS");
  const size_t end = args.size() - (has_ns ? 2 : 0);
  return end > 2 && EqualsIgnoreCase(args[end - 1], "FOLLOW") ? end - 1 : end;
}

/// Parses the arguments after args[i], which is an option. Returns their number.
Result<size_t> ReadOption(Args args, size_t i, const OptionRow& row, SessionOptions& out) {
  switch (row.form) {
    case Form::kFlag:
      return 0;
    case Form::kNumber: {
      TRY(const int64_t number, ReadNumber(args, i + 1, row.arg, row.min, row.max, row.unit));
      if (row.option == kOptCount)
        out.count = static_cast<size_t>(std::min<int64_t>(number, SessionOptions::kCountMax));
      else
        out.*row.number = number * row.scale;
      return 1;
    }
    case Form::kArg:
      if (i + 1 >= args.size()) return Fail(Code::kInvalid, "{} needs a value", row.arg);
      out.*row.text = args[i + 1];
      return 1;
    case Form::kCap: {
      TRY(out.cap, ReadCap(args, i + 1));
      return 2;
    }
    case Form::kClauses: {
      size_t end = i;
      while (end < args.size() && args.Is(end, row.arg)) end += 3;
      if (end > args.size()) return Fail(Code::kInvalid, "{} needs a field and a pattern", row.arg);
      out.*row.args = args.From(i).first(end - i);
      return end - i - 1;
    }
    case Form::kNames:
    case Form::kPairs: {
      TRY(out.*row.args, ReadArgs(args, i + 1, row));
      return 1 + (out.*row.args).size();
    }
  }
  return 0;
}

Result<void> ReadOptions(Args args, size_t from, uint64_t taken, SessionOptions& out) {
  size_t counted = 0;
  for (size_t i = from; i < args.size(); ++i) {
    const OptionRow* const row = FindOptionRow(args[i], taken);
    if (row == nullptr) return UnknownOption(args, i, taken, counted);
    if (out.has(row->option)) return Fail(Code::kInvalid, "{} is given twice", row->arg);
    out.given |= row->option;
    TRY(const size_t arg_count, ReadOption(args, i, *row, out));
    counted = row->form == Form::kNames || row->form == Form::kPairs ? i : 0;
    i += arg_count;
  }
  for (const Exclusion& each : kExclusions)
    if (out.has(each.a) && out.has(each.b)) return Fail(Code::kInvalid, each.message);
  if (out.has(kOptSince) != out.has(kOptUnchanged))
    return Fail(Code::kInvalid, "SINCE and UNCHANGED must be used together");
  if (out.has(kOptReportOnly) && !out.has(kOptDevice))
    return Fail(Code::kInvalid, "REPORTONLY needs DEVICE");
  for (size_t i = 0; i < out.meta.size(); i += 2)
    if (out.meta[i] == kDeviceMeta) return Fail(Code::kInvalid, "this META name is reserved");
  if (out.has(kOptUser)) TRY_VOID(CheckUser(out.user));
  if (out.has(kOptNs)) TRY_VOID(CheckNamespace(out.ns));
  return {};
}

/// Which arguments of a command may be shown. Numbers and flags always may.
struct ShownArgs {
  std::string_view command;
  std::string_view first;   // a letter for each argument before the options: kOpen, or hidden
  uint64_t options = 0;     // options with arguments that may be shown
  bool has_secrets = true;  // false: all other arguments may be shown
};
constexpr char kOpen = 'o';
constexpr uint64_t kData = kOptMeta | kOptFields;
constexpr uint64_t kOptTokens = kOptCurrent | kOptExcept | kOptTo | kOptDevice | kOptProof;
constexpr ShownArgs kShown[] = {
    {"CREATE", "oo", kData},
    {"ANON", "o", kData},
    {"PUT", "o-o", kData},
    {"LOAD", "o-"},
    {"SAVE", "o-", kData | kOptDel | kOptOrder | kOptUser | kOptIfHandle},
    {"GET", "-", kOptNames | kOptNs | kOptFrom},
    {"BIND", "-", kOptNs},
    {"PROVE", "o-"},
    {"SET", "-", kData | kOptDel | kOptUnchanged | kOptNs},
    {"INCR", "---", kOptNs},
    {"TOUCH", "-", kOptNs},
    {"ROTATE", "-", kData | kOptDel | kOptUser | kOptNs},
    {"DESTROY", "", kOptNs},  // the tokens before it are hidden
    {"LIST", "oo", kOptCursor},
    {"SCAN", "o", kOptCursor | kOptIp | kOptAgent | kOptMeta},
    {"REVOKEMATCH", "o", kOptCursor | kOptIp | kOptAgent | kOptMeta},
    {"BLOCK", "oo"},
    {"UNBLOCK", "oo"},
    {"BLOCKED", "o", kOptCursor | kOptUser},
    {"REVOKE", "oo", kOptHandle | kOptExceptHandle},
    {"REVOKEALL", "o"},
    {"POLICY", "", 0, false},
    {"STATS", "o"},
    {"WHY", "-", kOptNs},
    {"ENDED", "oo"},
    {"CHECK", "o", kOptUsers},
};

static_assert(kTokenBytesMin <= kForeignTokenCharsMin);
/// Replaces a hidden argument, and any argument that may be a misplaced token.
void Redact(std::string& arg, bool open) {
  if (!open || arg.size() >= kTokenBytesMin) arg = kRedacted;
}

/// Redacts the option at the beginning of `args`. Returns the number of its arguments. Arguments
/// that do not have the right form are hidden.
size_t RedactOption(std::span<std::string> args, uint64_t shown) {
  const auto row = std::find_if(kRows.begin(), kRows.end(), [&](const OptionRow& each) {
    const bool tells_args = each.args != nullptr || each.text != nullptr;
    return EqualsIgnoreCase(args[0], each.arg) &&
           (!tells_args || ((shown | kOptTokens) & each.option) != 0);
  });
  if (row == kRows.end()) {  // the meaning of the following arguments is not known
    for (std::string& arg : args) Redact(arg, false);
    return args.size();
  }
  if (row->form == Form::kFlag || args.size() == 1) return 1;
  if (row->form == Form::kArg) {
    Redact(args[1], (kOptTokens & row->option) == 0);
    return 2;
  }
  int64_t number = 0;
  const bool is_number = ParseInteger(args[1], number);
  Redact(args[1], is_number);
  if (row->form == Form::kNumber) return 2;
  if (row->form == Form::kCap) {
    if (args.size() > 2)
      Redact(args[2], EqualsIgnoreCase(args[2], "EVICT") || EqualsIgnoreCase(args[2], "REJECT"));
    return std::min<size_t>(args.size(), 3);
  }
  // If the count is wrong, the meaning of the arguments is not known.
  const size_t left = args.size() - 2;
  const size_t parts = row->form == Form::kPairs ? 2 : 1;
  const bool fits = is_number && number >= 0 && static_cast<uint64_t>(number) <= left / parts;
  const size_t count = fits ? static_cast<size_t>(number) * parts : left;
  const bool open = fits && (row->option & (kOptHandle | kOptUsers)) != 0;
  for (size_t i = 0; i < count; ++i) Redact(args[2 + i], open);
  return 2 + count;
}

}  // namespace

std::string_view Shown(std::string_view arg) {
  return arg.size() >= kTokenBytesMin ? kRedacted : arg;
}

Result<SessionOptions> ParseSessionOptions(Args args, size_t from, uint64_t taken) {
  Result<SessionOptions> options;  // filled in place, because it is large
  if (from >= args.size()) return options;
  if (Result<void> read = ReadOptions(args, from, taken, *options); !read)
    options = tl::unexpected(std::move(read).error());
  return options;
}

SetSessionRequest ChangesOf(const SessionOptions& options) {
  return {.if_version = options.get(kOptIfVer, options.if_version),
          .since = options.get(kOptSince, options.since),
          .unchanged = options.unchanged,
          .deleted = options.deleted,
          .meta = options.meta,
          .fields = options.fields,
          .idle_ms = options.get(kOptIdle, options.idle_ms),
          .abs_ms = options.get(kOptAbs, options.abs_ms),
          .logout = options.has(kOptLogout)};
}

std::optional<AuthTime> AuthTimeOf(const CommandContext& ctx, const SessionOptions& options) {
  if (!options.has(kOptAuthAt)) return std::nullopt;
  return AuthTime::OfWall(options.auth_at, ctx.wall_offset_ms, ctx.shard.largest_wall_offset_ms());
}

Result<void> CheckNodesSupport(const CommandContext& ctx, std::string_view what_needs,
                               Feature feature) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr) return {};
  return CheckSupport(cluster->topology(), feature, what_needs);
}

Result<SessionHandle> HandleOf(const SessionOptions& options, std::string_view name) {
  if (const std::optional<SessionHandle> handle = ParseHandle(options.handle)) return *handle;
  return Fail(Code::kInvalid, "{} needs a handle, which has {} characters", name, kHandleChars);
}

Result<void> CheckNamespace(std::string_view ns) {
  if (ns.empty()) return Fail(Code::kInvalid, "ns must not be empty");
  if (ns.size() > kNamespaceBytesMax)
    return Fail(Code::kOutOfRange, "ns has {} bytes, must be 1 to {}", ns.size(),
                kNamespaceBytesMax);
  return {};
}

Result<void> CheckUser(std::string_view user) {
  if (user.empty()) return Fail(Code::kInvalid, "user must not be empty");
  if (user.size() > kUserBytesMax)
    return Fail(Code::kOutOfRange, "user has {} bytes, must be 1 to {}", user.size(),
                kUserBytesMax);
  return {};
}

size_t DestroyedEnd(Args args) { return TokensEnd(args.all()); }

void RedactSession(std::span<std::string> args) {
  if (args.empty()) return;
  const std::string_view name = std::string_view(args[0]).substr(args[0].find('.') + 1);
  const auto* const known =
      std::find_if(std::begin(kShown), std::end(kShown),
                   [name](const ShownArgs& each) { return EqualsIgnoreCase(each.command, name); });
  const ShownArgs shown = known == std::end(kShown) ? ShownArgs{} : *known;
  std::span<std::string> rest = args.subspan(1);
  if (EqualsIgnoreCase(name, "DESTROY")) {
    const size_t tokens = TokensEnd(args) - 1;
    for (std::string& token : rest.first(tokens)) Redact(token, false);
    rest = rest.subspan(tokens);
  }
  for (const char kind : shown.first) {
    if (rest.empty()) return;
    Redact(rest[0], kind == kOpen);
    rest = rest.subspan(1);
  }
  if (!shown.has_secrets)
    for (std::string& arg : rest) Redact(arg, true);
  else
    RedactOptions(rest, shown.options);
}

void RedactOptions(std::span<std::string> args, uint64_t shown) {
  while (!args.empty()) args = args.subspan(RedactOption(args, shown));
}

Result<void> Refuse(CommandContext& ctx, const Error& error, Reply& reply) {
  if (error.code == Code::kNoSession && (HoldForReuse(ctx) || !ctx.batch.empty()))
    return reply.Error(error);
  return tl::unexpected<Error>(error);
}

void ApplyAckPolicy(CommandContext& ctx, const SessionPolicy& policy) {
  if (policy.ack == PolicyAck::kServer) [[likely]]
    return;
  if (policy.ack == PolicyAck::kReplicas) {
    if (ctx.awaited == nullptr || ctx.awaited->ack_replicas < policy.ack_replicas)
      ctx.awaited = &policy;
    return;
  }
  const Shard& shard = ctx.shard;
  if (!shard.durability().has_journal()) return;  // the server has warned about that at its start
  const auto level = static_cast<AckLevel>(static_cast<uint8_t>(policy.ack) - 1);
  ctx.ack = std::max(ctx.ack.value_or(level), level);
}

void ApplyAckPolicy(CommandContext& ctx, std::string_view ns) {
  const SessionSpace& space = ctx.keys.sessions();
  ApplyAckPolicy(ctx, space.PolicyOf(space.FindNamespace(ns)));
}

void ApplyAckPolicy(CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  if (!space.namespaces().has_acks()) [[likely]]
    return;
  const SessionSpace::Found found = space.Find(token.key, ctx.now);
  if (found.entry != nullptr) ApplyAckPolicy(ctx, space.PolicyOf(&space.NamespaceOf(found.view)));
  // The session has ended, and its namespace is not known. Replicas may not have its end yet, if an
  // earlier reply has failed to wait for them.
  else if (found.state == SessionSpace::TokenState::kEnded)
    ApplyAckPolicy(ctx, space.namespaces().MostReplicas());
}

}  // namespace cloakroom
