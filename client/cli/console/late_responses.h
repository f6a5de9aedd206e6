#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "redis_compat/http/http_connection.h"
#include "store/env/scheduler.h"

namespace cloakroom::console {

/// Keeps slow responses until their page fetches them. A browser opens only six connections to a
/// host, so a few requests that wait for a dead shard would otherwise stall all of its tabs.
class LateResponses {
 public:
  explicit LateResponses(Scheduler& scheduler) : scheduler_(scheduler) {}

  /// Returns a function that passes a prompt response on to `respond`. If there is none after a
  /// moment, `respond` gets `pending`, and the response is kept under `key` for some minutes.
  [[nodiscard]] RespondHttp Defer(const std::string& key, HttpResponse pending,
                                  RespondHttp respond);
  /// Returns the response under `key` once, or until then `pending`. An unknown key has none.
  [[nodiscard]] std::optional<HttpResponse> Fetch(const std::string& key);
  /// Drops the responses that no page has fetched.
  void Expire();

 private:
  struct Entry {
    RespondHttp respond;  // empty once it has been called
    HttpResponse response;
    std::unique_ptr<Timer> timer;
    bool is_complete = false;
    bool is_abandoned = false;
  };

  void Complete(const std::string& key, const HttpResponse& response);

  Scheduler& scheduler_;
  std::map<std::string, Entry> entries_;
};

}  // namespace cloakroom::console
