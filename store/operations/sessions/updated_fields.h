#pragma once

#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <vector>

#include "store/operations/sessions/session.h"
#include "store/sessions/value/session_device.h"

namespace cloakroom {

/// A request that read its session before a SESSION.UPDATE must not undo that update. A field's
/// version does not name its writer, so the session records which fields were updated, and when.

/// Records in `device` that an update has set or removed the fields of `op`. The record is bounded:
/// see SessionDevice::updates_forgotten.
void RecordUpdate(const SessionMergeOp& op, SessionDevice& device);

/// How many versions the next update of `session` must skip, which it notes in `device`. A request
/// may have read a version that a crash or failover then lost. An update with that version, or an
/// earlier one, would seem to have preceded the read. One skip after each possible loss suffices.
[[nodiscard]] uint32_t SkipLostVersions(const SessionSpace& space, const SessionView& session,
                                        TimeMs now, SessionDevice& device);

/// The sorted names of the fields that SESSION.UPDATE has set or removed after `version`. If the
/// session no longer knows them all, they include every field that has changed since.
[[nodiscard]] std::vector<std::string> UpdatedFields(const SessionSpace& space,
                                                     const SessionView& session, int64_t version);

/// Takes the updated fields out of a request's changes. It must outlive the changed request.
class UpdateKeeper {
 public:
  /// `seen` is the version at which the request read the live `session`.
  UpdateKeeper(const SessionSpace& space, const SessionView& session, int64_t seen);

  /// A logout keeps all of its changes, because an updated field may hold the user.
  void Restrict(SetSessionRequest& request);
  /// So does a change of the user. A request that replaces all fields gets the updated ones added.
  void Restrict(SaveRequest& request);

 private:
  void Restrict(StringSpan& deleted, StringSpan& fields, bool replaces);
  [[nodiscard]] bool IsUpdated(std::string_view name) const;

  const SessionView session_;
  const FieldNames& names_;
  std::vector<std::string> updated_;
  std::list<std::string> texts_;  // unlike a deque, it allocates nothing while empty
  std::vector<std::string_view> deleted_;
  std::vector<std::string_view> fields_;
};

}  // namespace cloakroom
