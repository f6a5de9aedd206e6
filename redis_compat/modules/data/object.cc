#include <limits>
#include <string_view>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/help_reply.h"
#include "store/collections/value_types.h"
#include "store/operations/data/string.h"

namespace cloakroom {
namespace {

/// The name of the encoding that Redis would use for the entry's value.
std::string_view EncodingName(const Entry& entry) {
  if (entry.type() == ValueType::kString) return StringEncoding(entry);
  return TypeOf(entry.type()).EncodingName(entry);
}

/// OBJECT ENCODING key -> the name of its encoding, or nil.
Result<void> ObjectEncoding(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.FindNoTouchNoEvent(ctx.Ref(args[2]));
  return entry == nullptr ? reply.Null() : reply.Bulk(EncodingName(*entry));
}

/// OBJECT IDLETIME key -> seconds since its last use, or nil.
Result<void> ObjectIdleTime(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.FindNoTouchNoEvent(ctx.Ref(args[2]));
  if (entry == nullptr) return reply.Null();
  if (ctx.access.counts_uses())
    return Fail(Code::kUnavailable,
                "An LFU maxmemory policy is selected, idle time not tracked. Please note that when "
                "switching between policies at runtime LRU and LFU data will take some time to "
                "adjust.");
  return reply.Integer(AccessClock::IdleSeconds(*entry, ctx.now));
}

/// OBJECT FREQ key -> the key's logarithmic access counter, or nil.
Result<void> ObjectFreq(CommandContext& ctx, Args args, Reply& reply) {
  const Entry* entry = ctx.FindNoTouchNoEvent(ctx.Ref(args[2]));
  if (entry == nullptr) return reply.Null();
  if (ctx.access.counts_uses()) return reply.Integer(ctx.access.Frequency(*entry, ctx.now));
  return Fail(Code::kUnavailable,
              "An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
              "that when switching between policies at runtime LRU and LFU data will take some "
              "time to adjust.");
}

/// OBJECT REFCOUNT key -> 1, or nil. Small integers return INT32_MAX, as in Redis, where they are
/// shared objects. Some clients check for that.
Result<void> ObjectRefCount(CommandContext& ctx, Args args, Reply& reply) {
  constexpr int64_t kShared = std::numeric_limits<int32_t>::max();
  constexpr size_t kSharedDigitsMax = 4;  // Redis shares the integers 0 to 9999
  const Entry* entry = ctx.FindNoTouchNoEvent(ctx.Ref(args[2]));
  if (entry == nullptr) return reply.Null();
  const bool shared = entry->type() == ValueType::kString &&
                      entry->plain_size() <= kSharedDigitsMax && StringEncoding(*entry) == "int" &&
                      !entry->value().starts_with('-');
  return reply.Integer(shared ? kShared : 1);
}

/// OBJECT HELP -> a description of each subcommand.
Result<void> ObjectHelp(CommandContext&, Args, Reply& reply) {
  return ReplyHelp(reply, "OBJECT",
                   {{"ENCODING <key>", "The name of the encoding that the value has."},
                    {"FREQ <key>", "How often the key is used, where a policy counts that."},
                    {"IDLETIME <key>", "Seconds since the key was last used."},
                    {"REFCOUNT <key>", "How many references the value has."}});
}

constexpr KeyRange kKey{2, 2, 1, "RO"};

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kObjectSubcommands[] = {
    {"encoding", 3, kReadonly, kKey, "keyspace", "generic", "2.2.3",
     "Returns how a value is encoded", "key", ObjectEncoding, kTipVaries},
    {"freq", 3, kReadonly, kKey, "keyspace", "generic", "4.0.0", "Returns how often a key is used",
     "key", ObjectFreq, kTipVaries},
    {"help", 2, kLoading | kStale, kNoKeys, "keyspace", "generic", "6.2.0", "Lists the subcommands",
     "", ObjectHelp},
    {"idletime", 3, kReadonly, kKey, "keyspace", "generic", "2.2.3",
     "Returns the seconds since the last use of a key", "key", ObjectIdleTime, kTipVaries},
    {"refcount", 3, kReadonly, kKey, "keyspace", "generic", "2.2.3",
     "Returns how many references a value has", "key", ObjectRefCount, kTipVaries},
};

constexpr CommandSpec kObject[] = {
    ContainerRow("object", "generic", "2.2.3", "Shows how a value is stored", kObjectSubcommands),
};

}  // namespace

void RegisterObject(Registry& registry) { registry.Add(kObject); }

}  // namespace cloakroom
