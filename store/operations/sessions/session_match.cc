#include "store/operations/sessions/session_match.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string>

#include "store/base/coding.h"
#include "store/rows/folding.h"
#include "store/sessions/event_observer.h"

namespace cloakroom {
namespace {

constexpr size_t kMetaConditionsMax = 16;
// Folding is slow, so a search ignores longer labels.
constexpr size_t kLabelBytesMax = 1024;

std::string InLowerCase(std::string_view text) {
  return absl::AsciiStrToLower({text.data(), text.size()});
}

}  // namespace

TimeMs LoginTime(const SessionView& session) {
  return session.anonymous() ? session.created : std::min(session.auth_at, session.abs_start);
}

Result<SessionMatch> SessionMatch::Of(const Conditions& conditions) {
  SessionMatch match;
  if (conditions.ip) match.ip_ = IpRange::Parse(*conditions.ip);
  if (conditions.ip && !match.ip_)
    return Fail(Code::kInvalid, "IP must be an address or a range, such as 192.0.2.0/24");
  if (conditions.agent) {
    TRY(match.agent_, Glob::Parse(InLowerCase(*conditions.agent)));
  }
  if (const auto label = conditions.label) {
    if (label->empty() || label->size() > kLabelBytesMax)
      return Fail(Code::kOutOfRange, "LABEL has {} bytes, must be 1 to {}", label->size(),
                  kLabelBytesMax);
    match.label_ = FoldLabel(*label);
  }
  if (conditions.meta.size() > 2 * kMetaConditionsMax)
    return Fail(Code::kOutOfRange, "META {}, must be 0 to {}", conditions.meta.size() / 2,
                kMetaConditionsMax);
  match.before_ = conditions.before;
  match.since_ = conditions.since;
  match.meta_ = conditions.meta;
  match.acting_ = conditions.acting;
  return match;
}

bool SessionMatch::Matches(const SessionSpace& space, const SessionView& session) const {
  if (!IsInPeriod(LoginTime(session))) return false;
  if (!reads_meta()) return true;
  Met met;
  ForEachMeta(session, *space.NamespaceOf(session).names,
              [&](const SessionItem& item) { Test(item.name, item.value, met); });
  return IsComplete(met);
}

bool SessionMatch::Matches(const EndedSession& record) const {
  if (!IsInPeriod(record.created)) return false;
  Met met;
  for (ByteReader meta(record.meta); meta.left() > 0;) {
    const std::string_view name = meta.Sized();
    Test(name, meta.Sized(), met);
  }
  return IsComplete(met);
}

bool SessionMatch::IsInPeriod(TimeMs login) const {
  return (!before_ || login < *before_) && (!since_ || login >= *since_);
}

bool SessionMatch::HasAddress(std::string_view name, std::string_view value) const {
  if (name == kAddressMeta) return ip_->ContainsAny(value);
  if (name != kDeviceMeta) return false;
  return std::ranges::any_of(SessionDevice::Read(value).addresses, [this](const auto& address) {
    return ip_->ContainsAny(BinaryAddressText(address.binary));
  });
}

void SessionMatch::Test(std::string_view name, std::string_view value, Met& met) const {
  if (ip_ && HasAddress(name, value)) met.has_address = true;
  if (agent_ && name == kAgentMeta && agent_->Matches(InLowerCase(value))) ++met.count;
  if (label_ && name == kUserLabelMeta && value.size() <= kLabelBytesMax &&
      FoldLabel(value).find(*label_) != std::string::npos)
    ++met.count;
  if (acting_ && name == kActingAsMeta && !value.empty()) ++met.count;
  for (size_t i = 0; i < meta_.size(); i += 2)
    if (name == meta_[i] && value == meta_[i + 1]) ++met.count;
}

bool SessionMatch::IsComplete(const Met& met) const {
  return (!ip_ || met.has_address) &&
         met.count == (agent_ ? 1 : 0) + (label_ ? 1 : 0) + (acting_ ? 1 : 0) + meta_.size() / 2;
}

}  // namespace cloakroom
