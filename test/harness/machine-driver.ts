import { createHash } from 'node:crypto';
import { emptyState, type ProjectedState, restoringState } from '../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../src/shared/base/slices.ts';
import type { ApplyOutcome, Command, CommandResult, Instance, Stamp } from '../../src/shared/replicated/machine.ts';
import type { Metadata, Registration, RegistrationResult, Ttl } from '../../src/shared/replicated/records.ts';
import { instanceOf } from '../../src/state/registry/catalog/packed-registration.ts';
import { encodeCommand } from '../../src/state/registry/commands.ts';
import type { RegistryLimits } from '../../src/state/registry/memories.ts';
import {
  CaptureDecoder,
  encodeCapture,
  type RegistryCapture,
  replicatedPartOf,
} from '../../src/state/registry/snapshot.ts';
import './invariants.ts';

export const ttl: Ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };

export function registration(name: string, id: string, metadata: Metadata = {}): Registration {
  return { name, id, version: '1.0.0', interfaces: { CLI: name }, metadata, ttl };
}

/** A command's bytes as the log has them. */
export function entry(requestId: string, command: Command, stamp: Stamp): Uint8Array {
  return encodeCommand(requestId, command, stamp);
}

/** One state machine, fed with commands whose index, request id and stamp are counted up where a test names none. */
export class MachineDriver {
  readonly state: ProjectedState;
  wallMs = 1_700_000_000_000;
  leaseMs = 1_000;
  #requests = 0;

  constructor(limits: Partial<RegistryLimits> = {}) {
    this.state = emptyState(limits);
  }

  apply(command: Command, requestId = `request-${this.#requests++}`): ApplyOutcome {
    const stamp = { wallMs: this.wallMs, leaseMs: this.leaseMs };
    return this.state.apply(this.state.appliedIndex + 1, entry(requestId, command, stamp));
  }

  /** Moves both clocks of the stamps to come. */
  pass(durationMs: number): void {
    this.wallMs += durationMs;
    this.leaseMs += durationMs;
  }

  register(name: string, id: string, metadata: Metadata = {}, validateDependencies = false): RegistrationResult {
    const { result } = this.apply({
      type: 'register',
      registration: registration(name, id, metadata),
      validateDependencies,
    });
    if (result.type !== 'registered') throw new Error(`The registration ended as '${result.type}'.`);
    return result.result;
  }

  heartbeat(...leaseIds: readonly number[]): CommandResult {
    return this.apply({ type: 'heartbeats', leaseIds }).result;
  }

  deregister(name: string, id: string, leaseId: number | null = null): CommandResult {
    return this.apply({ type: 'deregister', name, id, leaseId }).result;
  }

  /** Expires a lease as a leader of `term` would that knew the state as it is now. */
  expire(leaseId: number, to: 'unhealthy' | 'presumed' | 'removed', term = this.state.position.term): ApplyOutcome {
    const heartbeatIndex = this.lease(leaseId).lastHeartbeatIndex;
    return this.apply({ type: 'expire', term, items: [{ leaseId, heartbeatIndex, to }] });
  }

  /** A new cluster is founded at time 0, so that its revisions and lease ids count from 1. */
  openTerm(term: number, coldStart: boolean): ApplyOutcome {
    const { wallMs } = this;
    if (this.state.appliedIndex === 0) this.wallMs = 0;
    const outcome = this.apply({ type: 'open-term', term, coldStart }, '');
    this.wallMs = wallMs;
    return outcome;
  }

  lease(leaseId: number): Instance {
    const instance = this.state.catalog.byLease(leaseId);
    if (!instance) throw new Error(`Lease ${leaseId} is not listed.`);
    return instance;
  }

  statusOf(name: string, id: string): string | undefined {
    return this.state.catalog.find(name, id)?.status;
  }
}

export function bytesOf(capture: RegistryCapture): Buffer {
  return Buffer.concat([...encodeCapture(capture)]);
}

export function captureOf(state: ProjectedState): RegistryCapture {
  return inOneGo(state.capturing());
}

export function instancesIn(capture: Pick<RegistryCapture, 'instances'>): Instance[] {
  return Array.from(capture.instances, instanceOf);
}

export function stateOf(capture: RegistryCapture, limits: Partial<RegistryLimits> = {}): ProjectedState {
  return inOneGo(restoringState(capture, limits));
}

/** Equal on all members at equal indexes. */
export function hashOf(state: ProjectedState): string {
  return createHash('sha256')
    .update(bytesOf(replicatedPartOf(captureOf(state))))
    .digest('hex');
}

/** Reads a snapshot that came in chunks of `chunkBytes`. */
export function decodeCapture(bytes: Uint8Array, chunkBytes = bytes.length, origin?: 'own'): RegistryCapture {
  const decoder = new CaptureDecoder(undefined, origin);
  for (let begin = 0; begin < bytes.length; begin += chunkBytes) {
    decoder.push(bytes.subarray(begin, begin + chunkBytes));
  }
  return decoder.finish();
}

/** A state that went through a snapshot's bytes. */
export function throughSnapshot(state: ProjectedState, limits: Partial<RegistryLimits> = {}): ProjectedState {
  return stateOf(decodeCapture(bytesOf(captureOf(state))), limits);
}
