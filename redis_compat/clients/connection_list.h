#pragma once

#include <cstddef>

#include "redis_compat/clients/connection.h"

namespace cloakroom {

/// The connections in one queue of a turn, in order. It does not own them.
class ConnectionList {
 public:
  [[nodiscard]] bool empty() const { return first_ == nullptr; }
  [[nodiscard]] Connection* first() const { return first_; }

  void PushBack(Connection& connection) {
    connection.previous_in_queue = last_;
    connection.next_in_queue = nullptr;
    (last_ != nullptr ? last_->next_in_queue : first_) = &connection;
    last_ = &connection;
  }

  void PushFront(Connection& connection) {
    connection.previous_in_queue = nullptr;
    connection.next_in_queue = first_;
    (first_ != nullptr ? first_->previous_in_queue : last_) = &connection;
    first_ = &connection;
  }

  void Remove(Connection& connection) {
    Connection* const before = connection.previous_in_queue;
    Connection* const after = connection.next_in_queue;
    (before != nullptr ? before->next_in_queue : first_) = after;
    (after != nullptr ? after->previous_in_queue : last_) = before;
    connection.previous_in_queue = connection.next_in_queue = nullptr;
  }

 private:
  Connection* first_ = nullptr;
  Connection* last_ = nullptr;
};

}  // namespace cloakroom
