/**
 * The retries and the timeout that a service states in the metadata of its instances. A gRPC client ignores its own
 * service config when it dials `xds:///`, and takes these settings from the route.
 */

/** An absent setting has its default: no retries, or no timeout. */
export interface CallPolicy {
  /** How often a client repeats a call that has failed with `UNAVAILABLE`. */
  readonly retries?: number;
  readonly timeoutMs?: number;
}

type Metadata = Readonly<Record<string, unknown>>;

interface Setting {
  readonly key: string;
  readonly least: number;
  readonly most: number;
  /** Chooses between the values of two instances, so that no call is repeated or ended against the wish of either. */
  readonly cautious: (one: number, other: number) => number;
}

const settings: Readonly<Record<keyof CallPolicy, Setting>> = {
  // gRPC clients make at most five attempts.
  // The route names no back-off, so the default of xDS applies: a pause of about 25 ms before the first retry.
  retries: { key: 'grpc_retries', least: 0, most: 4, cautious: Math.min },
  timeoutMs: { key: 'grpc_timeout_ms', least: 1, most: 86_400_000, cautious: Math.max },
};

const fields = Object.keys(settings) as (keyof CallPolicy)[];

export const callPolicyKeys: readonly string[] = fields.map((field) => settings[field].key);

/** Returns `undefined` for a missing or invalid value. Digits in a string count, because Consul's `Meta` has no numbers. */
function statedIn(metadata: Metadata, { key, least, most }: Setting): number | undefined {
  const given = metadata[key];
  const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
  return typeof value === 'number' && Number.isInteger(value) && value >= least && value <= most ? value : undefined;
}

/** Returns the policy that one instance states. */
export function policyIn(metadata: Metadata): CallPolicy {
  const policy: Partial<Record<keyof CallPolicy, number>> = {};
  for (const field of fields) {
    const value = statedIn(metadata, settings[field]);
    if (value) policy[field] = value;
  }
  return policy;
}

/**
 * Returns the policy that suits both. The defaults are the most cautious values, so a setting needs both to state it.
 * A route combines all instances that its name selects and that xDS can offer, whatever their status or region.
 */
export function commonPolicy(one: CallPolicy, other: CallPolicy): CallPolicy {
  const policy: Partial<Record<keyof CallPolicy, number>> = {};
  for (const field of fields) {
    const [first, second] = [one[field], other[field]];
    if (first !== undefined && second !== undefined) policy[field] = settings[field].cautious(first, second);
  }
  return policy;
}

/** Returns why xDS ignores this key of the metadata, or `null` if the value is valid or the key is no setting. */
export function callPolicyProblem(metadata: Metadata, key: string): string | null {
  const setting = Object.values(settings).find((each) => each.key === key);
  if (!setting || metadata[key] === null || statedIn(metadata, setting) !== undefined) return null;
  return `xDS ignores this value. Write a whole number from ${setting.least} to ${setting.most}.`;
}
