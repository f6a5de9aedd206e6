#include "client/cli/shell/user_names.h"

#include <fmt/format.h>

#include <optional>
#include <vector>

#include "client/cli/shell/user_labels.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

bool IsDenied(const Error& error) { return error.message.starts_with("NOPERM"); }

std::string CaveatOf(const NamedUser& user) {
  return user.caveat.empty() ? "" : "; " + user.caveat;
}

}  // namespace

Result<std::string> UserNames::IdWith(const std::string& field, const std::string& value) {
  // Fall back to USER.GET or USER.FIND, because the account may lack permission for USER.ID.
  if (const auto id = server_.Ask({"USER.ID", ns_, field, value})) return id->text;
  TRY(const ReplyTree user, field == "id" ? server_.Ask({"USER.GET", ns_, value})
                                          : server_.Ask({"USER.FIND", ns_, field, value}));
  return user["id"].text;
}

Result<NamedUser> UserNames::FindRecord(const std::string& name) {
  for (const char* const field : {"id", "email", "username"}) {
    const Result<std::string> id = IdWith(field, name);
    if (id && !id->empty()) return NamedUser{name, *id, field};
    if (id) continue;
    const std::string& message = id.error().message;
    if (IsDenied(id.error()) || message.starts_with("ERR"))
      return NamedUser{name, name, "", message, "", IsDenied(id.error())};
    return Fail(id.error().code, "cannot look up {}: {}", name, message);
  }
  return NamedUser{name, name};
}

Result<NamedUser> UserNames::FindLabel(NamedUser user) {
  Result<LabelledUsers> found = FindByLabel(server_, ns_, user.name, LabelMatch::kWhole);
  user.is_denied = user.is_denied || (!found && IsDenied(found.error()));
  // The name may well be an id, so a shard that is down must not stop the command.
  if (!found) found = LabelledUsers{{}, "labels were not searched: " + found.error().message};
  if (user.is_found())
    found->by_id.try_emplace(user.id).first->second.is_logged_in =
        HasSessions(user.id).value_or(false);
  if (found->by_id.size() > 1) {
    std::vector<std::string> users;
    for (const auto& [id, each] : found->by_id)
      users.push_back(fmt::format("{} ({})", id, each.is_logged_in ? "logged in" : "logged out"));
    return Fail(Code::kInvalid, "{} names {} users, so give one of their ids: {}", user.name,
                users.size(), JoinText(users, ", "));
  }
  if (user.is_found()) return user;
  user.caveat = found->caveat;
  if (found->by_id.empty()) return user;
  return NamedUser{user.name, found->by_id.begin()->first, "label", "", user.caveat};
}

Result<NamedUser> UserNames::Find(const std::string& name) {
  TRY(NamedUser user, FindRecord(name));
  if (user.field == "id" || HasSessions(name).value_or(false)) return user;
  // Where logins have labels, the email of a record can also be the label of somebody else.
  if (user.is_found()) return LabelOfUser(server_, ns_, user.id).empty() ? user : FindLabel(user);
  if (HasHistory(name).value_or(false)) return NamedUser{name, name, "id"};
  // An email that was blocked by mistake must not hide the user who has it as a label.
  return !LooksLikeEmail(name) && IsBlocked(name).value_or(false) ? user : FindLabel(user);
}

Result<NamedUser> UserNames::FindAndTell(const std::string& name) {
  if (HasSessions(name).value_or(false)) return NamedUser{name, name, "id"};
  TRY(NamedUser user, Find(name));
  if (user.field != "id") warn_(Explain(user));
  TellOfBlock(user);
  return user;
}

Result<NamedUser> UserNames::FindToLogOut(const std::string& name) {
  if (HasSessions(name).value_or(false)) return NamedUser{name, name, "id"};
  TRY(NamedUser user, Find(name));
  TRY_VOID(CheckIsKnown(user));
  if (user.field != "id") Tell(user);
  TellOfBlock(user);
  return user;
}

void UserNames::Tell(const NamedUser& user) {
  if (user.is_found() || !user.refusal.empty() || !IsBlocked(user.id).value_or(false))
    warn_(Explain(user));
  else if (!user.caveat.empty())
    warn_(user.caveat);
}

void UserNames::TellOfBlock(const NamedUser& user) {
  if (IsBlocked(user.id).value_or(false))
    warn_(fmt::format("the id {} is blocked in {}", user.id, ns_));
}

