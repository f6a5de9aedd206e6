#include "client/cli/copy_in/key_states.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>

#include "store/base/hash.h"
#include "store/base/number.h"

namespace cloakroom::copy_in {
namespace {

// Expiry times count as equal within this tolerance, which covers the latency of both sides.
constexpr TimeMs kSameExpiryMs = 5000;
// The target shortens TTLs of thousands of years, so all above a century count as equal.
constexpr TimeMs kTtlMsMax = TimeMs{100} * 365 * 86'400'000;
// Of a longer collection, only the length is compared.
constexpr int64_t kElementsMax = 10'000;

/// The commands that read a type. The key follows the first argument of each.
struct TypeReads {
  std::string_view type;
  std::string_view length;
  std::array<std::string_view, 4> value;
  size_t growth;  // see Query
};
// Redis packs numbers, may compress a list, and stores a stream's repeated field names once.
constexpr TypeReads kReads[] = {
    {"string", "STRLEN", {"GET"}, 1},
    {"hash", "HLEN", {"HGETALL"}, 8},
    {"set", "SCARD", {"SMEMBERS"}, 8},
    {"list", "LLEN", {"LRANGE", "0", "-1"}, 100},
    {"zset", "ZCARD", {"ZRANGE", "0", "-1", "WITHSCORES"}, 8},
    {"stream", "XLEN", {"XRANGE", "-", "+"}, 100},
};

TimeMs MonotonicMs() { return UvClock().MonotonicUs() / 1000; }

const TypeReads* ReadsOf(const KeyState& state) {
  const auto* const found = std::ranges::find(kReads, state.type, &TypeReads::type);
  return found == std::end(kReads) ? nullptr : found;
}

/// Hashes a reply with everything in it, in order, and adds the size of its strings to `bytes`.
uint64_t HashReply(const redisReply& reply, uint64_t seed, size_t& bytes) {
  bytes += reply.len;
  seed = HashBytes(TextIn(reply), seed + 1 + reply.elements);
  for (const redisReply* const part : PartsOf(reply)) seed = HashReply(*part, seed, bytes);
  return seed;
}

/// Computes a digest that depends neither on the order of a hash or set, nor on how a server prints
/// scores.
void TakeValue(const redisReply& reply, KeyState& state) {
  const auto parts = PartsOf(reply);
  // A hash exists until its last expired field is freed.
  if (state.type == "hash" && parts.empty()) state.exists = false;
  uint64_t digest = 0;
  if (state.type == "set") {
    for (const redisReply* const member : parts) digest += HashReply(*member, 0, state.bytes);
  } else if (state.type == "hash") {
    for (size_t i = 1; i < parts.size(); i += 2)
      digest += HashReply(*parts[i], HashReply(*parts[i - 1], 0, state.bytes), state.bytes);
  } else if (state.type == "zset") {
    for (size_t i = 1; i < parts.size(); i += 2) {
      double score = 0;
      if (!ParseLooseDouble(TextIn(*parts[i]), score) || score == 0) score = 0;  // also for -0
      digest += HashReply(*parts[i - 1], std::bit_cast<uint64_t>(score), state.bytes);
    }
  } else if (!TextIn(reply).starts_with("HYLL")) {  // each server encodes a HyperLogLog by itself
    digest = HashReply(reply, 0, state.bytes);
  }
  state.digest = digest;
}

/// Adds to the digest each group's name, position and number of pending entries, from XINFO GROUPS.
/// Its other fields depend on the server's version, or on reads that are not replicated.
void TakeGroups(const redisReply& reply, KeyState& state) {
  for (const redisReply* const group : PartsOf(reply)) {
    const auto fields = PartsOf(*group);
    uint64_t digest = 0;
    for (size_t i = 1; i < fields.size(); i += 2) {
      const std::string_view name = TextIn(*fields[i - 1]);
      if (name == "name" || name == "last-delivered-id")
        digest = HashReply(*fields[i], digest, state.bytes);
      if (name == "pending") digest += static_cast<uint64_t>(fields[i]->integer);
    }
    state.groups += digest;
  }
}

using Ask = FunctionRef<Result<void>(std::span<const Query> queries, TakeReply take)>;

/// Reads the keys on one side. `has_value` says whether to read the whole value of a sampled key.
Result<std::vector<KeyState>> ReadSide(std::span<const std::string> keys, size_t sampled, Ask ask,
                                       Ask ask_for_values,
                                       FunctionRef<bool(size_t, const KeyState&)> has_value) {
  std::vector<KeyState> states(keys.size());
  std::vector<Query> queries;
  for (const std::string& key : keys) queries.push_back({queries.size(), key, {"PTTL", key}});
  for (size_t i = 0; i < sampled; ++i) queries.push_back({i, keys[i], {"TYPE", keys[i]}});
  TRY_VOID(ask(queries, [&](size_t i, const redisReply& reply) {
    if (reply.type != REDIS_REPLY_INTEGER) {
      states[i].type = TextIn(reply);
    } else {
      states[i].exists = reply.integer != -2;
      if (reply.integer >= 0)
        states[i].expires_ms = MonotonicMs() + std::min<TimeMs>(reply.integer, kTtlMsMax);
    }
    return Result<void>();
  }));

  queries.clear();
  for (size_t i = 0; i < sampled; ++i) {
    if (const TypeReads* const reads = ReadsOf(states[i]))
      queries.push_back({i, keys[i], {reads->length, keys[i]}});
    if (states[i].type == "stream") queries.push_back({i, keys[i], {"XINFO", "GROUPS", keys[i]}});
  }
  TRY_VOID(ask(queries, [&](size_t i, const redisReply& reply) {
    if (reply.type == REDIS_REPLY_INTEGER)
      states[i].length = reply.integer;
    else
      TakeGroups(reply, states[i]);
    return Result<void>();
  }));

  queries.clear();
  for (size_t i = 0; i < sampled; ++i) {
    const TypeReads* const reads = ReadsOf(states[i]);
    if (reads == nullptr || !has_value(i, states[i])) continue;
    ArgList args(reads->value.begin(), std::ranges::find(reads->value, ""));
    args.insert(args.begin() + 1, keys[i]);
    queries.push_back({i, keys[i], std::move(args), reads->growth});
  }
  TRY_VOID(ask_for_values(queries, [&](size_t i, const redisReply& reply) {
    TakeValue(reply, states[i]);
    return Result<void>();
  }));
  return states;
}

/// Like Source::Ask, for the target.
Result<void> AskTarget(Peer& target, uint32_t db, std::span<const Query> queries, TakeReply take) {
  if (queries.empty()) return {};
  target.Select(db);
  for (const Query& query : queries) target.Add(query.args);
  Result<void> done;
  for (const Query& query : queries) {
    TRY(const ReplyPtr reply, target.Next());
    if (!done) continue;
    done = IsAnswer(*reply) ? take(query.index, *reply) : target.Refusal(*reply);
  }
  return done;
}

}  // namespace

Result<std::vector<KeyStates>> ReadKeyStates(SourceReader& source, Peer& target, uint32_t db,
                                             std::span<const std::string> keys, size_t sampled) {
  const auto ask_source = [&](std::span<const Query> queries, TakeReply take) {
    return source.source().Ask(db, queries, take);
  };
  const auto ask_for_values = [&](std::span<const Query> queries, TakeReply take) {
    return source.AskForValues(db, queries, source.load().window_bytes(), take);
  };
  TRY(std::vector<KeyState> originals,
      ReadSide(keys, sampled, ask_source, ask_for_values, [](size_t, const KeyState& state) {
        return state.type == "string" || state.length <= kElementsMax;
      }));
  const auto ask_target = [&](std::span<const Query> queries, TakeReply take) {
    return AskTarget(target, db, queries, take);
  };
  TRY(std::vector<KeyState> copies,
      ReadSide(keys, sampled, ask_target, ask_target,
               [&](size_t i, const KeyState&) { return originals[i].digest.has_value(); }));
  std::vector<KeyStates> states;
  states.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    states.push_back({std::move(originals[i]), std::move(copies[i])});
  return states;
}

Difference Compare(const KeyState& original, const KeyState& copy, TimeMs skew_ms,
                   bool fields_expire) {
  if (!original.exists) return Difference::kNone;
  if (!copy.exists) {
    const bool expiring =
        original.expires_ms &&
        *original.expires_ms + std::min<TimeMs>(skew_ms, 0) < MonotonicMs() + kSameExpiryMs;
    return expiring ? Difference::kNone : Difference::kMissing;
  }
  if (!original.type.empty() && !copy.type.empty()) {
    const bool same =
        original.digest && copy.digest
            ? original.digest == copy.digest
            : original.length == copy.length || (fields_expire && original.type == "hash");
    if (!same || original.type != copy.type || original.groups != copy.groups)
      return Difference::kValue;
  }
  if (!original.expires_ms && !copy.expires_ms) return Difference::kNone;
  if (!original.expires_ms || !copy.expires_ms) return Difference::kTtl;
  const TimeMs later_ms = *copy.expires_ms - *original.expires_ms;
  return std::min(std::abs(later_ms), std::abs(later_ms - skew_ms)) <= kSameExpiryMs
             ? Difference::kNone
             : Difference::kTtl;
}

}  // namespace cloakroom::copy_in
