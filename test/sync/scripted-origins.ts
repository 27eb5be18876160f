/** Each origin of the product, with a scripted system behind it. All instances belong to the service `web`. */

import { sleep } from '../../src/client/calls/facilities.ts';
import type { OutgoingRequest } from '../../src/client/rest/requests.ts';
import { ConsulApi, type ConsulResponse, type SendOptions } from '../../src/sync/consul/consul-api.ts';
import { ConsulFollower } from '../../src/sync/consul/consul-follower.ts';
import { KubernetesError, type ObjectEvent, type ResourceSelection } from '../../src/sync/kubernetes/kubernetes-api.ts';
import { kubernetesOrigin } from '../../src/sync/kubernetes/kubernetes-origin.ts';
import { type KubernetesObject, labels, type Resource } from '../../src/sync/kubernetes/objects.ts';
import type { Origin } from '../../src/sync/origin.ts';
import { OriginError } from '../../src/sync/origin-error.ts';
import { RegionFollower } from '../../src/sync/regions/region-follower.ts';
import { pod, service, slice } from './kubernetes/objects.ts';
import { facilities } from './local-registry.ts';
import { Region } from './regions/scripted-region.ts';

/** With `incomplete`, the system responds, but fails before it has delivered its whole state. */
export type Condition = 'well' | 'down' | 'incomplete' | 'refusing';

export interface ScriptedSystem {
  /** Returns the origin for a new sync of the source `a`. */
  origin(): Origin;
  put(id: string, isUp: boolean): void;
  remove(id: string): void;
  /** Adds or removes one instance that the sync cannot copy. */
  setUncopyable(isPresent: boolean): void;
  setCondition(condition: Condition): void;
}

/** Lets a blocking query or a watch wait for the next change. */
class Changed {
  #controller = new AbortController();

  notify(): void {
    this.#controller.abort();
    this.#controller = new AbortController();
  }

