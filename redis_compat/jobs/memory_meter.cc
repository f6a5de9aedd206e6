#include "redis_compat/jobs/memory_meter.h"

#include <algorithm>
#include <utility>

#include "store/keyspace/idle_compressor.h"

namespace cloakroom {

MemoryMeter::MemoryMeter(const Process& process, Shard& shard, Iteration& iteration,
                         const Persistence* persistence, const Replication* replication,
                         std::function<size_t()> transfer_bytes)
    : process_(process),
      shard_(shard),
      iteration_(iteration),
      persistence_(persistence),
      replication_(replication),
      transfer_bytes_(std::move(transfer_bytes)) {}

// While huge blocks are being freed, the allocator reports too much memory. So the last measurement
// is used until they are gone.
void MemoryMeter::Measure() {
  backlog_bytes_ = shard_.log().capacity_bytes();
  io_buffer_bytes_ = (persistence_ == nullptr ? 0 : persistence_->BufferBytes()) + ReplicaBytes() +
                     transfer_bytes_();
  const size_t uncounted = io_buffer_bytes_ + iteration_.client_memory().uncounted_bytes();
  const Table::Memory tables = shard_.keys().memory();
  if (tables.freeing_bytes == 0) {
    const size_t allocated = process_.AllocatedBytes();
    const size_t apart = tables.Total() + uncounted + shard_.keys().compressor().AdvanceBytes();
    iteration_.client_memory().SetOutsideBytes(shard_, allocated - std::min(allocated, apart));
  }
  const uint64_t used = shard_.Measure().Used();
  if (!startup_bytes_) startup_bytes_ = used;
  peak_bytes_ = std::max(peak_bytes_, used + uncounted);
}

MemoryMetrics MemoryMeter::Read() {
  Measure();
  const Process::Allocator allocator = process_.AllocatorFigures();
  MemoryMetrics memory;
  memory.uncounted_clients = iteration_.client_memory().uncounted_bytes();
  memory.used = shard_.Measure().Used() + io_buffer_bytes_ + memory.uncounted_clients;
  memory.io_buffers = io_buffer_bytes_;
  memory.replicas = ReplicaBytes();
  memory.peak = peak_bytes_;
  memory.startup = *startup_bytes_;
  memory.allocator_allocated = allocator.allocated;
  memory.allocator_active = allocator.active;
  memory.allocator_resident = allocator.resident;
  memory.resident = process_.ResidentBytes();
  memory.clients = iteration_.client_memory().bytes();
  memory.shared_buffers = iteration_.SharedBufferBytes();
  memory.log = shard_.log().capacity_bytes() - shard_.log().held_bytes();
  memory.system = process_.SystemMemoryBytes();
  memory.cgroup_limit = process_.CgroupMemoryBytes();
  return memory;
}

size_t MemoryMeter::ReplicaBytes() const {
  return replication_ == nullptr ? 0 : replication_->streams().BufferBytes();
}

}  // namespace cloakroom
