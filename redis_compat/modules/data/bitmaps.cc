// The bitmap commands, which treat a string as an array of bits.

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/scratch.h"
#include "redis_compat/modules/data/string_limit.h"
#include "store/operations/data/bit_fields.h"
#include "store/operations/data/bitmap.h"

namespace cloakroom {
namespace {

std::string_view BitsOf(const Entry* entry) {
  return entry == nullptr ? std::string_view() : entry->value();
}

/// Parses `arg` as an offset in units of `unit_bits`, and returns the offset in bits.
Result<uint64_t> ParseOffset(const CommandContext& ctx, std::string_view arg, int unit_bits = 1) {
  int64_t offset = 0;
  if (ParseInteger(arg, offset) && !__builtin_mul_overflow(offset, unit_bits, &offset) &&
      offset >= 0) {
    const uint64_t size = static_cast<uint64_t>(offset) / 8 + 1;
    if (size <= LengthMax(ctx, size)) return static_cast<uint64_t>(offset);
  }
  return Fail(Code::kOutOfRange, "bit offset is not an integer or out of range");
}

/// Parses the optional BYTE or BIT at argument `i`, and returns the bits per unit. The default is
/// BYTE.
Result<int> ParseUnit(Args args, size_t i) {
  if (i >= args.size() || args.Is(i, "BYTE")) return 8;
  if (args.Is(i, "BIT")) return 1;
  return Fail(Code::kInvalid, "syntax error");
}

void WriteBitFields(CommandContext& ctx, const BitFields& fields, const LocatedKey& at) {
  fields.Write(ctx.batch);
  if (fields.changed()) ctx.Notify(EventClass::kString, "setbit", at.key.bytes);
}

/// SETBIT key offset value -> the old bit.
Result<void> SetBit(CommandContext& ctx, Args args, Reply& reply) {
  constexpr std::string_view kNoBit = "bit is not an integer or out of range";
  TRY(const uint64_t offset, ParseOffset(ctx, args[2]));
  TRY(const int64_t bit, args.Integer(3, kNoBit));
  if (bit != 0 && bit != 1) return Fail(Code::kOutOfRange, "{}", kNoBit);
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, ctx.FindForWrite(key, ValueType::kString));
  const LocatedKey at{ctx.db(), key, entry};
  ctx.NotifyNew(key, entry);
  BitFields fields(at);
  const std::optional<int64_t> old = fields.Set({.offset = offset}, bit, BitOverflow::kWrap);
  WriteBitFields(ctx, fields, at);
  return reply.Integer(old.value_or(0));
}

/// GETBIT key offset -> the bit.
Result<void> GetBit(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const uint64_t offset, ParseOffset(ctx, args[2]));
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  return reply.Integer(BitAt(BitsOf(entry), offset) ? 1 : 0);
}

/// BITCOUNT key [start end [BYTE | BIT]] -> the number of bits that are set.
Result<void> BitCount(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  if (entry == nullptr) return reply.Integer(0);
  if (args.size() == 3 || args.size() > 5) return Fail(Code::kInvalid, "syntax error");
  int64_t first = 0, last = -1;
  if (args.size() > 2) {
    TRY(first, args.Integer(2));
    TRY(last, args.Integer(3));
  }
  if (first < 0 && last < first) return reply.Integer(0);
  TRY(const int unit_bits, ParseUnit(args, 4));
  const std::string_view value = entry->value();
  return reply.Integer(
      static_cast<int64_t>(CountBits(value, BitsBetween(value, first, last, unit_bits))));
}

/// BITPOS key bit [start [end [BYTE | BIT]]] -> the offset of the first such bit, or -1. Without
/// `end`, the bit after the string counts as a 0.
Result<void> BitPos(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t bit, args.Integer(2));
  if (bit != 0 && bit != 1) return Fail(Code::kInvalid, "The bit argument must be 1 or 0.");
  TRY(const Entry* entry, ctx.FindForRead(ctx.Ref(args[1]), ValueType::kString));
  if (entry == nullptr) return reply.Integer(-bit);
  if (args.size() > 6) return Fail(Code::kInvalid, "syntax error");
  int64_t first = 0, last = -1;
  if (args.size() > 3) {
    TRY(first, args.Integer(3));
  }
  TRY(const int unit_bits, ParseUnit(args, 5));
  const bool has_end = args.size() > 4;
  if (has_end) {
    TRY(last, args.Integer(4));
  }
  const BitRange range = BitsBetween(entry->value(), first, last, unit_bits);
  if (const std::optional<uint64_t> found = FindBit(entry->value(), range, bit == 1))
    return reply.Integer(static_cast<int64_t>(*found));
  const bool after_end = bit == 0 && !has_end && range.end > range.begin;
  return reply.Integer(after_end ? static_cast<int64_t>(range.end) : -1);
}

