import type { Mutation } from '../mutation.ts';

const contents = { file: 'src/client/discovery/view-contents.ts' };
const kept = { file: 'src/client/registration/kept-registration.ts' };
const position = { file: 'src/client/calls/watch-position.ts' };
const caughtByViewTest = (named: string) => ({
  caughtBy: [{ test: 'test/client/discovery/service-view.gate.test.ts', named }],
});
const caughtByKeptTest = (named: string) => ({
  caughtBy: [{ test: 'test/client/registration/kept-registration.gate.test.ts', named }],
});

export const typescriptClientMutations: readonly Mutation[] = [
  {
    ...kept,
    problem: 35,
    title: 'A registration without a response is repeated with another idempotency key',
    search: 'const sent = isRepeated ? earlier : ',
    replacement: 'const sent = ',
    ...caughtByKeptTest('after the response to its second registration was lost'),
  },
  {
    ...kept,
    problem: 35,
    title: 'A process takes its instance back from a newer one',
    search: 'this.#body, {}, { lease_id: this.leaseId }',
    replacement: 'this.#body, {}',
    ...caughtByKeptTest('is left to another process until that one ends, and is then registered again'),
  },
  {
    ...kept,
    problem: 35,
    title: 'A process does not return when another one with its instance has ended',
    search: 'if (this.#isStopped) return;\n    const usualMs',
    replacement: "if (this.state !== 'kept') return;\n    const usualMs",
    ...caughtByKeptTest('is left to another process until that one ends, and is then registered again'),
  },
  {
    file: 'src/client/calls/registry-calls.ts',
    problem: 35,
    title: 'The attempts at a registration have no idempotency key',
    search: 'send(member, { ...attempt, idempotencyKey })',
    replacement: 'send(member, attempt)',
    ...caughtByKeptTest('keeps its lease if an earlier attempt at its registration arrives late'),
  },
  {
    ...kept,
    problem: 35,
    title: 'Who stops takes out what another process has registered',
    search: 'return { name, id, leaseId, unconfirmed',
    replacement: 'return { name, id, leaseId: undefined as never, unconfirmed',
    ...caughtByKeptTest('keeps the registration of another process'),
  },
  {
    ...kept,
    problem: 35,
    title: 'Who stops does not wait for a registration under way',
    search: 'Promise.all([this.#writes.ended, ',
    replacement: 'Promise.all([',
    ...caughtByKeptTest('while it is being registered again, and is not listed afterwards'),
  },
  {
    ...contents,
    problem: 36,
    title: 'A view drops services that have not registered again in a new cluster',
    search: '!(isNewCluster || this.#unconfirmed.has(key))',
    replacement: '!this.#unconfirmed.has(key)',
    ...caughtByViewTest('keeps the instances of each service until it registers again'),
  },
  {
    ...contents,
    problem: 36,
    title: 'A view drops these services with the next state of the new cluster',
    search: '!(isNewCluster || this.#unconfirmed.has(key))',
    replacement: '!isNewCluster',
    ...caughtByViewTest('keeps the instances of each service until it registers again'),
  },
  {
    ...contents,
    problem: 36,
    title: 'A view keeps services that the same cluster no longer lists',
    search: 'const isNewCluster = this.#isNewCluster && ',
    replacement: 'const isNewCluster = ',
    ...caughtByViewTest('removes a service at once if the same cluster no longer lists it'),
  },
  {
    ...contents,
    problem: 36,
    title: 'A view serves a state before all of it has arrived',
    search: 'this.#arriving.set(record);',
    replacement: 'this.#arriving.set(record);\n    this.#held = this.#arriving;',
    ...caughtByViewTest('replaces a full answer after `compacted` only when the whole new one is there'),
  },
  {
    ...contents,
    problem: 36,
    title: 'A view mixes a part of one state with another',
    search: 'isNewCluster;\n    this.#arriving = new InstanceTable();',
    replacement: 'isNewCluster;',
    ...caughtByViewTest('replaces a full answer after `compacted` only when the whole new one is there'),
  },
  {
    ...position,
    problem: 37,
    title: 'A client that was cut off within a state resumes behind all of it',
    search: 'this.#from = this.#hasPartialState ? undefined : this.#lastRevision;',
    replacement: 'this.#from = this.#lastRevision;',
    ...caughtByViewTest('replaces a full answer after `compacted` only when the whole new one is there'),
  },
  {
    ...position,
    problem: 37,
    title: 'A client does not say that a state begins anew',
    search: '    if (!startsOver) return [event];',
    replacement: '    if (startsOver || !startsOver) return [event];',
    ...caughtByViewTest('replaces a full answer after `compacted` only when the whole new one is there'),
  },
  {
    ...position,
    problem: 36,
    title: 'A client forgets that an interrupted state is that of a new cluster',
    search: ', new_cluster: this.#new_cluster }',
    replacement: ' }',
    ...caughtByViewTest('keeps its instances even if the state of the new cluster was interrupted'),
  },
  {
    problem: null,
    title: 'What ends a wait is held by nobody but the garbage collector',
    file: 'src/client/calls/ending.ts',
    search: 'after(timeoutMs, this.#expire)',
    replacement: 'after(timeoutMs, ((weak) => () => weak.deref()?.())(new WeakRef(this.#expire)))',
    caughtBy: [{ test: 'test/client/calls/ending.gate.test.ts', named: 'the garbage collector came by' }],
  },
  {
    problem: null,
    title: 'A gRPC watch keeps waiting for a connection that never opened',
    file: 'src/client/grpc/channel.ts',
    search: '      await this.#replaceIfSilent(connection);\n',
    replacement: '',
    caughtBy: [{ test: 'test/client/grpc/silent-watch.gate.test.ts' }],
  },
];
