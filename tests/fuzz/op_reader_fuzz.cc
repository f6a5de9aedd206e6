#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/check.h"
#include "store/op/op_reader.h"
#include "tests/support/keyspace_dump.h"
#include "tests/support/keyspace_log.h"

namespace {

/// Any ops of lists, streams and sorted sets give the same, whether the sets are small or large.
void ApplyToSequences(std::string_view ops) {
  using namespace cloakroom;
  KeyspaceLog small(1);
  KeyspaceLog large(1);
  large.keys.compact_limits().sorted_entries_max = 0;
  OpReader reader(ops);
  for (Op op; reader.Next(op);) {
    const std::optional<CollectionOp> known = CollectionOpOf(op.kind);
    if (!known || known->type < ValueType::kList || op.db != 0) continue;
    for (KeyspaceLog* const log : {&small, &large}) {
      log->batch.Repeat(op, log->keys.Ref(TypeName(known->type)));
      log->Apply();
    }
  }
  CHECK(DumpKeyspace(small.keys, small.now) == DumpKeyspace(large.keys, large.now));
}

}  // namespace

// Whatever the bytes, reading ops stays within them, ends, and hands out only whole elements.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using cloakroom::ElementReader;
  using cloakroom::Op;
  cloakroom::OpReader reader(std::string_view(reinterpret_cast<const char*>(data), size));
  size_t left = size;
  for (Op op; reader.Next(op); left = reader.left()) {
    CHECK(reader.left() < left);
    if (op.count == 0) continue;
    size_t elements = 0;
    for (ElementReader each(op.payload); each.more(); ++elements) {
      if (op.kind == cloakroom::OpKind::kHashDeadlines && elements % 2 == 1)
        CHECK(each.NextDeadline() >= 0);
      else
        CHECK(each.Next().size() <= size);
    }
    CHECK(elements == op.count || elements == 2 * size_t{op.count});
  }
  CHECK(!reader.ok() || reader.left() == 0);
  ApplyToSequences(std::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
