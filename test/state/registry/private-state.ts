import { type Runtime, Session } from 'node:inspector';

/** The inspector passes objects by id, so values travel through this global variable. */
const shared = globalThis as { inspected?: unknown };

/** Returns the private fields (`#name`) of an object, which only the inspector can list. */
function privateFieldsOf(object: object, session: Session): [string, unknown][] {
  // A session of the own thread calls back at once.
  const post = <Result>(method: string, parameters: object): Result => {
    let outcome: Result | undefined;
    session.post(method, parameters, (error, result) => {
      outcome = error ? undefined : (result as Result);
    });
    if (!outcome) throw new Error(`The inspector did not answer ${method}.`);
    return outcome;
  };
  shared.inspected = object;
  const { objectId } = post<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression: 'inspected' }).result;
  const { privateProperties = [] } = post<{ privateProperties?: { name: string; value?: Runtime.RemoteObject }[] }>(
    'Runtime.getProperties',
    { objectId, ownProperties: true },
  );
  const values = privateProperties.filter(({ value }) => value && value.type !== 'function');
  post('Runtime.callFunctionOn', {
    objectId,
    functionDeclaration: '(...values) => { globalThis.inspected = values; }',
    arguments: values.map(({ value }) => ({
      objectId: value?.objectId,
      value: value?.value,
      unserializableValue: value?.unserializableValue,
    })),
  });
  return values.map(({ name }, position) => [name, (shared.inspected as unknown[])[position]]);
}

/**
 * Copies everything that an object refers to, including private fields, into plain data that a test can compare.
 * @param skipped the fields to omit, such as `RegistryState.#catalog`
 * @param unordered the fields whose maps and sets are sorted, because nothing depends on their order
 */
export function contentsOf(root: object, skipped: ReadonlySet<string>, unordered?: ReadonlySet<string>): unknown {
  const copied = new Set<object>();
  const session = new Session();
  session.connect();
  const copyOf = (value: unknown): unknown => {
    if (typeof value === 'function') return 'a function';
    if (typeof value !== 'object' || value === null) return value;
    if (
      Symbol.iterator in value &&
      (Array.isArray(value) || ArrayBuffer.isView(value) || value instanceof Map || value instanceof Set)
    ) {
      return Array.from(value as Iterable<unknown>, copyOf);
    }
    const owner = Object.getPrototypeOf(value)?.constructor.name ?? 'Object';
    // The parts of the state refer to each other, so each part is copied only once.
    if (owner !== 'Object' && copied.size === copied.add(value).size) return `the ${owner}`;
    const fields = [...Object.entries(value), ...(owner === 'Object' ? [] : privateFieldsOf(value, session))];
    const kept = fields.filter(([name]) => !skipped.has(`${owner}.${name}`));
    return Object.fromEntries(
      kept.map(([name, each]) => [name, unordered?.has(`${owner}.${name}`) ? sorted(copyOf(each)) : copyOf(each)]),
    );
  };
  try {
    return copyOf(root);
  } finally {
    session.disconnect();
    delete shared.inspected;
  }
}

function sorted(copy: unknown): unknown {
  return Array.isArray(copy) ? copy.map((each) => JSON.stringify(sorted(each))).sort() : copy;
}
