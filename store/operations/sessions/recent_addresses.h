#pragma once

#include <string_view>

#include "store/operations/sessions/session.h"

namespace cloakroom {

/// Whether a read from `address` must be recorded even if it does not extend the session.
[[nodiscard]] bool IsAddressDue(const SessionSpace& space, const SessionView& session,
                                std::string_view address, TimeMs now);

/// Records a read from `address` if that is due, or if the read has extended the session. It is
/// skipped if `address` is no IP address, or if the session would grow beyond the quota.
///   may_grow  false: the server is out of memory
void RecordAddress(const SessionSpace& space, const OpenedSession& opened, std::string_view address,
                   bool may_grow, TimeMs now, WriteBatch& batch);

}  // namespace cloakroom
