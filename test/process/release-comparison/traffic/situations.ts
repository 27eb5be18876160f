import type { SimulatedRandom } from '../../../simulation/random.ts';

/** An instance responds with a status, resets the connection, or does not listen. */
export type Behaviour = number | 'reset' | 'dead';

/** A service, and the calls that one caller makes to it in a row. */
export interface Situation {
  readonly title: string;
  readonly instances: readonly {
    readonly does?: Behaviour;
    readonly version?: string;
    /** The path of the registered address. */
    readonly path?: string;
    readonly metadata?: object;
    readonly maintenance?: object;
  }[];
  /** What is compared: the calls of each instance, or which instance gets nearly all. The default is how many get any. */
  readonly shares?: 'exact' | 'majority';
  /** The default of 12 calls is a whole number of rounds for up to four instances. */
  readonly count?: number;
  readonly method?: string;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly environment?: string;
  readonly zone?: string;
  readonly filter?: object;
}

/** The seed decides how many ordinary instances a service has, and with which status its instances fail. */
export function situationsOf(random: SimulatedRandom): Situation[] {
  const some = (instance: Situation['instances'][number] = {}) =>
    Array.from({ length: 2 + random.integer(3) }, () => instance);
  const inEnvironment = (environment: string) => ({ metadata: { environment } });
  const post = { method: 'POST', body: 'an order', headers: { authorization: 'Bearer abc' } };
  const unavailable = { does: random.pick([502, 503, 504]) };
  const healthy: Situation[] = [
    { title: 'equal instances', instances: some() },
    { title: 'a POST to an address with a path', instances: some({ path: '/api' }), ...post },
    { title: 'a drained instance', instances: [...some(), { maintenance: { draining: true } }] },
    { title: 'a zone', instances: [...some({ metadata: { zone: 'a' } }), { metadata: { zone: 'b' } }], zone: 'a' },
    { title: 'an empty zone', instances: some({ metadata: { zone: 'a' } }), zone: 'b' },
    { title: 'a filter', instances: [...some({ version: '2.1.0' }), {}], filter: { version: '^2' } },
    {
      title: 'an environment',
      instances: [...some(inEnvironment('staging')), inEnvironment('production'), {}],
      environment: 'staging',
    },
    {
      title: 'staging lacks the service',
      instances: [...some(), inEnvironment('production')],
      environment: 'staging',
    },
    {
      title: 'a caller without an environment',
      instances: [{}, inEnvironment('staging'), inEnvironment('production')],
    },
    { title: 'a missing resource', instances: some({ does: 404 }) },
    { title: 'no instance', instances: [], count: 1 },
    { title: 'a dead instance', instances: [{}, { does: 'dead' }], ...post },
  ];
  return [
    ...healthy.map((situation) => ({ ...situation, shares: 'exact' as const })),
    {
      title: 'weights',
      instances: [{ maintenance: { weight: 1 } }, { maintenance: { weight: 1_000 } }],
      shares: 'majority',
    },
    { title: 'a redirect', instances: some(), path: '/moved' },
    { title: 'a GET and one unavailable instance', instances: [{}, unavailable] },
    { title: 'a POST and one unavailable instance', instances: [{}, unavailable], ...post },
    { title: 'an idempotent POST', instances: [{}, unavailable], ...post, headers: { 'idempotency-key': 'k' } },
    { title: 'a GET and a reset', instances: [{}, { does: 'reset' }] },
    { title: 'a POST and a reset', instances: [{}, { does: 'reset' }], ...post },
    { title: 'one instance with errors', instances: [{}, {}, { does: random.pick([429, 500]) }] },
    { title: 'errors everywhere', instances: some({ does: random.pick([429, 500]) }) },
    { title: 'only unavailable instances', instances: some(unavailable), count: 1 },
    { title: 'only dead instances', instances: some({ does: 'dead' }), count: 2 },
  ];
}
