#include "store/operations/sessions/recent_addresses.h"

#include <algorithm>
#include <string>

#include "store/base/text/ip_range.h"
#include "store/sessions/value/session_device.h"
#include "store/sessions/value/session_text.h"

namespace cloakroom {
namespace {

using Address = SessionDevice::Address;

// A client that keeps changing its address must not cause a write with each read.
constexpr TimeMs kAddressKeptMs = kMinuteMs;

bool IsDue(const SessionDevice& device, std::string_view packed, TimeMs age) {
  return std::ranges::count(device.addresses, packed, &Address::packed) == 0 &&
         (device.addresses.size() < SessionDevice::kAddressesMax ||
          age - device.addresses.back().used >= kAddressKeptMs);
}

std::string PackedLoginAddress(const SessionSpace& space, const SessionView& session) {
  std::string packed;
  ForEachMeta(session, *space.NamespaceOf(session).names, [&packed](const SessionItem& item) {
    if (item.name == kAddressMeta) packed = PackAddress(item.value);
  });
  return packed;
}

bool QuotaHasRoom(const SessionSpace& space, const Namespace& ns, size_t bytes) {
  const SessionQuota& quota = space.PolicyOf(&ns).quota;
  return quota.bytes == 0 || ns.counts.bytes + bytes <= space.quotas().PartOf(quota).bytes;
}

}  // namespace

bool IsAddressDue(const SessionSpace& space, const SessionView& session, std::string_view address,
                  TimeMs now) {
  const std::string packed = PackAddress(address);
  return !packed.empty() && IsDue(space.DeviceOf(session), packed, now - session.created);
}

void RecordAddress(const SessionSpace& space, const OpenedSession& opened, std::string_view address,
                   bool may_grow, TimeMs now, WriteBatch& batch) {
  const SessionView& session = opened.found.view;
  const TimeMs age = std::max<TimeMs>(now - session.created, 0);
  const std::string packed = PackAddress(address);
  SessionDevice device = space.DeviceOf(session);
  if (packed.empty() || (opened.seen == session.seen && !IsDue(device, packed, age))) return;

  const std::string of_login = PackedLoginAddress(space, session);
  auto& addresses = device.addresses;
  if (addresses.empty() && !of_login.empty())
    addresses.push_back({of_login, std::max<TimeMs>(session.abs_start - session.created, 0)});
  const auto* const known = std::ranges::find(addresses, packed, &Address::packed);
  const bool is_new = known == addresses.end() && packed != of_login;
  if (known != addresses.end()) addresses.erase(known);
  if (addresses.size() == SessionDevice::kAddressesMax) addresses.pop_back();
  addresses.insert(addresses.begin(), {packed, age});

  const std::string bytes = device.Encode();
  const Namespace& ns = space.NamespaceOf(session);
  if (bytes.size() > DeviceBytes(session, *ns.names).size() &&
      !(may_grow && QuotaHasRoom(space, ns, kDeviceMeta.size() + TextBytesMax(bytes.size()))))
    return;
  const std::string_view meta[] = {kDeviceMeta, bytes};
  Add(batch, SessionMergeOp{opened.found.key, session.version, {}, meta, {}});
  if (is_new && !session.anonymous())
    space.writer().ReportLogin(
        session, {.kind = LoginEvent::Kind::kNewAddress, .address = UnpackAddress(packed)});
}

}  // namespace cloakroom
