#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/sessions/session_space.h"
#include "store/sessions/value/rotated_token.h"
#include "store/sessions/value/session_shape.h"

namespace cloakroom {

/// Loads the output of a SessionCapture into an empty SessionSpace, as part of a
/// KeyspaceLoader. Rebuilds derived data: the user index, counts and timer wheel. The input is
/// untrusted and fully validated. After an error the space must be discarded.
///   errors  kDamaged  with the reason
class SessionLoader {
 public:
  SessionLoader(SessionSpace& space, TimeMs time) : space_(space), time_(time) {}
  ~SessionLoader();
  SessionLoader(const SessionLoader&) = delete;
  SessionLoader& operator=(const SessionLoader&) = delete;

  void SetSerial(uint64_t serial);
  [[nodiscard]] Result<void> AddNamespace(uint32_t id, std::string_view name,
                                          const SessionPolicy* policy);
  [[nodiscard]] Result<void> SetBinding(uint32_t id, DatabaseBinding binding);

  /// A SessionShape. `ns` is the namespace's id in the capture.
  struct Shape {
    uint32_t ns = 0;
    uint64_t idle_ms = 0;
    uint64_t abs_ms = 0;
    uint32_t meta_count = 0;
    std::span<const std::string_view> names;  // of meta, then of fields
    bool is_shared = false;                   // whether it was shared when it was captured
  };
  /// Adds a shape for the sessions that follow. Shapes are numbered from 1.
  [[nodiscard]] Result<void> AddShape(const Shape& shape);
  /// Removes the most recently added shape.
  void DropShape();
  [[nodiscard]] size_t shapes() const { return shapes_.size(); }

  struct Session {
    SessionKey key;
    TimeMs deadline = 0;
    uint64_t shape = 0;                     // the number of its shape
    uint8_t flags = 0;                      // those of SessionView
    std::string_view body;                  // see SessionBody
    std::span<const RotatedToken> rotated;  // one for each key in the body; `session` is set by Add
  };
  /// Takes about 400 ns, mostly for cache misses in the index, and less if keys are in slot order.
  [[nodiscard]] Result<void> Add(const Session& session);
  [[nodiscard]] Result<void> AddTombstone(const SessionKey& key, TimeMs until,
                                          const RotatedToken* rotated = nullptr);
  [[nodiscard]] Result<void> AddEnded(std::string_view record);
  [[nodiscard]] Result<void> AddUserRevoked(uint32_t ns, std::string_view user, TimeMs at,
                                            TimeMs until);

 private:
  struct Loaded {
    uint32_t ns = 0;
    uint32_t id = 0;          // holds a reference to the space's shape; 0: not shared
    std::string description;  // if not shared: holds a reference to each name
    uint32_t meta_count = 0;
    uint32_t field_count = 0;
    uint32_t agent_at = 0;  // the index of kAgentMeta among the meta, or meta_count
  };

  [[nodiscard]] Result<uint32_t> FindNamespace(uint32_t id) const;
  [[nodiscard]] Result<void> CheckPlace(const SessionKey& key) const;
  [[nodiscard]] Result<void> AddRotated(const Session& session, std::string_view keys);
  void UseShape(const Loaded& shape);
  /// Sets `value_` to the value of a valid body, and adds references to what that shares.
  void Encode(uint8_t flags, const Loaded& shape, std::string_view bytes, const SessionBody& body);
  void Release(const Loaded& shape);

  SessionSpace& space_;
  const TimeMs time_;
  std::vector<uint32_t> namespaces_;    // the space's id + 1, by the capture's id; 0: none
  std::unordered_set<uint32_t> named_;  // the space's ids that have been loaded
  std::vector<Loaded> shapes_;
  std::string value_;
};

}  // namespace cloakroom
