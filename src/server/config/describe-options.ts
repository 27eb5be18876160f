import { isLoopback } from '../../shared/base/loopback.ts';
import { processBudget } from '../../shared/base/runtime/memory-budget.ts';
import { heapLimitBytes, memoryLimitBytes } from '../../shared/base/runtime/process-heap.ts';
import { addressProblems } from '../../shared/model/validation/address-problems.ts';
import { isEveryInterface } from './addresses.ts';
import type { MemberOptions } from './member-options.ts';
import { type OptionSpec, optionTable } from './option-table.ts';
import { renderPeers } from './peers.ts';
import { idleFieldsOf, missingKeysOf } from './security/idle-fields.ts';
import { schemeOf } from './security.ts';

const specs: readonly OptionSpec[] = optionTable;

/** All options by name, without secrets. */
export function describeOptions(options: MemberOptions): Record<string, unknown> {
  const described: Record<string, unknown> = {};
  for (const { name, key, secret } of specs) {
    if (key === null) continue;
    const value = options[key];
    if (secret) described[name] = value === null ? '(none)' : '(set)';
    else described[name] = value instanceof Map ? renderPeers(value) : value;
  }
  return described;
}

/** The length is in characters. The registry does not limit attempts, so a shorter token could be guessed. */
const shortestSafeToken = 16;

/** The limits in docs/limits.md keep a member from running out of memory only if its heap is at least this large. */
const minHeapMiB = 256;

/** Returns warnings about settings that are valid, but often a mistake. */
export function warningsOf(
  options: MemberOptions,
  heapBytes = heapLimitBytes,
  memoryBytes = memoryLimitBytes,
): string[] {
  const { host, storage } = options;
  const rules = JSON.parse(options.jwtIssuers || '[]');
  const warnings = [...(options.inputWarnings ?? []), ...idleFieldsOf(rules), ...missingKeysOf(rules)];
  for (const [name, address] of Object.entries({
    'rest-address': options.restAddress,
    'grpc-address': options.grpcAddress,
  })) {
    for (const problem of addressProblems(address, { isRemote: false, isEndpoint: true }))
      warnings.push(`${name}: ${problem}`);
  }
  warnings.push(...checkPeers(options), ...checkAccess(options));
  if (isEveryInterface(host) && /^https?:\/\/localhost[:/]/.test(options.restAddress)) {
    warnings.push(`rest-address: only this machine can reach ${options.restAddress}; set MANIFEST_REST_ADDRESS`);
  }
  // The default leaves room for a second copy of the state, which only the transfer of a snapshot needs.
  if ((options.maxStateBytes ?? 0) > 2 * processBudget.state) {
    warnings.push(
      `max-state-bytes: this member can run out of memory before the quota is reached; set it to ${processBudget.state} or less, or raise --max-old-space-size`,
    );
  }
  if (heapBytes < minHeapMiB * 2 ** 20) {
    warnings.push(
      `the heap is smaller than ${minHeapMiB} MiB, so this member can run out of memory under load; set NODE_OPTIONS=--max-old-space-size=${minHeapMiB} or more`,
    );
  }
  warnings.push(...checkMemory(heapBytes, memoryBytes));
  if (storage === 'memory')
    warnings.push('storage: this member loses all data when it stops; use memory only for tests');
  return warnings;
}

/** The smallest heap, the log and Node.js itself need this much memory together. */
const minMemoryMiB = 512;

/** The system kills a process that exceeds its memory, and leaves no message in the process's log. */
function checkMemory(heapBytes: number, memoryBytes: number): string[] {
  const [heapMiB, memoryMiB] = [Math.round(heapBytes / 2 ** 20), Math.round(memoryBytes / 2 ** 20)];
  const start = `this member may use only ${memoryMiB} MiB of memory`;
  // A machine reports a little less than its nominal memory.
  if (memoryMiB < 0.9 * minMemoryMiB)
    return [`${start}, so the system can kill it under load; give it ${minMemoryMiB} MiB or more`];
  if (heapMiB <= 0.9 * memoryMiB) return [];
  return [
    `${start}, but its heap may grow to ${heapMiB} MiB, so the system can kill it under load; give it more memory, or set NODE_OPTIONS=--max-old-space-size=${Math.floor(0.75 * memoryMiB)}`,
  ];
}

function checkPeers({ peers, joins, nodeId, peerHost, peerPort }: MemberOptions): string[] {
  const warnings: string[] = [];
  // A member that joins need not list all members, so the number of its peers means nothing.
  if (peers.size % 2 === 0 && !joins) {
    warnings.push(`peers: ${peers.size} members tolerate no more failures than ${peers.size - 1}; use an odd number`);
  }
  const ownAddress = peers.get(nodeId) ?? '';
  if (!ownAddress.endsWith(`:${peerPort}`)) {
    warnings.push(
      `peers: the other members use ${ownAddress}, but peer-port is ${peerPort}. This is correct only with port mapping`,
    );
  }
  if (peers.size > 1 && isLoopback(peerHost) && !isLoopback(ownAddress.replace(/:\d+$/, ''))) {
    warnings.push(
      `peers: the other members use ${ownAddress}, but this member listens only on ${peerHost}; set host or peer-host`,
    );
  }
  // With a wrong node-id, handshakes fail as they do with a wrong secret. Only this warning names the real cause.
  const listensOn = `${peerHost}:${peerPort}`;
  const owner = [...peers].find(([id, address]) => id !== nodeId && address === listensOn)?.[0];
  if (owner !== undefined) {
    warnings.push(
      `node-id: this member is ${nodeId}, but it listens on ${listensOn}, which peers gives to ${owner}; correct node-id or peers`,
    );
  }
  return warnings;
}

function checkAccess(options: MemberOptions): string[] {
  const { peers, host, authTokens, clusterSecrets } = options;
  const warnings: string[] = [];
  if (options.secure && schemeOf(options) === 'http' && !isLoopback(host)) {
    warnings.push('secure: clients can use this member without TLS, which exposes their tokens; see docs/access.md');
  }
  if (authTokens?.some((token) => token.length < shortestSafeToken)) {
    warnings.push('auth-token: too short, it could be guessed; create a random one with: openssl rand -hex 32');
  }
  if (clusterSecrets === null && peers.size > 1) {
    warnings.push(
      'cluster-secret: not set, so every process on this machine can act as a member; create one with: chora-manifest secret --file cluster-secret',
    );
  }
  return warnings;
}
