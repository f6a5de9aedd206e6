#include "store/sessions/namespaces.h"

#include <algorithm>

#include "store/base/check.h"

namespace cloakroom {
namespace {

const Revocation* FirstOf(const std::vector<Revocation>& revocations, uint64_t serial) {
  auto it = std::ranges::upper_bound(revocations, serial, {}, &Revocation::serial);
  while (it != revocations.end() && std::ranges::binary_search(it->spared, serial)) ++it;
  return it == revocations.end() ? nullptr : &*it;
}

}  // namespace

SessionCounters& SessionCounters::operator+=(const SessionCounters& other) {
  created += other.created;
  destroyed += other.destroyed;
  expired += other.expired;
  evicted += other.evicted;
  revoked += other.revoked;
  reuse += other.reuse;
  logins += other.logins;
  logouts += other.logouts;
  refused += other.refused;
  return *this;
}

const Revocation* Namespace::Covering(std::string_view user, uint64_t serial) const {
  if (revocations.empty() && user_revocations.empty()) [[likely]]
    return nullptr;
  const Revocation* first = FirstOf(revocations, serial);
  const auto it = user_revocations.find(user);
  if (it == user_revocations.end()) return first;
  const Revocation* const of_user = FirstOf(it->second, serial);
  if (first == nullptr || (of_user != nullptr && of_user->serial < first->serial)) return of_user;
  return first;
}

Namespaces::Namespaces(uint64_t seed) : seed_(seed), ids_(0, KeyedHash{seed}), shapes_(seed) {
  Make(kDefaultNamespace).policy.emplace();
}

Namespace& Namespaces::Make(std::string_view name) {
  if (const auto it = ids_.find(name); it != ids_.end()) return *by_id_[it->second];
  if (free_.empty()) {
    free_.push_back(static_cast<uint32_t>(by_id_.size()));
    by_id_.emplace_back();
  }
  const uint32_t id = free_.back();
  free_.pop_back();
  by_id_[id] = std::make_unique<Namespace>();
  by_id_[id]->name = name;
  by_id_[id]->id = id;
  by_id_[id]->names = std::make_unique<FieldNames>(seed_);
  ids_.emplace(by_id_[id]->name, id);
  by_name_.emplace(by_id_[id]->name, id);
  return *by_id_[id];
}

const Namespace* Namespaces::Find(std::string_view name) const {
  const auto it = ids_.find(name);
  return it == ids_.end() ? nullptr : by_id_[it->second].get();
}

const SessionPolicy& Namespaces::PolicyOf(const Namespace* ns) const {
  return ns != nullptr && ns->policy ? *ns->policy : *by_id_[0]->policy;
}

void Namespaces::SetPolicy(std::string_view name, const SessionPolicy& policy, TimeMs time) {
  Namespace& changed = Make(name);
  const auto remember = [&](Namespace& ns) {
    const SessionPolicy& old = PolicyOf(&ns);
    const bool keeps_preset = policy.preset == old.preset;
    ns.findings.has_longer_idle &=
        keeps_preset && policy.is_idle_chosen && policy.idle_ms <= old.idle_ms;
    ns.findings.has_longer_abs &=
        keeps_preset && policy.is_abs_chosen && policy.abs_ms <= old.abs_ms;
    const TimeMs before = old.tombstone_ms;
    if (before == policy.tombstone_ms) return;
    has_past_tombstones_ = true;
    if (!ns.past_tombstones.empty() && ns.past_tombstones.back().until == time) return;
    ns.past_tombstones.push_back({time, before});
  };
  if (changed.id == 0)
    ForEach([&](Namespace& ns) {
      if (&ns == &changed || !ns.policy) remember(ns);
    });
  else
    remember(changed);
  LoadPolicy(changed, policy);
}

void Namespaces::LoadPolicy(Namespace& ns, const SessionPolicy& policy) {
  ns.policy = policy;
  has_acks_ = has_acks_ || policy.ack != PolicyAck::kServer;
}

const SessionPolicy& Namespaces::MostReplicas() const {
  const SessionPolicy* most = &PolicyOf(nullptr);
  ForEach([&](const Namespace& ns) {
    if (ns.policy && ns.policy->ack_replicas > most->ack_replicas) most = &*ns.policy;
  });
  return *most;
}

void Namespaces::SetBinding(Namespace& ns, DatabaseBinding binding) {
  ns.binding = binding;
  if (binding != DatabaseBinding::kUnbound) ns.findings.second_db.reset();
  if (IsDecided(binding) && binding != common_binding_)
    common_binding_ = IsDecided(common_binding_) ? DatabaseBinding::kLifted : binding;
}

void Namespaces::RecordDatabase(const Namespace& ns, uint32_t db) const {
  NamespaceFindings& findings = ns.findings;
  if (!findings.first_db) findings.first_db = db;
  if (findings.first_db == db || findings.second_db) [[likely]]
    return;
  findings.second_db = db;
  with_findings_.insert(ns.id);
}

void Namespaces::RecordTimeouts(const Namespace& ns, TimeMs idle_ms, TimeMs abs_ms) const {
  const SessionPolicy& policy = PolicyOf(&ns);
  const bool longer_idle = policy.is_idle_chosen && std::min(idle_ms, abs_ms) > policy.idle_ms;
  const bool longer_abs = policy.is_abs_chosen && abs_ms > policy.abs_ms;
  if ((!longer_idle && !longer_abs) || policy.preset == PolicyPreset::kEnforce) [[likely]]
    return;
  ns.findings.has_longer_idle |= longer_idle;
  ns.findings.has_longer_abs |= longer_abs;
  with_findings_.insert(ns.id);
}

void Namespaces::ForgetFindings() const {
  for (const uint32_t id : std::exchange(with_findings_, {})) At(id).findings = {};
}

void Namespaces::CountScattered(const SessionView& session, int change) {
  if (session.anonymous() || SlotOf(session.user) == SessionKey::FromBytes(session.key).slot())
    return;
  Namespace& ns = At(session.ns);
  if (change > 0 && ns.scattered++ == 0) with_scattered_.insert(ns.name);
  if (change < 0 && --ns.scattered == 0) with_scattered_.erase(ns.name);
}

TimeMs Namespaces::TombstoneAt(const Namespace& ns, TimeMs deadline) const {
  for (const Namespace::PastTombstone& past : ns.past_tombstones)
    if (deadline <= past.until) return past.tombstone_ms;
  return PolicyOf(&ns).tombstone_ms;
}

void Namespaces::ForgetPastTombstones(TimeMs now) {
  if (!has_past_tombstones_) [[likely]]
    return;
  has_past_tombstones_ = false;
  ForEach([&](Namespace& ns) {
    // A later op in this millisecond may still make a session expire at `now`.
    std::erase_if(ns.past_tombstones, [&](const auto& past) { return past.until < now; });
    if (!ns.past_tombstones.empty()) has_past_tombstones_ = true;
  });
}

std::unique_ptr<Namespaces> Namespaces::Flush() {
  auto old = std::make_unique<Namespaces>(seed_);
  std::swap(ids_, old->ids_);
  std::swap(by_name_, old->by_name_);
  std::swap(by_id_, old->by_id_);
  std::swap(free_, old->free_);
  std::swap(shapes_, old->shapes_);
  with_scattered_.clear();
  with_findings_.clear();
  std::swap(has_past_tombstones_, old->has_past_tombstones_);
  old->ForEach([this](Namespace& ns) {
    ns.counters.destroyed += ns.counts.live;
    if (!ns.policy && ns.binding == DatabaseBinding::kUnrecorded) {
      freed_counters_ += ns.counters;
      return;
    }
    Namespace& fresh = Make(ns.name);
    fresh.policy = ns.policy;
    fresh.binding = ns.binding;
    fresh.counters = ns.counters;
  });
  return old;
}

void Namespaces::ForEach(FunctionRef<void(Namespace&)> visit) {
  for (const auto& ns : by_id_)
    if (ns != nullptr) visit(*ns);
}

void Namespaces::ForEach(FunctionRef<void(const Namespace&)> visit) const {
  for (const auto& ns : by_id_)
    if (ns != nullptr) visit(*ns);
}

void Namespaces::ForEachByName(FunctionRef<bool(const Namespace&)> visit) const {
  for (const auto& [name, id] : by_name_)
    if (!visit(*by_id_[id])) return;
}

size_t Namespaces::bytes() const {
  constexpr size_t kInOrderBytes = 64;  // the size of one node in the by_name_ map
  size_t bytes = shapes_.bytes();
  ForEach([&](const Namespace& ns) {
    bytes += sizeof(Namespace) + kInOrderBytes + ns.name.size() + ns.names->bytes();
  });
  return bytes;
}

}  // namespace cloakroom
