#pragma once

#include <vector>

#include "store/op/op_reader.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// Gets all changes, so that it can keep a copy elsewhere up to date: each op, and the ends of
/// sessions that no op names. It does not get what ends at its deadline. The functions are called
/// while the keyspace changes. They may read the databases, but apply nothing.
class ChangeObserver {
 public:
  virtual ~ChangeObserver() = default;
  /// Called before `op` is applied.
  virtual void WillApply(const Op& op) = 0;
  /// A session was destroyed, revoked or evicted. If one revocation has ended many sessions, they
  /// are reported over time: see SessionSpace::IsFreeingRevoked.
  virtual void SessionEnded(const SessionKey& key) = 0;
  /// The entry of a token changes along with its session, in any way, also by expiry. The token may
  /// be in another slot than the session, and no op need name it.
  virtual void TokenChanged(const SessionKey& /*key*/) {}
};

/// Hands on what it gets to several observers.
class ChangeObservers final : public ChangeObserver {
 public:
  void Add(ChangeObserver& observer) { observers_.push_back(&observer); }
  void Remove(ChangeObserver& observer) { std::erase(observers_, &observer); }
  [[nodiscard]] bool empty() const { return observers_.empty(); }

  void WillApply(const Op& op) override {
    for (ChangeObserver* const observer : observers_) observer->WillApply(op);
  }
  void SessionEnded(const SessionKey& key) override {
    for (ChangeObserver* const observer : observers_) observer->SessionEnded(key);
  }
  void TokenChanged(const SessionKey& key) override {
    for (ChangeObserver* const observer : observers_) observer->TokenChanged(key);
  }

 private:
  std::vector<ChangeObserver*> observers_;
};

}  // namespace cloakroom
