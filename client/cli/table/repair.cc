#include <algorithm>

#include "client/cli/table/commands.h"
#include "client/cli/table/scans.h"
#include "store/base/format.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

Result<Outcome> RepairUsers(const Target& target, int64_t& largest_id, Meter& meter) {
  uint64_t users = 0;
  uint64_t sharing = 0;
  const auto take_reply = [&](Job& job, const redisReply& reply) -> Result<Pipeline::Then> {
    meter.Count();
    const std::string_view text = TextIn(reply);
    // NOUSER means that the user was deleted after the scan.
    if (text.starts_with("NOUSER")) return Pipeline::Then::kDone;
    ++users;
    if (reply.type != REDIS_REPLY_ERROR) return Pipeline::Then::kDone;
    if (!text.starts_with("TAKEN ")) return ServerRefuses(reply);
    ++sharing;
    // The rest of the TAKEN error is the field name and the other user's id.
    const std::string_view rest = text.substr(text.find(' ') + 1);
    const size_t space = std::min(rest.find(' '), rest.size() - 1);
    std::string line;
    AppendPrintable(line, fmt::format("user {} has the same {} as user {}", job.text,
                                      rest.substr(0, space), rest.substr(space + 1)));
    meter.Print(line);
    return Pipeline::Then::kDone;
  };
  Pipeline repairs(target, target.connections, take_reply);
  TRY_VOID(ScanUsers(target, false, [&](std::string_view id, auto /*fields*/) {
    largest_id = std::max(largest_id, SequenceValueOf(id));
    return repairs.Add(
        id, {.request = Request({"USER.REPAIR", target.ns, id}), .text = std::string(id)});
  }));
  TRY_VOID(repairs.Finish());
  std::string summary = "checked " + Counted(users, "user");
  if (sharing > 0) summary += fmt::format(", {} with a value of another user", sharing);
  return Outcome{summary, sharing == 0};
}

// Repairs each friendship from both users' rows, because either row may be the only one left.
Result<Outcome> RepairFriends(const Target& target, int64_t& largest_id, Meter& meter) {
  uint64_t pairs = 0;
  Pipeline repairs(target, target.connections,
                   [&](Job&, const redisReply& reply) -> Result<Pipeline::Then> {
                     if (reply.type == REDIS_REPLY_ERROR) return ServerRefuses(reply);
                     meter.Count();
                     return Pipeline::Then::kDone;
                   });
  TRY_VOID(ScanFriendRows(target, [&](const ListedRow& row) {
    pairs += row.IsAtOwner() ? 1 : 0;
    largest_id = std::max({largest_id, SequenceValueOf(row.user), SequenceValueOf(row.other)});
    return repairs.Add(row.other, {Request({"FRIEND.REPAIR", target.ns, row.user, row.other})});
  }));
  TRY_VOID(repairs.Finish());
  return Outcome{"checked " + Counted(pairs, "friendship")};
}

/// Tells the cluster that the table was checked, so that it stops asking for a check. A standalone
/// server replies with an error, which is ignored.
Result<void> ReportChecked(const Target& target, Kind kind, Meter& meter) {
  Pipeline pipeline(target, 1, [&](Job&, const redisReply& reply) -> Result<Pipeline::Then> {
    if (TextIn(reply).starts_with("NOPERM"))
      meter.Say("a cluster keeps asking for this check until an account with CLUSTER SET runs it");
    return Pipeline::Then::kDone;
  });
  const std::string table = (kind == Kind::kUsers ? "users " : "friends ") + target.ns;
  TRY_VOID(pipeline.Add("", {Request({"CLUSTER", "SET", "CHECKED", table})}));
  return pipeline.Finish();
}

}  // namespace

Result<Outcome> Repair(const Target& target, Kind kind, Meter& meter) {
  meter.Begin("checking");
  int64_t largest_id = 0;
  TRY(Outcome outcome, kind == Kind::kUsers ? RepairUsers(target, largest_id, meter)
                                            : RepairFriends(target, largest_id, meter));
  TRY_VOID(RaiseSequence(target, largest_id));
  TRY_VOID(ReportChecked(target, kind, meter));
  if (largest_id > 0) outcome.summary += fmt::format("; new ids are above {}", largest_id);
  return outcome;
}

}  // namespace cloakroom::tables
