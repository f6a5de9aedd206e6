#include "client/cli/shell/user_tables.h"

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <utility>
#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "client/cli/shell/reply_text.h"
#include "client/cli/shell/user_labels.h"
#include "client/cli/shell/user_names.h"
#include "redis_compat/command/secret_args.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

/// Formats a user record as JSON, without a trailing newline.
std::string UserAsJson(ReplyTree user) {
  std::string json = ReplyText(WithMaps(std::move(user)), ReplyForm::kJson);
  json.pop_back();
  return json;
}

/// Builds the USER.SCAN command for the first page of users. Its last argument is the cursor.
Conversation::ArgList FirstUserScan(const UsersRequest& request) {
  Conversation::ArgList args = {"USER.SCAN", request.ns, "COUNT",
                                "1000",      "FIELDS",   std::to_string(request.fields.size())};
  args.insert(args.end(), request.fields.begin(), request.fields.end());
  if (!request.search.empty()) {
    std::string pattern = "*";
    for (const char c : request.search) {
      if (c == '*' || c == '?' || c == '[' || c == '\\') pattern += '\\';
      pattern += c;
    }
    for (const std::string& field : request.fields)
      args.insert(args.end(), {"MATCH", field, pattern + '*'});
    args.emplace_back("NOCASE");
  }
  args.insert(args.end(), {"CURSOR", "0"});
  return args;
}

TextRow UserCells(const ReplyTree& user, const UsersRequest& request) {
  TextRow cells = {PrintableText(user["id"].text)};
  for (const std::string& field : request.fields)
    cells.push_back(CellOf(user["fields"][field].text));
  return cells;
}

bool IsSecretField(const std::string& name, std::string_view value) {
  constexpr std::string_view kMarks[] = {"pass",     "pw",     "secret",    "token", "key",
                                         "hash",     "salt",   "digest",    "otp",   "mfa",
                                         "recovery", "backup", "credential"};
  const std::string lower = absl::AsciiStrToLower(name);
  // Password hashes usually contain at least three dollar signs.
  return std::ranges::count(value, '$') >= 3 ||
         std::ranges::any_of(kMarks, [&](auto mark) { return lower.find(mark) != lower.npos; });
}

/// Returns the user's block, or nil if there is none or this account may not see it.
ReplyTree BlockOfUser(Conversation& server, const std::string& ns, const std::string& id) {
  return server.Ask({"SESSION.BLOCKED", ns, "USER", id}).value_or(ReplyTree());
}

/// The record with this id, email or username, or nil.
Result<ReplyTree> RecordOfName(Conversation& server, const UsersRequest& request) {
  TRY(ReplyTree user, server.Ask({"USER.GET", request.ns, request.id}));
  for (const char* const field : {"email", "username"}) {
    if (user.is_aggregate()) break;
    TRY(user, server.Ask({"USER.FIND", request.ns, field, request.id}));
  }
  return user;
}

/// `users show` for a user whose record is elsewhere, or cannot be read: `record` tells which.
Result<std::string> ShowWithoutRecord(Conversation& server, const UsersRequest& request,
                                      const Result<ReplyTree>& record) {
  using enum ReplyKind;
  UserNames names(server, request.ns, {});
  TRY(const NamedUser user, names.Find(request.id));
  const std::string label = LabelOfUser(server, request.ns, user.id);
  const ReplyTree block = BlockOfUser(server, request.ns, user.id);
  const std::string caveat = user.caveat.empty() ? "" : "; " + user.caveat;
  if (label.empty() && record)
    return Fail(Code::kNotFound, "there is no user {} in {}{}{}", request.id, request.ns,
                block.is_aggregate() ? ", but that id is blocked " + DescribeBlock(block) : "",
                caveat);
  if (label.empty() && !block.is_aggregate() && !names.HasSessions(user.id).value_or(false))
    return Fail(record.error().code, "{}; no session, label or block of {} was found in {}{}",
                record.error().message, request.id, request.ns, caveat);
  ReplyTree map{
      kMap, "", {{kString, "id"}, {kString, user.id}, {kString, "label"}, {kString, label}}};
  if (block.is_aggregate()) map.elements.insert(map.elements.end(), {{kString, "block"}, block});
  if (request.json) return UserAsJson(map) + '\n';
  return fmt::format("User {} in {}\n{}", WithLabel(user.id, label), PrintableText(request.ns),
                     block.is_aggregate() ? "Blocked " + DescribeBlock(block) + '\n' : "");
}

}  // namespace

std::string DescribeBlock(const ReplyTree& block) {
  const TimeMs until = block["until"].Number();
  const std::string& reason = block["reason"].text;
  return PrintableText(fmt::format(
      "by {} since {}{}{}", block["by"].text, DescribeDate(block["since"].Number()),
      until == 0 ? "" : " until " + DescribeDate(until), reason.empty() ? "" : ": " + reason));
}

Result<std::string> FindLabelledUsers(Conversation& server, const UsersRequest& request,
                                      FunctionRef<void(const std::string&)> warn) {
  using enum ReplyKind;
  TRY(const LabelledUsers found,
      FindByLabel(server, request.ns, request.search, LabelMatch::kPart));
  if (!found.caveat.empty()) warn(found.caveat);
  std::vector<TextRow> rows = {{"user", "status"}};
  ReplyTree all{.kind = kArray};
  for (const auto& [id, user] : found.by_id) {
    const std::string status = BlockOfUser(server, request.ns, id).is_aggregate() ? "blocked"
                               : user.is_logged_in                                ? "logged in"
                                                                                  : "logged out";
    rows.push_back({WithLabel(id, user.label), status});
    all.elements.push_back({kMap,
                            "",
                            {{kString, "id"},
                             {kString, id},
                             {kString, "label"},
                             {kString, user.label},
                             {kString, "status"},
                             {kString, status}}});
  }
  if (request.json) return ReplyText(all, ReplyForm::kJson);
  return fmt::format("{}Found {} in {}.\n", found.by_id.empty() ? "" : TableText(rows),
                     Counted(found.by_id.size(), "user"), PrintableText(request.ns));
}

