#include "store/sessions/value/session_device.h"

#include <algorithm>
#include <cstdint>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

enum class DeviceForm : uint8_t { kUnbound = 0, kBound = 1, kBoundAndExtended = 2 };

/// Reads a time since the session's creation. A session stores that in 40 bits.
TimeMs ReadDeviceAge(ByteReader& in) {
  return static_cast<TimeMs>(std::min(in.Varint(), (uint64_t{1} << 40) - 1));
}

void ReadExtension(ByteReader& in, SessionDevice& device) {
  if (const TimeMs until = ReadDeviceAge(in); until != 0) {
    const SessionDevice::Remembered remembered{until, in.Bytes(SessionDevice::kSecretBytes),
                                               ReadDeviceAge(in), in.Sized()};
    if (in.ok()) device.remembered = remembered;
  }
  device.resumed_auth = in.Varint();
  device.updates_forgotten = static_cast<uint32_t>(in.Varint());
  while (in.left() > 0) {
    const std::string_view text = in.Sized();
    if (in.left() == 0) {
      ByteReader last(text);
      device.skipped_at = ReadDeviceAge(last);
      if (last.left() > 0) device.reused_at = ReadDeviceAge(last);
      return;
    }
    const SessionDevice::Update update{text, static_cast<uint32_t>(in.Varint())};
    if (in.ok()) device.updates.push_back(update);
  }
}

void AppendExtension(std::string& out, const SessionDevice& device) {
  AppendVarint(out, static_cast<uint64_t>(device.remembered ? device.remembered->until : 0));
  if (device.remembered) {
    out += device.remembered->secret_hash;
    AppendVarint(out, static_cast<uint64_t>(device.remembered->sealed_at));
    AppendSized(out, device.remembered->sealed);
  }
  AppendVarint(out, device.resumed_auth);
  AppendVarint(out, device.updates_forgotten);
  for (const SessionDevice::Update& update : device.updates) {
    AppendSized(out, update.name);
    AppendVarint(out, update.version);
  }
  if (device.skipped_at == 0 && device.reused_at == 0) return;
  std::string last;
  AppendVarint(last, static_cast<uint64_t>(device.skipped_at));
  if (device.reused_at != 0) AppendVarint(last, static_cast<uint64_t>(device.reused_at));
  AppendSized(out, last);
}

}  // namespace

SessionDevice SessionDevice::Read(std::string_view bytes) {
  SessionDevice device;
  ByteReader in(bytes);
  for (auto left = in.Int<uint8_t>(); left > 0 && device.addresses.size() < kAddressesMax; --left) {
    const Address address{in.Sized(), static_cast<TimeMs>(in.Varint() % kDeadlineMax)};
    if (in.ok()) device.addresses.push_back(address);
  }
  const auto form = static_cast<DeviceForm>(in.Int<uint8_t>());
  device.is_bound = form != DeviceForm::kUnbound;
  if (device.is_bound) {
    Binding binding{.id_hash = in.Bytes(kSecretBytes), .nonce = in.Bytes(kSecretBytes)};
    for (Cookie& cookie : binding.cookies) cookie = {in.Bytes(kSecretBytes), in.Int<TimeMs>()};
    binding.key = form == DeviceForm::kBoundAndExtended ? in.Sized() : in.Bytes(in.left());
    if (in.ok()) device.binding = binding;
  }
  if (in.left() > 0) ReadExtension(in, device);
  return device;
}

std::string SessionDevice::EncodeForHistory() const {
  if (!is_listed() && reused_at == 0) return {};
  SessionDevice kept;
  kept.addresses = addresses;
  kept.is_bound = is_bound;
  kept.reused_at = reused_at;
  // An extension can only follow a binding, so a blank one takes the place of the secrets.
  static constexpr char kBlank[kSecretBytes] = {};
  const std::string_view blank(kBlank, kSecretBytes);
  if (is_bound && kept.is_extended()) kept.binding = {blank, blank, {{{blank, 0}, {blank, 0}}}};
  return kept.Encode();
}

std::string SessionDevice::Encode() const {
  DCHECK(addresses.size() <= kAddressesMax && (is_bound || !binding));
  DCHECK(!is_extended() || is_bound == binding.has_value());
  std::string out(1, static_cast<char>(addresses.size()));
  for (const Address& address : addresses) {
    AppendSized(out, address.binary);
    AppendVarint(out, static_cast<uint64_t>(address.used));
  }
  if (is_bound)
    out += static_cast<char>(is_extended() ? DeviceForm::kBoundAndExtended : DeviceForm::kBound);
  else if (is_extended())
    out += static_cast<char>(DeviceForm::kUnbound);
  if (binding) {
    out.append(binding->id_hash).append(binding->nonce);
    for (const Cookie& cookie : binding->cookies) {
      out += cookie.hash;
      AppendInt(out, cookie.until);
    }
    if (is_extended()) AppendVarint(out, binding->key.size());
    out += binding->key;
  }
  if (is_extended()) AppendExtension(out, *this);
  return out;
}

}  // namespace cloakroom