struct NamedOperation {
  std::string_view name;
  BitOperation operation;
  size_t sources_min;
};

// The operations of BITOP. The last four were added in Redis 8.2.
constexpr NamedOperation kOperations[] = {
    {"AND", BitOperation::kAnd, 1},
    {"OR", BitOperation::kOr, 1},
    {"XOR", BitOperation::kXor, 1},
    {"NOT", BitOperation::kNot, 1},
    {"DIFF", BitOperation::kOnlyFirst, 2},
    {"DIFF1", BitOperation::kOnlyOthers, 2},
    {"ANDOR", BitOperation::kFirstAndOther, 2},
    {"ONE", BitOperation::kOne, 1},
};

/// BITOP operation destination key [key ...] -> the length of the result.
Result<void> BitOp(CommandContext& ctx, Args args, Reply& reply) {
  const auto* const named =
      std::find_if(std::begin(kOperations), std::end(kOperations),
                   [&](const NamedOperation& each) { return args.Is(1, each.name); });
  if (named == std::end(kOperations)) return Fail(Code::kInvalid, "syntax error");
  const auto sources = args.From(3);
  if (named->operation == BitOperation::kNot && sources.size() != 1)
    return Fail(Code::kInvalid, "BITOP NOT must be called with a single source key.");
  if (sources.size() < named->sources_min)
    return Fail(Code::kInvalid, "BITOP {} must be called with at least two source keys.",
                named->name);
  std::vector<std::string_view> values;
  // Holds decompressed values, because the keyspace caches only two of them at a time.
  std::map<const Entry*, std::string> expanded;
  size_t longest = 0;
  for (const std::string_view source : sources) {
    TRY(const Entry* entry,
        CommandContext::Typed(ctx.FindForRead(ctx.Ref(source)), ValueType::kString));
    if (entry != nullptr && entry->compressed())
      values.emplace_back(expanded.try_emplace(entry, ctx.Plain(entry)->value()).first->second);
    else
      values.push_back(BitsOf(entry));
    longest = std::max(longest, values.back().size());
  }
  // BITOP needs memory for two partial results, the final result and the write batch.
  TRY_VOID(CheckScratch(ctx, 4 * longest));
  const std::string bits = CombineBits(named->operation, values);
  const KeyRef key = ctx.Ref(args[2]);
  const Entry* const old = ctx.FindForWrite(key);
  StoreBits({ctx.db(), key, old}, bits, ctx.batch);
  if (!bits.empty())
    ctx.NotifyWrite(EventClass::kString, "set", key, old);
  else if (old != nullptr)
    ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return reply.Integer(static_cast<int64_t>(bits.size()));
}

/// One GET, SET or INCRBY operation of a BITFIELD command.
struct FieldStep {
  enum class Operation : uint8_t { kGet, kSet, kAdd };
  Operation operation = Operation::kGet;
  BitField field;
  int64_t number = 0;
  BitOverflow overflow = BitOverflow::kWrap;
};

/// Parses a BITFIELD type, such as i16 or u8, and its offset. The offset is in bits, or in
/// multiples of the type's width if it starts with #.
Result<BitField> ParseBitField(const CommandContext& ctx, std::string_view type,
                               std::string_view offset) {
  const bool is_signed = type.starts_with('i');
  int64_t bits = 0;
  if ((!is_signed && !type.starts_with('u')) || !ParseInteger(type.substr(1), bits) || bits < 1 ||
      bits > (is_signed ? 64 : 63))
    return Fail(Code::kInvalid,
                "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported "
                "but i64 is.");
  BitField field{.bits = static_cast<int>(bits), .is_signed = is_signed};
  TRY(field.offset, offset.starts_with('#') ? ParseOffset(ctx, offset.substr(1), field.bits)
                                            : ParseOffset(ctx, offset));
  return field;
}

Result<BitOverflow> ParseOverflow(Args args, size_t i) {
  if (args.Is(i, "WRAP")) return BitOverflow::kWrap;
  if (args.Is(i, "SAT")) return BitOverflow::kSaturate;
  if (args.Is(i, "FAIL")) return BitOverflow::kFail;
  return Fail(Code::kInvalid, "Invalid OVERFLOW type specified");
}