Result<bool> UserNames::HasHistory(const std::string& id) {
  TRY(const ReplyTree history, server_.Ask({"SESSION.ENDED", ns_, id}));
  return !history.elements.empty();
}

Result<bool> UserNames::IsBlocked(const std::string& id) {
  TRY(const ReplyTree block, server_.Ask({"SESSION.BLOCKED", ns_, "USER", id}));
  return block.is_aggregate();
}

Result<bool> UserNames::HasSessions(const std::string& id) {
  std::string cursor = "0";
  do {
    TRY(const ReplyTree page,
        server_.Ask({"SESSION.LIST", ns_, id, "CURSOR", cursor, "COUNT", "1"}));
    if (page.elements.size() != 2)
      return Fail(Code::kVerbatim, "SESSION.LIST did not return a list");
    if (!page.elements[1].elements.empty()) return true;
    cursor = page.elements[0].text;
  } while (cursor != "0");
  return false;
}

Result<void> UserNames::CheckIsKnown(const NamedUser& user) {
  if (user.is_found()) return {};
  if (IsBlocked(user.id).value_or(false)) {
    // The block may be that of a name which was once taken for an id.
    TRY(const NamedUser labelled, FindLabel(user));
    if (!labelled.is_found()) return {};
    return Fail(Code::kInvalid,
                "{} is both a blocked id and the label of user {}. Nothing was changed. Give the "
                "user's id, or add --id",
                user.name, labelled.id);
  }
  bool is_denied = user.is_denied;
  std::optional<Error> failure;
  for (const auto has : {&UserNames::HasSessions, &UserNames::HasHistory, &UserNames::IsBlocked}) {
    const Result<bool> found = (this->*has)(user.id);
    if (found.value_or(false)) return {};
    if (found) continue;
    is_denied = is_denied || IsDenied(found.error());
    failure = found.error();
  }
  if (is_denied) return CheckCanBeId(user);
  if (failure)
    return Fail(failure->code, "cannot look up {}: {}. Add --id if this is an id", user.name,
                failure->message);
  return Unknown(fmt::format(
      "nobody matched: no session, history, block or user record in {} has the id, email, "
      "username or label {}{}",
      ns_, user.name, CaveatOf(user)));
}

tl::unexpected<Error> UserNames::Unknown(const std::string& why) {
  const Result<ReplyTree> stats = server_.Ask({"SESSION.STATS", ns_});
  const bool is_empty = stats && (*stats)["live"].Number() == 0;
  return Fail(Code::kNotFound,
              "{}. {}Nothing was changed. Give the user's id, or add --id if this is one", why,
              is_empty ? fmt::format("The namespace {} has no sessions at all. ", ns_) : "");
}

Result<void> UserNames::CheckCanBeId(const NamedUser& user) {
  if (user.is_found() || !LooksLikeEmail(user.name)) return {};
  // Accept the email as a user id if existing sessions use emails as user ids, or if nobody is
  // logged in, in which case a wrong id does no harm.
  std::string cursor = "0";
  do {
    const auto page = server_.Ask({"SESSION.SCAN", ns_, "CURSOR", cursor, "COUNT", "1000"});
    if (!page || page->elements.size() != 2) return Unknown(Explain(user));
    bool has_user = false;
    for (const ReplyTree& session : page->elements[1].elements) {
      if (LooksLikeEmail(session["user"].text)) return {};
      has_user = has_user || !session["user"].text.empty();
    }
    if (has_user) return Unknown(Explain(user));
    cursor = page->elements[0].text;
  } while (cursor != "0");
  return {};
}

std::string UserNames::Labelled(const std::string& id) {
  return WithLabel(id, LabelOfUser(server_, ns_, id));
}

std::string UserNames::Explain(const NamedUser& user) const {
  const std::string caveat = CaveatOf(user);
  if (user.is_found())
    return fmt::format("{} is the {} of user {}{}", user.name, user.field, user.id, caveat);
  if (!user.refusal.empty())
    return fmt::format("cannot look up {} as an email or username: {}{}", user.name, user.refusal,
                       caveat);
  return fmt::format(
      "nobody matched: no session or user record in {} has the id, email or username {}{}", ns_,
      user.name, caveat);
}

}  // namespace cloakroom
