#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cloakroom {

// The events of the audit log, for the server and `cloakroom-cli audit`. A test compares the table
// in docs/audit-log.md with this list.
#define CLOAKROOM_AUDIT_EVENTS(X)    \
  X(kLogin, "login")                 \
  X(kReauth, "reauth")               \
  X(kResume, "resume")               \
  X(kImpersonation, "impersonation") \
  X(kLoginRefused, "login_refused")  \
  X(kEnd, "end")                     \
  X(kExplain, "explain")             \
  X(kReuse, "reuse")                 \
  X(kUpdate, "update")               \
  X(kBlock, "block")                 \
  X(kUnblock, "unblock")             \
  X(kErase, "erase")                 \
  X(kBind, "bind")                   \
  X(kWrongDevice, "wrong_device")    \
  X(kNewAddress, "new_address")      \
  X(kAdmin, "admin")                 \
  X(kRollback, "rollback")           \
  X(kDropped, "dropped")

#define CLOAKROOM_AUDIT_ENUMERATOR(enumerator, name) enumerator,
enum class AuditEvent : uint8_t { CLOAKROOM_AUDIT_EVENTS(CLOAKROOM_AUDIT_ENUMERATOR) };

#define CLOAKROOM_AUDIT_NAME(enumerator, name) name,
inline constexpr std::string_view kAuditEventNames[] = {
    CLOAKROOM_AUDIT_EVENTS(CLOAKROOM_AUDIT_NAME)};

[[nodiscard]] constexpr std::string_view AuditEventName(AuditEvent event) {
  return kAuditEventNames[static_cast<size_t>(event)];
}

}  // namespace cloakroom
