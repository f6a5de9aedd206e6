#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "tests/support/seeded_random.h"

namespace cloakroom {

/// Carries what nodes send each other. Messages take a millisecond. Unless all is calm, some are
/// lost, late or repeated. Links can be cut in one direction.
class SimCables {
 public:
  using Arrive = std::function<void()>;

  explicit SimCables(SeededRandom& random) : random_(random) {}

  void Cut(size_t from, size_t to) { cut_.emplace(from, to); }
  /// Cuts some links of `node`, to each of the others of `count` nodes unless it is spared.
  void CutSome(size_t node, size_t count, uint64_t spared_percent) {
    for (size_t other = 0; other < count; ++other) {
      if (other == node || random_.Below(100) < spared_percent) continue;
      if (random_.Below(100) < 70) cut_.emplace(node, other);
      if (random_.Below(100) < 70) cut_.emplace(other, node);
    }
  }
  void Mend() { cut_.clear(); }
  void Calm() {
    Mend();
    calm_ = true;
  }

  /// Has `arrive` called when a message from `from` gets to `to`.
  void Send(int64_t now_ms, size_t from, size_t to, const Arrive& arrive) {
    if (cut_.contains({from, to}) || (!calm_ && random_.Below(100) == 0)) return;
    for (int copies = !calm_ && random_.Below(100) == 0 ? 2 : 1; copies > 0; --copies) {
      const uint64_t delay_ms = !calm_ && random_.Below(50) == 0 ? random_.Below(600) : 1;
      messages_.emplace(now_ms + static_cast<int64_t>(delay_ms), Message{to, arrive});
    }
  }
  /// Delivers what is due.
  ///   busy_until_ms  until when a node hangs, and so its messages wait
  void Deliver(int64_t now_ms, const std::function<int64_t(size_t to)>& busy_until_ms) {
    while (!messages_.empty() && messages_.begin()->first <= now_ms) {
      Message message = std::move(messages_.begin()->second);
      messages_.erase(messages_.begin());
      const int64_t until_ms = busy_until_ms(message.to);
      if (until_ms > now_ms)
        messages_.emplace(until_ms, std::move(message));
      else
        message.arrive();
    }
  }

 private:
  struct Message {
    size_t to;
    Arrive arrive;
  };

  SeededRandom& random_;
  bool calm_ = false;
  std::multimap<int64_t, Message> messages_;  // by when they arrive
  std::set<std::pair<size_t, size_t>> cut_;   // from one node to another
};

}  // namespace cloakroom