Result<std::vector<FieldStep>> ParseFieldSteps(const CommandContext& ctx, Args args) {
  std::vector<FieldStep> steps;
  FieldStep step;
  for (size_t i = 2; i < args.size();) {
    const size_t left = args.size() - i;
    if (args.Is(i, "OVERFLOW") && left >= 2) {
      TRY(step.overflow, ParseOverflow(args, i + 1));
      i += 2;
      continue;
    }
    if (args.Is(i, "GET") && left >= 3)
      step.operation = FieldStep::Operation::kGet;
    else if (args.Is(i, "SET") && left >= 4)
      step.operation = FieldStep::Operation::kSet;
    else if (args.Is(i, "INCRBY") && left >= 4)
      step.operation = FieldStep::Operation::kAdd;
    else
      return Fail(Code::kInvalid, "syntax error");
    TRY(step.field, ParseBitField(ctx, args[i + 1], args[i + 2]));
    i += 3;
    if (step.operation != FieldStep::Operation::kGet) {
      TRY(step.number, args.Integer(i++));
      if (step.field.offset / 8 + sizeof(int64_t) >= kStringBytesMax)
        return Fail(Code::kTooLong, "");
    }
    steps.push_back(step);
  }
  return steps;
}

std::optional<int64_t> Perform(const FieldStep& step, BitFields& fields) {
  if (step.operation == FieldStep::Operation::kGet) return fields.Get(step.field);
  return step.operation == FieldStep::Operation::kSet
             ? fields.Set(step.field, step.number, step.overflow)
             : fields.Add(step.field, step.number, step.overflow);
}

/// BITFIELD key [GET ... | SET ... | INCRBY ... | OVERFLOW ...] ... -> a number or nil for each
/// GET, SET and INCRBY. BITFIELD_RO takes only GET.
Result<void> BitFieldCommand(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const std::vector<FieldStep> steps, ParseFieldSteps(ctx, args));
  const bool writes = std::any_of(steps.begin(), steps.end(), [](const FieldStep& step) {
    return step.operation != FieldStep::Operation::kGet;
  });
  if (writes && (ctx.command.spec->flags & kWrite) == 0)
    return Fail(Code::kInvalid, "BITFIELD_RO only supports the GET subcommand");
  const KeyRef key = ctx.Ref(args[1]);
  TRY(const Entry* entry, writes ? ctx.FindForWrite(key, ValueType::kString)
                                 : ctx.FindForRead(key, ValueType::kString));
  const LocatedKey at{ctx.db(), key, entry};
  if (writes) ctx.NotifyNew(key, entry);
  BitFields fields(at);
  TRY_VOID(reply.Array(steps.size()));
  for (const FieldStep& step : steps) {
    const std::optional<int64_t> number = Perform(step, fields);
    TRY_VOID(number ? reply.Integer(*number) : reply.Null());
  }
  WriteBitFields(ctx, fields, at);
  return {};
}

std::string_view KeyUseOfBitField(Args args) {
  return args.Has(2, "SET") || args.Has(2, "INCRBY") ? "RW access update" : "RO access";
}

constexpr KeyRange kKeyOfBitField{1, 1, 1, "RW access update variable_flags", "", KeyUseOfBitField};
constexpr uint64_t kWritesBits = kWrite | kDenyOom;
constexpr KeyRange kFromSecondArg{2, -1, 1};

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kBitmaps[] = {
    {"bitcount", -2, kReadonly, kFirstKey, "bitmap", "bitmap", "2.6.0",
     "Counts the bits of a string that are set", "key [start end [BYTE | BIT]]", BitCount},
    {"bitfield", -2, kWritesBits, kKeyOfBitField, "bitmap", "bitmap", "3.2.0",
     "Reads, sets and adds to integers inside a string",
     "key [<GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | "
     "OVERFLOW <WRAP | SAT | FAIL>> ...]",
     BitFieldCommand},
    {"bitfield_ro", -2, kReadonly | kFast, kFirstKey, "bitmap", "bitmap", "6.0.0",
     "Reads integers inside a string", "key [<GET encoding offset> ...]", BitFieldCommand},
    {"bitop", -4, kWritesBits | kCopiesValues, kFromSecondArg.As("OW update", "RO access"),
     "bitmap", "bitmap", "2.6.0", "Combines the bits of strings, and stores the result",
     "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destination key [key ...]", BitOp},
    {"bitpos", -3, kReadonly, kFirstKey, "bitmap", "bitmap", "2.8.7",
     "Finds the first bit of a string that is set, or clear", "key bit [start [end [BYTE | BIT]]]",
     BitPos},
    {"getbit", 3, kReadonly | kFast, kFirstKey, "bitmap", "bitmap", "2.2.0",
     "Reads a bit of a string", "key offset", GetBit},
    {"setbit", 4, kWritesBits, kFirstKey, "bitmap", "bitmap", "2.2.0",
     "Sets or clears a bit of a string", "key offset value", SetBit},
};

}  // namespace

void RegisterBitmaps(Registry& registry) { registry.Add(kBitmaps); }

}  // namespace cloakroom