  next(signal: AbortSignal | undefined): Promise<void> {
    return sleep(facilities, 60_000, AbortSignal.any([this.#controller.signal, ...(signal ? [signal] : [])]));
  }
}

class ScriptedConsul extends ConsulApi implements ScriptedSystem {
  readonly #instances = new Map<string, { readonly name: string; readonly isUp: boolean }>();
  readonly #changed = new Changed();
  #index = 1;
  #condition: Condition = 'well';

  constructor() {
    super(['http://consul.test'], {}, 'set a token');
    this.#instances.set('server', { name: 'consul', isUp: true });
  }

  origin(): Origin {
    return new ConsulFollower(this, {
      source: 'a',
      allowEmpty: false,
      readCopies: async () => [],
      readSpellings: async () => [],
    });
  }

  put(id: string, isUp: boolean, name = 'web'): void {
    this.#instances.set(id, { name, isUp });
    this.#advance();
  }

  remove(id: string): void {
    this.#instances.delete(id);
    this.#advance();
  }

  setUncopyable(isPresent: boolean): void {
    if (isPresent) this.put('reserved', true, 'manifest');
    else this.remove('reserved');
  }

  setCondition(condition: Condition): void {
    this.#condition = condition;
    this.#changed.notify();
  }

  override async send({ path, query }: OutgoingRequest, { signal }: SendOptions = {}): Promise<ConsulResponse> {
    if (query?.get('index') === String(this.#index)) await this.#changed.next(signal);
    if (this.#condition === 'down') throw new OriginError('down', 'unavailable');
    if (this.#condition === 'refusing') return { status: 403, text: 'ACL not found' };
    if (this.#condition === 'incomplete' && path.endsWith('/web')) return { status: 500, text: 'No cluster leader' };
    const entries = [...this.#instances].map(([ID, { name, isUp }]) => ({
      Node: { Node: 'n1', Address: '192.0.2.1' },
      Service: { ID, Service: name, Port: 80 },
      Checks: [{ Node: 'n1', CheckID: ID, ServiceID: ID, ServiceName: name, Status: isUp ? 'passing' : 'critical' }],
    }));
    const bodies: Record<string, unknown> = {
      '/v1/agent/self': {},
      '/v1/catalog/datacenters': ['dc1'],
      '/v1/catalog/nodes': [],
      '/v1/catalog/services': Object.fromEntries(entries.map(({ Service }) => [Service.Service, []])),
      '/v1/health/state/any': entries.flatMap(({ Checks }) => Checks),
    };
    const body = bodies[path] ?? entries.filter(({ Service }) => path === `/v1/health/service/${Service.Service}`);
    return { status: 200, text: JSON.stringify(body), headers: new Headers({ 'x-consul-index': `${this.#index}` }) };
  }

  #advance(): void {
    this.#index++;
    this.#changed.notify();
  }
}

/** Each pod has a slice of its own, so the removal of a pod is the event `DELETED`. */
class ScriptedKubernetes implements ScriptedSystem {
  readonly #objects: Record<Resource, Map<string, KubernetesObject>> = {
    services: new Map([['web', service('web', { [labels.export]: 'web' }, { selector: { app: 'web' } })]]),
    endpointslices: new Map(),
  };
  /** The version of an event is its position, counted from 1. */
  readonly #events: (ObjectEvent<KubernetesObject> & { readonly resource: Resource })[] = [];
  readonly #changed = new Changed();
  #condition: Condition = 'well';

  origin(): Origin {
    const settings = { source: 'a', identity: 'test', exportFrom: [], removeAfterMs: 3_600_000 };
    return kubernetesOrigin({ ...settings, api: this, readSource: async () => [] });
  }

  put(id: string, isUp: boolean): void {
    this.#set('endpointslices', id, slice(id, [pod(id, '192.0.2.1', { ready: isUp })]));
  }

  remove(id: string): void {
    this.#set('endpointslices', id, undefined);
  }

  setUncopyable(isPresent: boolean): void {
    const external = service('db', { [labels.export]: 'db' }, { type: 'ExternalName' });
    this.#set('services', 'db', isPresent ? external : undefined);
  }

  setCondition(condition: Condition): void {
    this.#condition = condition;
    this.#changed.notify();
  }

  async list<Item>({ resource }: ResourceSelection) {
    this.#check(resource);
    return { items: [...this.#objects[resource].values()] as Item[], version: String(this.#events.length) };
  }

  async watch<Item>(
    { resource }: ResourceSelection,
    version: string,
    listener: { onOpen(): void; onEvent(event: ObjectEvent<Item>): void },
    signal: AbortSignal,
  ): Promise<void> {
    for (let position = Number(version); !signal.aborted; await this.#changed.next(signal)) {
      this.#check(resource);
      listener.onOpen();
      for (const event of this.#events.slice(position)) {
        if (event.resource === resource) listener.onEvent(event as ObjectEvent<unknown> as ObjectEvent<Item>);
      }
      position = this.#events.length;
    }
  }

  #check(resource: Resource): void {
    if (this.#condition === 'refusing') throw new KubernetesError('wrong token', 401, 'unauthorized', null);
    if (this.#condition === 'down' || (this.#condition === 'incomplete' && resource === 'endpointslices'))
      throw new KubernetesError('down', null, 'unavailable', null);
  }

  #set(resource: Resource, name: string, after: KubernetesObject | undefined): void {
    const objects = this.#objects[resource];
    const before = objects.get(name);
    if (after) objects.set(name, after);
    else objects.delete(name);
    const object = (after ?? before) as KubernetesObject;
    const metadata = { ...object.metadata, resourceVersion: String(this.#events.length + 1) };
    const type = after ? (before ? 'MODIFIED' : 'ADDED') : 'DELETED';
    this.#events.push({ resource, type, object: { ...object, metadata } });
    this.#changed.notify();
  }
}

function scriptedRegion(): ScriptedSystem {
  const region = new Region();
  return {
    origin: () => new RegionFollower(region, { name: 'a' }),
    put: (id, isUp) => region.put(id, { status: isUp ? 'up' : 'unhealthy' }),
    remove: (id) => region.remove(id),
    setUncopyable: (isPresent) => (isPresent ? region.put('invalid', { checks: 7 }) : region.remove('invalid')),
    setCondition(condition) {
      region.isDown = condition === 'down';
      region.breaksState = condition === 'incomplete';
      region.refusesToken = condition === 'refusing';
    },
  };
}

/** The keys are the folders of the origins in `src/sync`. */
export const scriptedSystems: Readonly<Record<string, () => ScriptedSystem>> = {
  consul: () => new ScriptedConsul(),
  kubernetes: () => new ScriptedKubernetes(),
  regions: scriptedRegion,
};
