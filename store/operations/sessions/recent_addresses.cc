#include "store/operations/sessions/recent_addresses.h"

#include <algorithm>
#include <string>

#include "store/base/check.h"
#include "store/base/text/ip_range.h"
#include "store/operations/sessions/device.h"

namespace cloakroom {
namespace {

using Address = SessionDevice::Address;

// A client that keeps changing its address must not cause a write with each read.
constexpr TimeMs kAddressKeptMs = kMinuteMs;

bool IsDue(const SessionDevice& device, std::string_view binary, TimeMs age) {
  return std::ranges::count(device.addresses, binary, &Address::binary) == 0 &&
         (device.addresses.size() < SessionDevice::kAddressesMax ||
          age - device.addresses.back().used >= kAddressKeptMs);
}

std::string BinaryLoginAddress(const SessionSpace& space, const SessionView& session) {
  const FieldNames& names = *space.NamespaceOf(session).names;
  return BinaryAddress(FindMeta(session, names, kAddressMeta).value_or(""));
}

}  // namespace

bool IsAddressDue(const SessionSpace& space, const SessionView& session, std::string_view address,
                  TimeMs now) {
  const std::string binary = BinaryAddress(address);
  return !binary.empty() && IsDue(space.DeviceOf(session), binary, now - session.created);
}

void RecordAddress(const SessionSpace& space, const OpenedSession& opened, std::string_view address,
                   bool may_grow, TimeMs now, WriteBatch& batch) {
  DCHECK(opened.found.state == SessionSpace::TokenState::kLive);
  const SessionView& session = opened.found.view;
  const TimeMs age = std::max<TimeMs>(now - session.created, 0);
  const std::string binary = BinaryAddress(address);
  SessionDevice device = space.DeviceOf(session);
  if (binary.empty() || (opened.seen == session.seen && !IsDue(device, binary, age))) return;

  const std::string of_login = BinaryLoginAddress(space, session);
  auto& addresses = device.addresses;
  if (addresses.empty() && !of_login.empty())
    addresses.push_back({of_login, std::max<TimeMs>(session.abs_start - session.created, 0)});
  const auto* const known = std::ranges::find(addresses, binary, &Address::binary);
  const bool is_new = known == addresses.end() && binary != of_login;
  if (known != addresses.end()) addresses.erase(known);
  if (addresses.size() == SessionDevice::kAddressesMax) addresses.pop_back();
  addresses.insert(addresses.begin(), {binary, age});

  const DeviceChange change(opened.found.key, session.version, device);
  const Namespace& ns = space.NamespaceOf(session);
  if (change.size_bytes() > DeviceBytes(session, *ns.names).size() &&
      !(may_grow && change.FitsQuota(space, ns)))
    return;
  Add(batch, change.op());
  if (is_new && !session.anonymous())
    space.writer().ReportLogin(
        session, {.kind = LoginEvent::Kind::kNewAddress, .address = BinaryAddressText(binary)});
}

}  // namespace cloakroom
