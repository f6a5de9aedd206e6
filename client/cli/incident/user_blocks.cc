#include "client/cli/incident/user_blocks.h"

#include <fmt/format.h>

#include <map>
#include <utility>
#include <vector>

#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "client/cli/shell/reply_text.h"
#include "client/cli/shell/user_tables.h"
#include "store/base/format.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::incident {
namespace {

/// What is asked of a name that matches nobody.
using UserCheck = Result<void> (UserNames::*)(const NamedUser& user);

/// Resolves the id of the user to block or unblock. An ambiguous name is an error, because blocking
/// the wrong id would leave the person able to log in.
Result<std::string> IdOfUser(UserNames& names, const BlockRequest& request, UserCheck check) {
  if (request.is_id) return request.name;
  TRY(const NamedUser user, names.Find(request.name));
  if (user.field == "id") return user.id;
  if (names.HasSessions(request.name).value_or(false)) {
    if (!user.is_found()) return user.id;
    return Fail(Code::kInvalid,
                "{0} has sessions, but is also the {1} of user {2}: give {2}, or {0} with --id",
                request.name, user.field, user.id);
  }
  if (!user.refusal.empty() && LooksLikeEmail(request.name))
    return names.Unknown(names.Explain(user));
  TRY_VOID((names.*check)(user));
  names.Tell(user);
  return user.id;
}

std::string BlockOutcomeAsJson(const std::string& id, const char* name, ReplyTree value,
                               const ReplyTree& replaced = {}) {
  using enum ReplyKind;
  ReplyTree map{kMap, "", {{kString, "user"}, {kString, id}, {kString, name}, std::move(value)}};
  if (replaced.is_aggregate())
    map.elements.insert(map.elements.end(), {{kString, "replaced"}, WithMaps(replaced)});
  return ReplyText(map, ReplyForm::kJson);
}

std::string DescribeReplacedBlock(const Result<ReplyTree>& block) {
  if (!block) return "This replaces any earlier block, which this account may not read.\n";
  if (!block->is_aggregate()) return "";
  return fmt::format("This replaces the {}block {}\n",
                     (*block)["until"].Number() == 0 ? "permanent " : "", DescribeBlock(*block));
}

}  // namespace

Result<std::string> BlockUser(Retrier& server, UserNames& names, const BlockRequest& request) {
  TRY(const std::string id, IdOfUser(names, request, &UserNames::CheckIsKnown));
  Conversation::ArgList args = {"SESSION.BLOCK", request.ns, id};
  if (request.span_ms) args.insert(args.end(), {"FOR", std::to_string(*request.span_ms / 1000)});
  if (!request.reason.empty()) args.insert(args.end(), {"REASON", request.reason});
  const Result<ReplyTree> old = server.Ask({"SESSION.BLOCKED", request.ns, "USER", id});
  if (!old && old.error().code != Code::kVerbatim) return tl::unexpected(old.error());
  TRY(const ReplyTree ended, server.Ask(args));
  if (request.json) return BlockOutcomeAsJson(id, "revoked", ended, old.value_or(ReplyTree()));
  return fmt::format(
      "Blocked {} in {}{}, and ended {}{}.\n{}", PrintableText(id), PrintableText(request.ns),
      request.span_ms ? " until " + DescribeDate(UvClock().WallMs() + *request.span_ms) : "",
      server.has_repeated() ? "at least " : "", Counted(ended.Number(), "session"),
      DescribeReplacedBlock(old));
}

Result<std::string> UnblockUser(Retrier& server, UserNames& names, const BlockRequest& request) {
  std::string id = request.name;
  TRY(ReplyTree lifted, server.Ask({"SESSION.UNBLOCK", request.ns, id}));
  if (lifted.Number() == 0 && !request.is_id) {
    TRY(id, IdOfUser(names, request, &UserNames::CheckCanBeId));
    if (id != request.name) {
      TRY(lifted, server.Ask({"SESSION.UNBLOCK", request.ns, id}));
    }
  }
  if (request.json) return BlockOutcomeAsJson(id, "unblocked", lifted);
  const std::string who = PrintableText(fmt::format("{} in {}", id, request.ns));
  return lifted.Number() == 0 ? who + " is not blocked.\n" : "Unblocked " + who + ".\n";
}

Result<std::string> ListBlocks(Retrier& server, UserNames& names, const BlockRequest& request) {
  // The map removes duplicates from the scan. It sorts shorter ids first, so that numeric ids are
  // in ascending order.
  std::map<std::pair<size_t, std::string>, ReplyTree> blocks;
  const auto keep = [&blocks](ReplyTree& page, double /*done*/) {
    for (ReplyTree& block : page.elements) {
      const std::string id = block["user"].text;
      blocks[{id.size(), id}] = WithMaps(std::move(block));
    }
    return Result<void>();
  };
  TRY_VOID(server.ForEachPage({"SESSION.BLOCKED", request.ns, "COUNT", "1000"}, keep));
  if (request.json) {
    ReplyTree all{.kind = ReplyKind::kArray};
    for (auto& [id, block] : blocks) all.elements.push_back(std::move(block));
    return ReplyText(all, ReplyForm::kJson);
  }
  std::vector<TextRow> rows = {{"user", "since", "until", "by", "reason"}};
  for (const auto& [id, block] : blocks) {
    const TimeMs until = block["until"].Number();
    rows.push_back({names.Labelled(id.second), DescribeDate(block["since"].Number()),
                    until == 0 ? "-" : DescribeDate(until), CellOf(block["by"].text),
                    CellOf(block["reason"].text)});
  }
  return fmt::format("{}{} in {}.\n", blocks.empty() ? "" : TableText(rows),
                     Counted(blocks.size(), "blocked user"), PrintableText(request.ns));
}

}  // namespace cloakroom::incident