Result<std::string> ListUserRows(Conversation& server, const UsersRequest& request) {
  // The map removes duplicates from the scan. It sorts shorter ids first, so that numeric ids are
  // in ascending order.
  std::map<std::pair<size_t, std::string>, TextRow> users;
  Conversation::ArgList args = FirstUserScan(request);
  do {
    TRY(const ReplyTree page, server.Ask(args));
    if (page.elements.size() != 2) return Fail(Code::kVerbatim, "USER.SCAN did not return a list");
    args.back() = page.elements[0].text;
    for (const ReplyTree& user : page.elements[1].elements) {
      if (users.size() == request.limit) break;
      const std::string& id = user["id"].text;
      users[{id.size(), id}] = request.json ? TextRow{UserAsJson(user)} : UserCells(user, request);
    }
  } while (args.back() != "0" && users.size() < request.limit);
  if (request.json) {
    std::string json;
    for (const auto& [id, cells] : users) json.append(json.empty() ? "" : ",").append(cells[0]);
    return '[' + json + "]\n";
  }
  std::vector<TextRow> rows = {{"id"}};
  for (const std::string& field : request.fields) rows[0].push_back(PrintableText(field));
  for (auto& [id, cells] : users) rows.push_back(std::move(cells));
  const Result<ReplyTree> total = server.Ask({"USER.COUNT", request.ns});
  const int64_t all = std::max<int64_t>(total ? total->Number() : 0, std::ssize(users));
  return fmt::format("{}{}{} user{} {}in {}.\n", users.empty() ? "" : TableText(rows),
                     all > std::ssize(users) ? fmt::format("{} of ", users.size()) : "", all,
                     all == 1 ? "" : "s", total ? "" : "listed ", PrintableText(request.ns));
}

Result<std::string> ShowUserRow(Conversation& server, const UsersRequest& request) {
  Result<ReplyTree> record = RecordOfName(server, request);
  if (!record && !record.error().message.starts_with("NOPERM"))
    return tl::unexpected(record.error());
  if (!record || !record->is_aggregate()) return ShowWithoutRecord(server, request, record);
  ReplyTree& user = *record;
  const std::string id = user["id"].text;
  const ReplyTree block = BlockOfUser(server, request.ns, id);
  std::vector<TextRow> rows;
  for (ReplyTree& part : user.elements) {
    std::vector<ReplyTree>& fields = part.elements;  // only the reply's `fields` entry has elements
    for (size_t i = 0; i + 1 < fields.size(); i += 2) {
      std::string& value = fields[i + 1].text;
      if (!request.reveals && IsSecretField(fields[i].text, value)) value = kRedacted;
      rows.push_back({"  " + PrintableText(fields[i].text), PrintableText(value)});
    }
  }
  if (block.is_aggregate())
    user.elements.insert(user.elements.end(), {{ReplyKind::kString, "block"}, block});
  if (request.json) return UserAsJson(user) + '\n';
  std::string text =
      fmt::format("User {} in {}, version {}\n{}", PrintableText(id), PrintableText(request.ns),
                  user["version"].Number(), TableText(rows));
  if (const auto counts = server.Ask({"FRIEND.COUNT", request.ns, id}))
    text +=
        fmt::format("Friends: {}. Requests: {} sent, {} received.\n", (*counts)["friends"].Number(),
                    (*counts)["sent"].Number(), (*counts)["received"].Number());
  if (block.is_aggregate()) text += fmt::format("Blocked {}\n", DescribeBlock(block));
  return text;
}

Result<std::string> EraseUserData(Conversation& server, const UsersRequest& request) {
  UserNames names(server, request.ns, {});
  const Result<NamedUser> named = names.Find(request.id);
  if (!named && named.error().code == Code::kInvalid) return tl::unexpected(named.error());
  // Fail rather than suggest that the user was erased. If possible, do so before the audit log
  // records the name.
  const bool is_other = named && (named->field == "email" || named->field == "label");
  const auto give_id = [&] {
    return Fail(Code::kNotFound, "{} is the {} of user {}, who was not erased: give the id",
                request.id, named->field, named->id);
  };
  if (is_other && !names.HasSessions(request.id).value_or(false)) return give_id();
  TRY(const ReplyTree deleted, server.Ask({"USER.DELETE", request.ns, request.id}));
  for (int64_t left = 1; left > 0;) {
    const Result<ReplyTree> reply = server.Ask({"FRIEND.CLEAR", request.ns, request.id});
    if (!reply)
      return Fail(
          reply.error().code,
          "row and sessions are erased, but friendships may remain until you erase again: {}",
          reply.error().message);
    left = reply->Number();
  }
  const bool had_row = deleted.Number() > 0;
  if (is_other) return give_id();
  const bool is_blocked = BlockOfUser(server, request.ns, request.id).is_aggregate();
  if (request.json)
    return fmt::format("{{\"had_row\":{}{}}}\n", had_row, is_blocked ? R"(,"blocked":true)" : "");
  const std::string who = PrintableText(fmt::format("{} in {}", request.id, request.ns));
  const char* const block =
      is_blocked ? "The block stays, without its reason. `users unblock` lifts it.\n" : "";
  if (had_row)
    return fmt::format("Erased user {} with all sessions, history and friendships.\n{}", who,
                       block);
  return fmt::format(
      "No row has the id {}. Any sessions, history and friendships of it are erased.\n{}", who,
      block);
}

}  // namespace cloakroom
