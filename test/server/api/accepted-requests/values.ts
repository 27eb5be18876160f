import { mainInterfaceKey } from '../../../../src/shared/replicated/endpoints.ts';
import { type RandomInteger, seededRandom } from '../../../consensus/raft/harness/random.ts';

export const nodes = ['db-1', 'DB-1', 'db-2', 'web.example.com'];
export const environments = ['development', 'staging', 'production'];

const oddTexts = [
  '',
  ' ',
  'null',
  '-1',
  '__proto__',
  'a"b\\c',
  'line\nbreak',
  '\u2028',
  '\0',
  '😀𝒳',
  '\ud83d',
  'İß',
  '../x',
];

/** Values of every JSON type, and the numbers that a stored count cannot have. */
const oddValues = [
  true,
  false,
  0,
  -1,
  0.5,
  2 ** 31,
  2 ** 53,
  1e300,
  '7',
  '9'.repeat(400),
  [],
  ['db-1'],
  {},
  { a: { 1: [] } },
];

/** The keys of the metadata that mean something to the registry, each with the values that it expects. */
const reservedKeys: Readonly<Record<string, readonly unknown[]>> = {
  manifest_node: nodes,
  manifest_owner_node: nodes,
  manifest_external: [true],
  manifest_no_address: [true, 'true'],
  manifest_no_address_reason: ['no port'],
  min_up: [0, 1, 2, '1'],
  node_address: ['10.0.0.1', '10.0.0.2'],
  node_meta: [{ rack: 'a' }, { environment: 'staging' }],
  node_refused: [[{ id: 'web', problem: 'invalid' }]],
  [mainInterfaceKey]: ['REST', 'CLI'],
  metadata: [{ manifest_node: 'db-1' }],
};

/** The API validates these keys, so most of their values must be the expected ones. */
const validatedKeys: Readonly<Record<string, readonly unknown[]>> = {
  environment: environments,
  tags: [[], ['core'], ['core', 'canary']],
  dependencies: [['billing'], ['manifest', 'manifest-agent'], ['unknown']],
  description: ['Bills 😀'],
  region: ['eu', '𝒳'],
  owner: ['team'],
};

/** Random values for the fields of requests. Most are usual, and the others lie at the edge of what the API accepts. */
export class Values {
  readonly below: RandomInteger;
  #serial = 0;

  constructor(seed: number) {
    this.below = seededRandom(seed);
  }

  percent(share: number): boolean {
    return this.below(100) < share;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)] as T;
  }

  /** Returns one of the values with the given chance in percent. JSON omits the field otherwise. */
  maybe<T>(share: number, ...values: readonly T[]): T | undefined {
    return this.percent(share) ? this.pick(values) : undefined;
  }

  some<T>(most: number, make: () => T): T[] {
    return Array.from({ length: this.below(most + 1) }, make);
  }

  fresh(prefix: string): string {
    return `${prefix}-${++this.#serial}`;
  }

  /** Each long text is new, so that no two of them can share their memory. One wide character doubles that memory. */
  long(bytes: number): string {
    const start = this.fresh(this.pick(['x', 'X', '€', '😀']));
    const filler = this.pick(['x', 'x', 'x', 'X', '😀', '"']);
    return start + filler.repeat(Math.max(0, (bytes - 12) / (Buffer.byteLength(JSON.stringify(filler)) - 2)));
  }

  text(maxBytes: number): string {
    return this.percent(25) ? this.long(maxBytes) : this.percent(25) ? this.pick(oddTexts) : 'text';
  }

  odd(): unknown {
    return this.percent(40) ? this.long(this.pick([300, 3_000])) : this.pick([...oddTexts, ...oddValues]);
  }

  serviceName(): string {
    if (this.percent(15)) return this.fresh(this.pick(['job', 'j'.repeat(55)]));
    return this.percent(4) ? 'manifest' : this.pick(['billing', 'billing', 'ledger', 'manifest-agent', 'consul', '7']);
  }

  instanceId(): string {
    return this.percent(20) ? this.fresh(this.pick(['id', 'I'.repeat(120)])) : this.pick(['a', 'b', 'c']);
  }

  version(): string {
    return this.percent(10) ? `1.0.0-${this.fresh('v'.repeat(230))}` : this.pick(['1.0.0', '1.0.0', '2.0.0', '0.0.0']);
  }

  address(): string {
    return `10.0.0.${1 + this.below(3)}`;
  }

  interfaces(): Record<string, string> {
    if (this.percent(15)) return { CLI: this.percent(30) ? this.long(1_000) : 'x' };
    const host = this.percent(85)
      ? this.address()
      : this.pick(['[::1]', 'DB-1', this.fresh('h'.repeat(60)) + `.${'h'.repeat(60)}`.repeat(this.pick([2, 20]))]);
    return { REST: `http://${host}:${this.pick([80, 81])}${this.percent(10) ? `/${'p'.repeat(400)}` : ''}` };
  }

  /** @param removals the share of `null` in percent, with which a merge patch removes a key */
  metadata(removals = 2): Record<string, unknown> {
    const entryOf = (keys: typeof reservedKeys, key: string, odd: number) => [
      key,
      this.percent(removals) ? null : this.percent(odd) ? this.odd() : this.pick(keys[key] ?? []),
    ];
    const reserved = [...Object.keys(reservedKeys), 'min_up', 'manifest_node', 'manifest_node', 'manifest_node'];
    const validated = [...Object.keys(validatedKeys), 'environment', 'environment', 'environment'];
    return Object.fromEntries([
      ...this.some(3, () => entryOf(reservedKeys, this.pick(reserved), 35)),
      ...this.some(2, () => entryOf(validatedKeys, this.pick(validated), 4)),
      ...(this.percent(10) ? [[this.text(100), this.odd()]] : []),
    ]);
  }

  /** Consul's meta has only texts. */
  meta(): Record<string, string> {
    const entries = Object.entries(this.percent(60) ? this.metadata(0) : {}).filter(([key]) => /^\w+$/.test(key));
    return Object.fromEntries(entries.map(([key, value]) => [key, String(value).slice(0, 120)]));
  }

  /** Most of these times have a fraction of a millisecond. */
  ttl(): Record<string, number> {
    const interval = this.pick([1, 1.0005, 2.3333, 10, 100.00001]);
    return {
      heartbeat_interval: interval,
      unhealthy_after: interval * 2.1,
      remove_after: interval * this.pick([3.7, 9]),
    };
  }
}
