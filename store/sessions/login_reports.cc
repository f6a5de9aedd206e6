// How SessionWriter tells its observer about logins, password checks and impersonations.

#include "store/sessions/session_writer.h"

namespace cloakroom {

void SessionWriter::ReportLogin(const SessionView& session, LoginEvent event) const {
  if (!reports_logins()) return;
  const Namespace& ns = sessions_.NamespaceOf(session);
  std::string address;
  std::string acting_as;
  ForEachMeta(session, *ns.names, [&](const SessionItem& item) {
    if (item.name == kAddressMeta) address = item.value;
    if (item.name == kActingAsMeta) acting_as = item.value;
  });
  event.ns = ns.name;
  event.user = session.user;
  event.handle = session.handle();
  if (!event.has_own_address()) event.address = address;
  if (event.acting_as.empty()) event.acting_as = acting_as;
  event.actor = actor_;
  ReportLogin(event);
}

void SessionWriter::ReportAuth(const Entry& entry, bool is_login, TimeMs time) const {
  if (!reports_logins()) [[likely]]
    return;
  const SessionView session = sessions_.View(entry);
  if (session.anonymous()) return;
  ReportLogin(session, {.kind = is_login ? LoginEvent::Kind::kLogin : LoginEvent::Kind::kReauth,
                        .at = time});
}

std::optional<std::string> SessionWriter::ActingAs(const Entry& entry) const {
  const SessionView session = sessions_.View(entry);
  return FindMeta(session, *sessions_.NamespaceOf(session).names, kActingAsMeta);
}

void SessionWriter::ReportImpersonation(const Entry& entry,
                                        const std::optional<std::string>& before) const {
  const SessionView session = sessions_.View(entry);
  const std::optional<std::string> after = ActingAs(entry);
  if (session.anonymous() || (before ? *before == after.value_or("") : !after)) return;
  const std::string left = before.value_or("");
  const bool enters = after && !after->empty();
  ReportLogin(session, {.kind = LoginEvent::Kind::kImpersonation,
                        .reason = enters ? "enter" : "leave",
                        .acting_as = enters ? *after : left});
}

void SessionWriter::ReportReconnect(const Entry& entry, const SessionMergeOp& op) const {
  const SessionView session = sessions_.View(entry);
  for (size_t i = 0; i < op.meta.size() && !session.anonymous(); i += 2)
    if (op.meta[i] == kReconnectMeta)
      return ReportLogin(session, {.kind = LoginEvent::Kind::kReconnect});
}

}  // namespace cloakroom
