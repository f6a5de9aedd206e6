#include "store/operations/sessions/session_match.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string>

namespace cloakroom {
namespace {

constexpr size_t kMetaConditionsMax = 16;

std::string InLowerCase(std::string_view text) {
  return absl::AsciiStrToLower({text.data(), text.size()});
}

/// A "remember me" login dates from its password check, and an anonymous session from its creation.
TimeMs LoginTime(const SessionView& session) {
  return session.anonymous() ? session.created : std::min(session.auth_at, session.abs_start);
}

}  // namespace

Result<SessionMatch> SessionMatch::Of(const Conditions& conditions) {
  SessionMatch match;
  if (conditions.ip) match.ip_ = IpRange::Parse(*conditions.ip);
  if (conditions.ip && !match.ip_)
    return Fail(Code::kInvalid, "IP must be an address or a range, such as 192.0.2.0/24");
  if (conditions.agent) {
    TRY(match.agent_, Glob::Parse(InLowerCase(*conditions.agent)));
  }
  if (conditions.meta.size() > 2 * kMetaConditionsMax)
    return Fail(Code::kOutOfRange, "META {}, must be 0 to {}", conditions.meta.size() / 2,
                kMetaConditionsMax);
  match.before_ = conditions.before;
  match.meta_ = conditions.meta;
  return match;
}

bool SessionMatch::Matches(const SessionSpace& space, const SessionView& session) const {
  if (before_ && LoginTime(session) >= *before_) return false;
  size_t unmet = (agent_ ? 1 : 0) + meta_.size() / 2;
  bool has_address = !ip_;
  if (unmet == 0 && has_address) return true;
  ForEachMeta(session, *space.NamespaceOf(session).names, [&](const SessionItem& item) {
    if (ip_ && item.name == kAddressMeta) has_address |= ip_->ContainsAny(item.value);
    if (ip_ && item.name == kDeviceMeta)
      for (const SessionDevice::Address& address : SessionDevice::Read(item.value).addresses)
        has_address |= ip_->ContainsAny(BinaryAddressText(address.binary));
    if (agent_ && item.name == "agent" && agent_->Matches(InLowerCase(item.value))) --unmet;
    for (size_t i = 0; i < meta_.size(); i += 2)
      if (item.name == meta_[i] && item.value == meta_[i + 1]) --unmet;
  });
  return unmet == 0 && has_address;
}

}  // namespace cloakroom
