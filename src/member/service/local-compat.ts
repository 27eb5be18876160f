import { memberIds } from '../../consensus/raft/membership.ts';
import type { Eventually } from '../../shared/base/eventually.ts';
import { asOutput } from '../../shared/model/checks/probe-results.ts';
import type {
  CompatService,
  HostedRegistration,
  Listing,
  ListingScope,
  ListingView,
} from '../../shared/model/consul/compat-service.ts';
import type { UnchangedInstance } from '../../shared/model/nodes/confirmations.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { parseRegistration } from '../../shared/model/validation/instance-requests.ts';
import type { Following, Subscriber } from '../../shared/model/xds/following.ts';
import { type CheckUpdate, type Compat, keyOfNodeInstance } from '../../shared/replicated/consul/compat.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type {
  Environment,
  Registration,
  RegistrationBody,
  RegistrationResult,
} from '../../shared/replicated/records.ts';
import { maxTtlSeconds } from '../../shared/replicated/records.ts';
import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';
import { sealed } from '../../shared/replicated/validation/validation.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { WriteOptions } from '../context/members-service.ts';
import type { ConfirmedResults } from './confirmed-results.ts';
import type { GuardedDrains } from './guarded-drains.ts';
import { ListedNames } from './listed-names.ts';
import { nodeListView } from './listings/node-list.ts';
import type { Listings } from './listings.ts';
import { nameWarnings } from './name-warnings.ts';
import { explainRefusal } from './writes/refusals.ts';
import type { Registrations } from './writes/registrations.ts';
import type { Writes } from './writes/writes.ts';
import type { XdsSubscribers } from './xds-subscribers.ts';

interface CompatParts {
  readonly listings: Listings;
  readonly subscribers: XdsSubscribers;
  readonly writes: Writes;
  readonly drains: GuardedDrains;
  readonly registrations: Registrations;
  readonly confirmedResults: ConfirmedResults;
}

/** Serves the calls that Consul's API, DNS and xDS make at this member. `LocalRegistry` serves the native calls. */
export class LocalCompat implements CompatService {
  readonly nodeList = nodeListView;
  readonly #context: MemberContext;
  readonly #parts: CompatParts;
  readonly #listedNames: ListedNames;

  constructor(context: MemberContext, parts: CompatParts) {
    this.#context = context;
    this.#parts = parts;
    this.#listedNames = new ListedNames(context);
  }

  listing<T>(scope: ListingScope, view: ListingView<T>, options: ServedOptions): Eventually<Listing<T>> {
    return this.#parts.listings.read(scope, view, options);
  }

  region(name: string): SourceRecord | undefined {
    return this.#parts.listings.region(name);
  }

  regions(): readonly SourceRecord[] {
    return this.#parts.listings.regions();
  }

  follow(subscriber: Subscriber, options: ServedOptions): Promise<Following> {
    return this.#parts.subscribers.add(subscriber, options);
  }

  find(key: string, options: ServedOptions): Promise<Instance | undefined> {
    return this.#parts.listings.find(key, options);
  }

  hasNode(name: string): boolean {
    return this.#context.state.catalog.checked.withConsulKey(keyOfNodeInstance(name)).size > 0;
  }

  recentEnvironmentsOf(service: string): readonly Environment[] {
    return this.#context.state.rosters.of(service).map(({ environment }) => environment);
  }

  memberIds(): readonly string[] {
    return memberIds(this.#context.standing.membership);
  }

  listedNameOf(consulName: string): string {
    return this.#listedNames.of(consulName);
  }

  async register(
    body: RegistrationBody,
    compat: Compat,
    options: WriteOptions,
    read?: Registration | null,
  ): Promise<void> {
    const registration = await this.#parseAndVet(body, compat, options);
    const { registrations } = this.#parts;
    const writing =
      read === undefined
        ? registrations.register(registration, body.lease_id, options)
        : registrations.replace(read ?? this.#foreignHolderOf(registration), registration, body.lease_id, options);
    this.#logNameWarnings(await writing);
  }

  /** Returns an instance that has the native id, but that `find` overlooks because it is not this service of Consul's API. */
  #foreignHolderOf({ name, id, compat }: Registration): Registration | undefined {
    const listed = this.#context.state.catalog.find(name, id)?.registration;
    const [own, other] = [compat?.consul, listed?.compat?.consul];
    return other && other.agent === own?.agent && other.id === own.id && !other.hosted ? undefined : listed;
  }

  async validate(body: RegistrationBody, compat: Compat, options: WriteOptions): Promise<void> {
    await this.#parseAndVet(body, compat, options);
  }

  #parseAndVet(body: RegistrationBody, compat: Compat, options: WriteOptions): Promise<Registration> {
    const policy = this.#context.settings.ttlPolicy;
    // A Consul client sets only the time until an instance is unhealthy. The heartbeat interval is half of that time
    // and the removal time is twice that time, so the limits are widened to match.
    const maximumSeconds = Math.min(2 * policy.maximumSeconds, maxTtlSeconds);
    const wider = { ...policy, minimumSeconds: policy.minimumSeconds / 2, maximumSeconds };
    const parsed = parseRegistration(body, wider, (name) => this.#parts.registrations.makeId(name));
    return this.#parts.registrations.vet(sealed({ ...parsed, compat }), options);
  }

  async registerHosted({ body, own }: HostedRegistration, options: WriteOptions): Promise<void> {
    const parsed = parseRegistration(body, this.#context.settings.ttlPolicy, (name) =>
      this.#parts.registrations.makeId(name),
    );
    const registration = await this.#parts.registrations.vet(sealed({ ...parsed, ...own }), options);
    this.#logNameWarnings(await this.#parts.registrations.register(registration, body.lease_id, options));
  }

  /** A response of Consul's API has no place for warnings, so the member logs them. */
  #logNameWarnings({ name, created }: RegistrationResult): void {
    const { state, facilities } = this.#context;
    for (const text of created ? nameWarnings(name, state.catalog.service(name)) : [])
      facilities.logger.warn({ service: name }, text);
  }

  confirmHosted(
    node: string,
    instances: readonly UnchangedInstance[],
    options: ServedOptions,
  ): Promise<readonly UnchangedInstance[]> {
    return this.#parts.confirmedResults.confirm(node, instances, options);
  }

  async setCheck(update: CheckUpdate, options: WriteOptions): Promise<void> {
    const command = { type: 'set-check', ...update, output: asOutput(update.output) } as const;
    const withoutKey = { ...options, idempotencyKey: undefined };
    const result = await this.#parts.writes.sendForInstance(command, ['check-set'], withoutKey);
    if (result.type === 'refused') throw explainRefusal(result, update, options);
  }

  async drain({ name, id }: InstanceKey, reason: string | null, options: WriteOptions, force?: boolean): Promise<void> {
    const instance = this.#context.state.catalog.find(name, id);
    // Without a host agent or a run, the end of the maintenance ends every drain.
    const isApart = reason ?? instance?.registration.compat?.consul.hosted ?? instance?.maintenance?.run;
    const why = isApart ? ({ holder: 'maintenance', ...(reason && { reason: asOutput(reason) }) } as const) : {};
    const command = { type: 'set-maintenance', name, id, draining: reason !== null, ...why, force } as const;
    await this.#parts.drains.ofInstance(command, options);
  }
}
