#include "store/uv/uv_resolver.h"

#include <netdb.h>
#include <pthread.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <memory>
#include <mutex>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kLookupStackBytes = size_t{1} << 20;
constexpr TimeMs kHeadStartMs = 250;
constexpr TimeMs kDeadHeadStartMs = 10;

std::string_view AddressBytes(const sockaddr_storage& address) {
  return {reinterpret_cast<const char*>(&address), sizeof address};
}

bool HasAddress(const HostAddresses& addresses, const sockaddr_storage& address) {
  return std::ranges::count(addresses, AddressBytes(address), AddressBytes) > 0;
}

/// The state that a DNS lookup shares with its thread, which may outlive the event loop.
struct Question {
  std::string host;
  UvResolver::LookUp look_up = nullptr;
  std::mutex mutex;
  uv_async_t* wake = nullptr;  // Wakes the event loop, or is nullptr once the lookup is closed.
  Result<HostAddresses> answer;
};

void* AnswerQuestion(void* given) {
  const std::unique_ptr<std::shared_ptr<Question>> share(
      static_cast<std::shared_ptr<Question>*>(given));
  Question& question = **share;
  Result<HostAddresses> answer = question.look_up(question.host);
  const std::lock_guard lock(question.mutex);
  question.answer = std::move(answer);
  if (question.wake != nullptr) uv_async_send(question.wake);
  return nullptr;
}

/// Starts a detached thread for a DNS lookup. Returns 0 or an error number.
int StartAnswering(const std::shared_ptr<Question>& question) {
  pthread_attr_t options;
  CHECK(pthread_attr_init(&options) == 0);
  CHECK(pthread_attr_setdetachstate(&options, PTHREAD_CREATE_DETACHED) == 0);
  CHECK(pthread_attr_setstacksize(&options, kLookupStackBytes) == 0);
  auto* const share = new std::shared_ptr<Question>(question);
  pthread_t thread{};
  const int error = pthread_create(&thread, &options, AnswerQuestion, share);
  if (error != 0) delete share;
  pthread_attr_destroy(&options);
  return error;
}

}  // namespace

std::optional<sockaddr_storage> NumericAddress(const std::string& host) {
  sockaddr_storage out{};
  if (uv_ip4_addr(host.c_str(), 0, reinterpret_cast<sockaddr_in*>(&out)) == 0) return out;
  // libuv would drop a numeric IPv6 scope id.
  if (host.find('%') == std::string::npos &&
      uv_ip6_addr(host.c_str(), 0, reinterpret_cast<sockaddr_in6*>(&out)) == 0)
    return out;
  return std::nullopt;
}

sockaddr_storage WithPort(sockaddr_storage address, uint16_t port) {
  if (address.ss_family == AF_INET6)
    reinterpret_cast<sockaddr_in6*>(&address)->sin6_port = htons(port);
  else
    reinterpret_cast<sockaddr_in*>(&address)->sin_port = htons(port);
  return address;
}

Result<HostAddresses> LookUpNow(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  // Unlike getaddrinfo, libuv accepts non-ASCII host names. Without a callback it runs
  // synchronously, and uses the loop only to count requests.
  uv_loop_t unused{};
  uv_getaddrinfo_t request{};
  if (const int failed = uv_getaddrinfo(&unused, &request, nullptr, host.c_str(), nullptr, &hints);
      failed != 0)
    return Fail(Code::kUnavailable, std::string_view(uv_strerror(failed)));
  addrinfo* const found = request.addrinfo;
  HostAddresses addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next)
    std::memcpy(&addresses.emplace_back(), each->ai_addr, each->ai_addrlen);
  uv_freeaddrinfo(found);
  return addresses;
}

struct UvResolver::Lookup {
  UvResolver& resolver;
  const uint64_t began_ms;
  const std::shared_ptr<Question> question = std::make_shared<Question>();
  uv_async_t wake{};

  /// Returns the lookup's result, if the thread has finished. The object deletes itself later.
  Result<HostAddresses> Close() {
    const std::lock_guard lock(question->mutex);
    question->wake = nullptr;
    uv_close(reinterpret_cast<uv_handle_t*>(&wake),
             [](uv_handle_t* closed) { delete static_cast<Lookup*>(closed->data); });
    return std::move(question->answer);
  }
};

UvResolver::~UvResolver() {
  for (const auto& [host, lookup] : running_) static_cast<void>(lookup->Close());
}

Result<uint64_t> UvResolver::Resolve(const std::string& host, Done done) {
  const size_t running = running_.count(host);
  const auto age_ms = [&] {
    return uv_now(loop_.raw()) - std::prev(running_.upper_bound(host))->second->began_ms;
  };
  if (running == 0 || (running < kLookupsMax && age_ms() >= running * again_ms_))
    TRY_VOID(Begin(host));
  waiting_.emplace(++tickets_, Waiting{host, std::move(done)});
  return tickets_;
}

HostAddresses UvResolver::RoundRobin(const std::string& host, HostAddresses found) const {
  const auto used = used_.find(host);
  if (used == used_.end()) return found;
  const auto last = std::ranges::find(found, AddressBytes(used->second.last), AddressBytes);
  if (last != found.end()) std::rotate(found.begin(), std::next(last), found.end());
  return found;
}

void UvResolver::RecordUsed(const std::string& host, const HostAddresses& tried, size_t winner) {
  Used& used = used_[host];
  HostAddresses dead;
  for (size_t i = 0; i < tried.size(); ++i)
    if (i < winner || (i > winner && HasAddress(used.dead, tried[i]))) dead.push_back(tried[i]);
  used = {tried[winner], std::move(dead)};
}

TimeMs UvResolver::HeadStartMs(const std::string& host, const sockaddr_storage& address) const {
  const auto used = used_.find(host);
  return used != used_.end() && HasAddress(used->second.dead, address) ? kDeadHeadStartMs
                                                                       : kHeadStartMs;
}

Result<void> UvResolver::Begin(const std::string& host) {
  auto* const lookup = new Lookup{.resolver = *this, .began_ms = uv_now(loop_.raw())};
  lookup->wake.data = lookup;
  const auto woken = [](uv_async_t* wake) {
    auto* const ended = static_cast<Lookup*>(wake->data);
    ended->resolver.Ended(*ended);
  };
  CHECK(uv_async_init(loop_.raw(), &lookup->wake, woken) == 0);
  lookup->question->host = host;
  lookup->question->look_up = look_up_;
  lookup->question->wake = &lookup->wake;
  if (const int error = StartAnswering(lookup->question); error != 0) {
    static_cast<void>(lookup->Close());
    return Fail(Code::kUnavailable, "no thread to look up the name: {}", std::strerror(error));
  }
  running_.emplace(host, lookup);
  return {};
}

void UvResolver::Ended(Lookup& lookup) {
  std::erase_if(running_, [&lookup](const auto& each) { return each.second == &lookup; });
  const Result<HostAddresses> found = lookup.Close();
  // Collect the tickets first, because a callback may cancel other lookups or start new ones.
  std::vector<uint64_t> tickets;
  for (const auto& [ticket, waiting] : waiting_)
    if (waiting.host == lookup.question->host) tickets.push_back(ticket);
  for (const uint64_t ticket : tickets)
    if (const auto taken = waiting_.extract(ticket)) taken.mapped().done(found);
}

}  // namespace cloakroom
