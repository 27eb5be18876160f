import type { Random } from '../../base/clock.ts';
import { memoryBudget } from '../../base/runtime/memory-budget.ts';
import { sealBlock } from '../../codec/block.ts';
import type { RaftConfig } from '../../raft/types.ts';
import { flowControlWindowBytes } from '../../transport/limits.ts';
import { type MemberSettings, ticksOf, vouchMs } from '../context/settings.ts';

const mebibyte = 1024 * 1024;

/** The core's configuration, in ticks, from the member's, in milliseconds. */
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
    // Long enough for a slow disk's hiccup, short enough that clients find a leader whose disk works.
    writeStallTicks: 8 * electionTicks,
    vouchTicks: ticks(vouchMs),
    randomInteger: (bound) => random.integer(bound),
    openTerm,
    seal: sealBlock,
    dropped,
  };
}
