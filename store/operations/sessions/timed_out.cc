#include "store/operations/sessions/timed_out.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

/// Adds ops that remove the fields of `found`, and the record of their updates. The version stays,
/// so no keyspace event is published.
void AddFieldRemoval(const SessionSpace& space, const SessionSpace::Found& found,
                     WriteBatch& batch) {
  SessionPutOp op = UnchangedPut(space, found);
  op.has_fields = op.orders_fields = true;
  Add(batch, op);
  SessionDevice device = space.DeviceOf(found.view);
  DCHECK(device.remembered.has_value());  // any other session ends with its token
  if (device.updates.empty()) return;
  device.updates.clear();
  device.updates_forgotten = 0;
  Add(batch, DeviceChange(found.key, op.version, device).op());
}

}  // namespace

bool GivesWayToLogin(const SessionSpace& space, const FoundSession& found, TimeMs now) {
  if (InjectBug(Bug::kRunningSessionGivesWay)) return found.is_device();
  return found.is_dormant && !IsOutgoing(space, found, now);
}

std::vector<UserSessions::LiveSession> TimedOutDevices(const SessionSpace& space,
                                                       const Namespace& ns, std::string_view user,
                                                       size_t wanted, const SessionKey* except,
                                                       TimeMs now) {
  constexpr size_t kPassedOverMax = 256;
  constexpr size_t kReadMax = 4096;
  std::vector<UserSessions::LiveSession> devices =
      space.users().Oldest(ns, user, now, except, std::min(wanted + kPassedOverMax, kReadMax));
  std::erase_if(devices, [&](const UserSession& each) {
    return !GivesWayToLogin(space, FindSession(space, each.key, now), now);
  });
  devices.resize(std::min(devices.size(), wanted));
  return devices;
}

bool TimedOutSweep::Step(const SessionSpace& space, TimeMs now, TimeMs steady_ms, size_t budget,
                         WriteBatch& batch) {
  constexpr TimeMs kCatchUpMs = 1000;
  if (steady_ms > paid_until_ms_) {
    credit_ += std::min(steady_ms - paid_until_ms_, kCatchUpMs) * int64_t{kSessionsPerMs};
    credit_ = std::min(credit_, kCatchUpMs * int64_t{kSessionsPerMs});
    paid_until_ms_ = steady_ms;
  }
  if (credit_ <= 0) return true;

  // A scan can visit a session twice, but a step must add its ops only once.
  std::vector<SessionKey> due;
  size_t visited = 0;
  do {
    ++visited;  // An empty bucket has a cost too.
    cursor_ = space.Scan(cursor_, now, [&](const Entry& /*entry*/, const SessionView& session) {
      ++visited;
      if (session.field_count == 0 || now < session.deadline()) return;
      const SessionKey key = SessionKey::FromBytes(session.key);
      if (std::ranges::count(due, key) == 0) due.push_back(key);
    });
  } while (cursor_ != 0 && visited < budget);

  for (const SessionKey& key : due) {
    const SessionSpace::Found found = space.Find(key, now);
    // The next scan comes back to a session that is on its way to another shard.
    if (space.IsOpen(key.slot()) && !IsOutgoing(space, found, now))
      AddFieldRemoval(space, found, batch);
  }
  credit_ -= static_cast<int64_t>(visited);
  if (cursor_ == 0) {
    credit_ = 0;
    paid_until_ms_ = steady_ms + kPauseMs;
  }
  return credit_ <= 0;
}

}  // namespace cloakroom
