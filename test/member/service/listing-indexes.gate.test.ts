import { expect, test } from 'vitest';
import type { MemberContext } from '../../../src/member/context/member-context.ts';
import { nodeListView } from '../../../src/member/service/listings/node-list.ts';
import { Listings } from '../../../src/member/service/listings.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { type ConsulSelection, type Form, forms } from '../../../src/server/api/consul/forms.ts';
import { scopeOfShownNode } from '../../../src/server/api/consul/own-node.ts';
import { viewOf } from '../../../src/server/api/consul/views.ts';
import { nameView } from '../../../src/server/api/dns/reverse.ts';
import { inOneGo, type Sliced } from '../../../src/shared/base/slices.ts';
import { copyView, scopeOfCopy } from '../../../src/shared/consul/copy-view.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { atNode, toNodeRegistration } from '../../../src/shared/consul/external-nodes.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { nodeView, scopeOfNode } from '../../../src/shared/consul/node-view.ts';
import type { ListingScope, ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import { byOwningNode, lookupOfAddress } from '../../../src/shared/model/consul/instance-indexes.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import { defaultVisibility, isVisible } from '../../../src/shared/model/visibility.ts';
import { owningNodeOf } from '../../../src/shared/replicated/access/node-limits.ts';
import { readGrantOf } from '../../../src/shared/replicated/access/read-limits.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import type { Visibility } from '../../../src/shared/replicated/queries/visible-filter.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import type { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { entry, MachineDriver, throughSnapshot } from '../../harness/machine-driver.ts';
import { pauseEvery } from '../../shared/base/pauses.ts';
import { RandomLog } from '../../state/registry/random-commands.ts';

const services = ['billing', 'orders', 'users'] as const;
const addresses = ['10.0.0.1', '10.0.0.2', '2001:db8::1', 'db.test'] as const;
const nodes = ['Db-1', 'db-2', 'edge'] as const;
const statuses = ['passing', 'warning', 'critical'] as const;

function parsed(body: unknown, own: object = {}): Registration {
  return { ...parseRegistration(body, defaultTtlPolicy, String), ...own };
}

/** Returns a native instance, a service of an agent, or a node or a service that is external or has a host agent. */
function randomRegistration(random: SeededRandom): Registration {
  const [name, address] = [random.oneOf(services), random.oneOf(addresses)];
  const environment = random.oneOf([undefined, undefined, 'staging', 'pr-1-on-staging']);
  const tags = random.oneOf([[], ['a'], ['leader', 'b']]);
  const node = { name: random.oneOf(nodes), address, meta: { rack: random.oneOf(['1', '2']) }, checks: [] };
  const Weights = random.oneOf([undefined, undefined, { Passing: 3, Warning: 1 }]);
  const service = { Name: name, Address: address, Port: 80, Tags: tags, Weights, Meta: environment && { environment } };
  const kind = random.integer(5);
  if (kind < 2) {
    const interfaces = { TCP: address.includes(':') ? `[${address}]:80` : `${address}:80` };
    const candidate = random.integer(4) === 0 || undefined;
    const metadata = { tags, ...(environment && { environment }) };
    return parsed({ name, id: `n${random.integer(4)}`, version: '1.0.0', interfaces, metadata, candidate });
  }
  if (kind === 2) {
    const hosted = { node: { ...node, version: '1.0.0' }, checks: [], maintenance: null };
    const { body, own } = toHostedRegistration({ ...hosted, service: random.boolean() ? service : null });
    return parsed(body, own);
  }
  const ofAgent = parseService({ ...service, Check: { TTL: '1m' } }, kind === 3 ? '10.0.0.9' : 'edge', address);
  const external = { ...node, name: 'edge' };
  const { body, compat } =
    kind === 3
      ? toRegistration(ofAgent)
      : random.boolean()
        ? toRegistration(atNode(ofAgent, external))
        : toNodeRegistration(external);
  return parsed(body, { compat });
}

function randomCommand(random: SeededRandom, state: ProjectedState): Command {
  const instance = random.oneOf([undefined, ...state.catalog.all()]);
  const kind = random.integer(8);
  if (!instance || kind < 4)
    return { type: 'register', registration: randomRegistration(random), validateDependencies: false };
  const { name, id, checks } = instance.registration;
  if (kind === 4) return { type: 'deregister', name, id, leaseId: null };
  if (kind === 5) return { type: 'set-maintenance', name, id, weight: random.oneOf([10, 100, 7]), force: true };
  if (!checks?.[0]) return { type: 'heartbeats', leaseIds: [instance.leaseId] };
  return { type: 'set-check', name, id, check: checks[0].id, status: random.oneOf(statuses), output: `${kind}` };
}

type Read = readonly [ListingScope, ListingView<unknown>];

const consulView = <T>(form: Form<T>, own: Partial<ConsulSelection> = {}): ListingView<unknown> =>
  viewOf(form, { datacenter: 'dc1', filter: '', nodeMeta: [], ...own });

const ownedView = (node: string): ListingView<unknown> => ({
  key: `owned by ${node}`,
  *make(instances) {
    yield;
    return instances.filter(({ registration }) => owningNodeOf(registration) === node).map(({ leaseId }) => leaseId);
  },
  bytesOf: () => 0,
});

const reads: readonly Read[] = [
  ...[{}, { nodeMeta: ['rack:1'] }, { near: 'db-2' }, { filter: 'Meta.rack == "2"' }].map(
    (own): Read => [{ of: 'everything' }, consulView(forms.nodes, own)],
  ),
  ...['any', ...statuses].map((state): Read => [{ of: 'everything' }, consulView(forms.state, { state })]),
  [{ of: 'everything' }, consulView(forms.state, { state: 'any', nodeMeta: ['rack:2'], near: '10.0.0.1' })],
  [{ of: 'everything' }, nodeListView],
  [{ of: 'everything', datacenter: 'us' }, consulView(forms.state, { state: 'any' })],
  ...[
    consulView(forms.nodes),
    consulView(forms.names),
    consulView(forms.state, { state: 'any', near: 'db-2' }),
    consulView(forms.state, { state: 'critical' }),
  ].map((view): Read => [{ of: 'everything', datacenter: '*' }, view]),
  ...['', 'ServiceWeights.Passing == 1'].map(
    (filter): Read => [{ of: 'everything' }, consulView(forms.names, { filter })],
  ),
  ...[...nodes, ...addresses].flatMap((node): Read[] => [
    [scopeOfNode(node), consulView(forms.node, { node })],
    [scopeOfNode(node), consulView(forms.state, { node, state: 'any' })],
    [scopeOfNode(node), nodeView(node.toLowerCase())],
  ]),
  ...['', '10.0.0.9'].map((agent): Read => {
    const ownNode = { name: 'm', address: '10.0.0.1', agent };
    return [scopeOfShownNode('m', ownNode), consulView(forms.nodeServices, { node: 'm', ownNode })];
  }),
  ...addresses
    .slice(0, 3)
    .map((each): Read => [{ of: 'indexed', lookups: [lookupOfAddress(each)] }, nameView(each, 'dc1')]),
  [{ of: 'indexed', lookups: [{ index: byOwningNode, key: 'edge' }] }, ownedView('edge')],
  [scopeOfCopy('prod-1'), copyView('prod-1')],
];

const visibilities: readonly (Visibility | undefined)[] = [
  undefined,
  defaultVisibility,
  { named: [], limit: { grants: [readGrantOf({ read_services: ['orders', 'users'], write: [] })] } },
];

/** Gives the view all visible instances, so that no index takes part. */
function byFullScan(state: ProjectedState, [scope, view]: Read, visibility: Visibility | undefined): unknown {
  const asked = scope.of === 'agent' ? undefined : scope.datacenter;
  const regions = asked === '*' ? [undefined, ...Array.from(state.copies.all(), ([name]) => name).sort()] : [asked];
  const instances = regions
    .flatMap((region) => [...((region ? state.copies.of(region) : state.catalog)?.all() ?? [])])
    .filter(({ registration }) => isVisible(visibility, registration));
  return inOneGo(view.make(instances, state.position));
}

/** A listing of all instances must come from its parts, so its view gets no way to take them at once. */
function withoutScan([scope, view]: Read): Read {
  return [scope, scope.of === 'everything' ? { ...view, make: () => expect.unreachable('a full scan') } : view];
}

function shown(value: unknown): unknown {
  const { body, regions } = Object(value);
  return body ? { body: String(body), regions: regions?.toSorted() } : value;
}

/** Returns one of the many instances of a crowded node. The same number can move to another node later. */
function crowdRegistration(random: SeededRandom, number: number): Registration {
  const address = random.integer(8) === 0 ? '10.0.0.2' : '10.0.0.1';
  const service = { Name: random.oneOf(services), ID: `crowd-${number}`, Address: address, Check: { TTL: '1m' } };
  const ofAgent = parseService(service, 'edge', address);
  const edge = { name: 'edge', address, meta: { rack: '1' }, checks: [] };
  const { body, compat } = toRegistration(number % 2 === 0 ? ofAgent : atNode(ofAgent, edge));
  return parsed(body, { compat });
}

test.each([
  [1, 0],
  [2, 0],
  [3, 180],
])('each index gives what a full scan gives, after random changes (seed %i, crowd of %i)', async (seed, crowd) => {
  const log = new RandomLog(seed);
  const { random } = log;
  const driver = new MachineDriver();
  driver.openTerm(1, false);
  driver.apply({ type: 'raise-level', featureLevel: latestLevel });
  let { state } = driver;
  const apply = (command: Command): void => {
    const { wallMs, leaseMs } = state.position;
    state.apply(state.appliedIndex + 1, entry(`own-${state.appliedIndex}`, command, { wallMs, leaseMs }));
  };
  const joinCrowd = (number: number): void =>
    apply({ type: 'register', registration: crowdRegistration(random, number), validateDependencies: false });
  const change = (): void => {
    if (random.boolean()) apply(randomCommand(random, state));
    // The random log would let the whole crowd expire.
    else if (crowd > 0) joinCrowd(random.integer(crowd));
    else state.apply(state.appliedIndex + 1, log.next(state));
  };
  for (let number = 0; number < crowd; number++) joinCrowd(number);
  let changesInPauses = 0;
  const inSlices = async <T>(work: Sliced<T>): Promise<T> => {
    for (let step = work.next(); ; step = work.next()) {
      if (step.done) return step.value;
      if (changesInPauses-- > 0) change();
      await undefined;
    }
  };
  const context = {
    get state() {
      return state;
    },
    scheduler: { inSlices },
    settings: { heapLimitBytes: 2 ** 32 },
  } as unknown as MemberContext;
  const ready = { isReady: () => true, stalenessMs: () => null };
  const start = () => new Listings(context, ready as never, {} as never, { used: { instances: 1, bytes: 1 } } as never);
  let listings = start();
  pauseEvery(5);
  const distinct = new Set<unknown>();
  const asked = crowd > 0 ? reads.filter(([scope]) => scope.of === 'everything') : reads;
  for (let round = 0; round < (crowd > 0 ? 49 : 250); round++) {
    for (let count = random.integer(6); count > 0; count--) change();
    if (round % 50 === 49) state = throughSnapshot(state);
    if (round % 100 === 99) listings = start();
    for (let count = 0; count < 12; count++) {
      const [read, visibility] = [asked[random.integer(asked.length)] as Read, visibilities[random.integer(3)]];
      const ask = () => listings.read(...withoutScan(read), { visibility });
      if (count === 0) {
        changesInPauses = 3;
        const first = ask();
        await Promise.all([first, Promise.resolve().then(ask), Promise.resolve().then().then(ask)]);
        changesInPauses = 0;
      }
      const found = shown((await ask()).value);
      expect(found, `${read[1].key} in round ${round}`).toEqual(shown(byFullScan(state, read, visibility)));
      distinct.add(JSON.stringify(found));
    }
  }
  expect(distinct.size).toBeGreaterThan(crowd > 0 ? 100 : 300);
});
