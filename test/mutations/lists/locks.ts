import type { Mutation } from '../mutation.ts';

const locks = 'src/state/registry/locks/locks.ts';
const simulator = { simulatorSeeds: 10, world: 'locks' } as const;

/** Sessions, native locks and elected leaders. */
export const lockMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'The lease of a lock ends a second early',
    file: 'src/member/leases/lease-keeper.ts',
    search: 'deadlineOfBare(lease, maxTickCreditMs)',
    replacement: 'deadlineOfBare(lease, -1_000)',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock is lost when another member becomes the leader',
    file: 'src/state/registry/command-executor.ts',
    search: 'if (this.term === 0 && this.entryIndex > 1 && this.has.locks) {',
    replacement: `for (const { leaseId, renewedIndex } of coldStart || this.locks.isPaused ? [] : this.locks.leases.all())
      yield* this.locks.expiring({ leaseId, heartbeatIndex: renewedIndex, to: 'removed' });
    if (this.term === 0 && this.entryIndex > 1 && this.has.locks) {`,
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock gets a fencing token that an earlier grant had',
    file: locks,
    search: 'return this.#counters.nextLeaseId++;',
    replacement: 'return this.#counters.nextLeaseId;',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A lock is granted right after a restore, while its previous holder still runs',
    file: locks,
    search: 'lifeMs: restorePauseMs });',
    replacement: 'lifeMs: 1 });',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A session releases a key that another session holds',
    file: 'src/state/registry/keys/key-transaction.ts',
    search: "if (current?.session !== step.session) return 'not-holder';",
    replacement: "if (current?.session === undefined) return 'not-holder';",
    caughtBy: [{ test: 'test/state/registry/locks/sessions.test.ts' }],
  },
  {
    problem: null,
    title: 'The keys of a session that has ended can be locked again without the lock delay',
    file: 'src/state/registry/locks/session-table.ts',
    search: 'delayMs > 0 ? { untilMs: atLeaseMs + delayMs, ...(isRestored && { isRestored }) } : null',
    replacement: 'null',
    caughtBy: [{ test: 'test/server/api/consul/sessions.gate.test.ts', named: 'leave a lock delay' }],
  },
  {
    problem: null,
    title: 'The default session of a node outlives its agent',
    file: 'src/server/api/operations/session-calls.ts',
    search: 'return { node, nodeChecks, checks };',
    replacement: 'return { node, nodeChecks, checks: [] };',
    caughtBy: [{ test: 'test/server/api/consul/nodes.gate.test.ts', named: 'a silent node loses' }],
  },
  {
    problem: null,
    title: 'A second machine takes the name and the sessions of a live node',
    file: 'src/server/api/operations/consul-agent.ts',
    search: 'refuseTakenName(hosted, holder, this.#services.registry, this.#caller.identity);',
    replacement: 'refuseTakenName(hosted, holder && undefined, this.#services.registry, this.#caller.identity);',
    caughtBy: [{ test: 'test/server/api/consul/nodes.gate.test.ts', named: 'a silent node loses' }],
  },
  {
    problem: null,
    title: 'Two simultaneous claims both get the name of a node',
    file: 'src/state/registry/taken-node-names.ts',
    search: 'leaseId === holder.leaseId ||',
    replacement: 'leaseId === undefined || leaseId === holder.leaseId ||',
    caughtBy: [{ test: 'test/server/api/consul/nodes.gate.test.ts', named: 'only one of two simultaneous claims' }],
  },
  {
    problem: null,
    title: 'A session outlives the failure of its health check',
    file: 'src/state/registry/locks/session-table.ts',
    search: 'if (this.#byInstance.has(text)) this.#changed.add(text);',
    replacement: '',
    caughtBy: [{ test: 'test/state/registry/locks/sessions.test.ts' }],
  },
  {
    problem: null,
    title: 'A leader cannot confirm its handover while the rate of writes is limited',
    file: 'src/member/log/command-rules.ts',
    search: 'state.wouldResign(command)',
    replacement: 'false',
    caughtBy: [{ test: 'test/member/log/command-rules.test.ts' }],
  },
  {
    problem: null,
    title: "Consul's release of a key waits behind new claims",
    file: 'src/member/log/command-rules.ts',
    search: 'isRelease(command) ? keyRelease : keyWrite',
    replacement: 'keyWrite',
    caughtBy: [{ test: 'test/member/log/command-rules.test.ts' }],
  },
];
