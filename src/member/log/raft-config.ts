import { sealBlock } from '../../consensus/log-encoding/block.ts';
import type { RaftConfig } from '../../consensus/raft/types.ts';
import { flowControlWindowBytes } from '../../consensus/transport/limits.ts';
import type { Random } from '../../shared/base/clock.ts';
import { memoryBudget } from '../../shared/base/runtime/memory-budget.ts';
import { type MemberSettings, ticksOf, vouchMs } from '../context/settings.ts';

const mebibyte = 1024 * 1024;

/**
 * Converts the member's settings, which are in milliseconds, into the configuration of the Raft core, which counts
 * ticks.
 */
export function raftConfig(
  settings: MemberSettings,
  random: Random,
  openTerm: RaftConfig['openTerm'],
  dropped: RaftConfig['dropped'],
): RaftConfig {
  const ticks = (durationMs: number) => ticksOf(durationMs, settings);
  const electionTicks = ticks(settings.electionTimeoutMs);
  const { inFlight, uncommitted } = memoryBudget(settings.heapLimitBytes);
  return {
    id: settings.nodeId,
    isAlone: settings.initialVoters.length === 1 && !settings.listenMs,
    electionTicks,
    heartbeatTicks: ticks(settings.raftHeartbeatMs),
    maxBytesPerAppend: flowControlWindowBytes,
    maxInflightAppends: 64,
    maxInflightBytes: inFlight,
    maxUncommittedBytes: uncommitted,
    maxBytesPerApply: mebibyte,
    // A leader whose disk stalls for this long steps down. That tolerates a short stall, and still gives clients a
    // working leader soon.
    writeStallTicks: 8 * electionTicks,
    maxUnsyncedBytes: uncommitted,
    vouchTicks: ticks(vouchMs),
    randomInteger: (bound) => random.integer(bound),
    openTerm,
    seal: sealBlock,
    dropped,
  };
}
