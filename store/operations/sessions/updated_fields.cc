#include "store/operations/sessions/updated_fields.h"

#include <algorithm>
#include <set>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

void RecordUpdate(const SessionMergeOp& op, SessionDevice& device) {
  constexpr size_t kRecordBytesMax = 1024;
  std::set<std::string_view> names(op.deleted.begin(), op.deleted.end());
  for (size_t i = 0; i < op.fields.size(); i += 2) names.insert(op.fields[i]);
  auto& updates = device.updates;
  const auto is_repeated = [&names](const auto& each) { return names.contains(each.name); };
  updates.erase(std::remove_if(updates.begin(), updates.end(), is_repeated), updates.end());
  for (const std::string_view name : names) updates.push_back({name, op.version});

  size_t bytes = 0;
  const auto dropped =
      std::find_if(updates.rbegin(), updates.rend(), [&bytes](const SessionDevice::Update& each) {
        return (bytes += each.name.size() + sizeof each.version) > kRecordBytesMax;
      });
  if (dropped == updates.rend()) return;
  device.updates_forgotten = dropped->version;
  updates.erase(updates.begin(), dropped.base());
}

uint32_t SkipLostVersions(const SessionSpace& space, const SessionView& session, TimeMs now,
                          SessionDevice& device) {
  constexpr uint32_t kLostWritesMax = 1 << 20;
  // The lost writes may include an earlier skip, so each generation skips further.
  constexpr uint64_t kSkipPerGeneration = 1 << 12;
  constexpr uint64_t kGenerationMax = 1 << 17;
  constexpr uint32_t kVersionMax = 1
                                   << 30;  // Clients may keep a version in a signed 32-bit integer.
  if (session.created + device.skipped_at > space.possible_loss() ||
      session.version >= kVersionMax || InjectBug(Bug::kUpdateReusesVersion))
    return 0;
  device.skipped_at = std::max<TimeMs>(now - session.created, 0);
  if (InjectBug(Bug::kUpdateSkipsAlike)) return kLostWritesMax;
  return kLostWritesMax +
         static_cast<uint32_t>(std::min(space.generation(), kGenerationMax) * kSkipPerGeneration);
}

std::vector<std::string> UpdatedFields(const SessionSpace& space, const SessionView& session,
                                       int64_t version) {
  if (version >= session.version) [[likely]]
    return {};
  const SessionDevice device = space.DeviceOf(session);
  std::set<std::string> names;
  for (const SessionDevice::Update& update : device.updates)
    if (update.version > version) names.emplace(update.name);
  if (device.updates_forgotten > version)
    ForEachStoredField(session, *space.NamespaceOf(session).names, [&](const SessionItem& item) {
      if (item.version > version) names.emplace(item.name);
    });
  return {names.begin(), names.end()};
}

UpdateKeeper::UpdateKeeper(const SessionSpace& space, const SessionView& session, int64_t seen)
    : session_(session),
      names_(*space.NamespaceOf(session).names),
      updated_(UpdatedFields(space, session, seen)) {
  DCHECK(std::ranges::is_sorted(updated_));  // IsUpdated searches by bisection
}

void UpdateKeeper::Restrict(SetSessionRequest& request) {
  if (!request.logout) Restrict(request.deleted, request.fields, false);
}

void UpdateKeeper::Restrict(SaveRequest& request) {
  if (request.user.value_or(session_.user) == session_.user)
    Restrict(request.deleted, request.fields, request.replaces);
}

void UpdateKeeper::Restrict(StringSpan& deleted, StringSpan& fields, bool replaces) {
  DCHECK(deleted_.empty() && fields_.empty());  // a keeper serves one request
  if (updated_.empty()) [[likely]]
    return;
  for (const std::string_view name : deleted)
    if (!IsUpdated(name)) deleted_.push_back(name);
  for (size_t i = 0; i < fields.size(); i += 2)
    if (!IsUpdated(fields[i])) fields_.insert(fields_.end(), {fields[i], fields[i + 1]});
  if (replaces)
    ForEachField(session_, names_, [this](const SessionItem& item) {
      if (item.deleted || !IsUpdated(item.name)) return;
      fields_.emplace_back(texts_.emplace_back(item.name));
      fields_.emplace_back(texts_.emplace_back(item.value));
    });
  deleted = deleted_;
  fields = fields_;
}

bool UpdateKeeper::IsUpdated(std::string_view name) const {
  return std::binary_search(updated_.begin(), updated_.end(), name);
}

}  // namespace cloakroom
