/** A place at which the response of this build differs from that of the latest release. */
export interface Difference {
  /** The title of the step. */
  readonly title: string;
  /** The whole request of the step. */
  readonly request: string;
  /** The fields that lead to the place, as in `body.instances[].status`. `[+]` is an entry that only this build lists. */
  readonly path: string;
  readonly released: unknown;
  readonly built: unknown;
  /** This is true if the response of the release lacks this field. */
  readonly isAddedField?: boolean;
  /** The whole responses of the step. */
  readonly responses?: { readonly released: unknown; readonly built: unknown };
}

/** Selects differences by their step and their place. */
export interface Pattern {
  /** The default is every step. */
  readonly title?: RegExp;
  readonly path: RegExp;
  /** Narrows the pattern to certain values. */
  readonly when?: (difference: Difference) => boolean;
  readonly reason: string;
  /** This is true if only a host agent shows the difference. */
  readonly needsAgent?: boolean;
}

export function fits({ title, path, when }: Pattern, difference: Difference): boolean {
  return (title?.test(difference.title) ?? true) && path.test(difference.path) && (when?.(difference) ?? true);
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const below = (path: string, key: string): string => (path ? `${path}.${key}` : key);

/** The keys of these objects are users' data, so a further key is no added field. */
function hasDataAsKeys(title: string, path: string): boolean {
  if (path === 'body') return /\/agent\/(services|checks)|\/catalog\/services|\/metrics\/services/.test(title);
  return /(^|\.)(metadata|interfaces|version_counts|labels|\w*Meta|Services|hits|\w*facts)$/.test(path);
}

/**
 * Returns the places at which two responses differ.
 * @param isIrrelevant selects the differences to omit, such as random values
 */
export function differencesOf(whole: Difference, isIrrelevant: (difference: Difference) => boolean): Difference[] {
  const { title, path, released, built } = whole;
  if (released === built || isIrrelevant(whole)) return [];
  if (isRecord(released) && isRecord(built)) {
    return Object.keys({ ...released, ...built }).flatMap((key) => {
      const isAddedField = released[key] === undefined && !hasDataAsKeys(title, path);
      const field = { ...whole, path: below(path, key), released: released[key], built: built[key], isAddedField };
      return differencesOf(field, isIrrelevant);
    });
  }
  if (!Array.isArray(released) || !Array.isArray(built) || built.length < released.length) return [whole];
  // The entries of the release are still compared if this build lists further ones between them.
  let further = 0;
  return built.flatMap((entry, at) => {
    const pair = { ...whole, path: `${path}[]`, released: released[at - further], built: entry };
    const differences = differencesOf(pair, isIrrelevant);
    if (released.length + further === built.length || differences.every((each) => each.isAddedField))
      return differences;
    further++;
    return [{ ...whole, path: `${path}[+]`, released: undefined, built: entry }];
  });
}

/** Yields the path of each field that has a value. */
export function* fieldsOf(value: unknown, path = ''): Generator<string> {
  if (value !== undefined) yield path;
  if (Array.isArray(value)) for (const entry of value) yield* fieldsOf(entry, `${path}[]`);
  else if (isRecord(value)) for (const [key, each] of Object.entries(value)) yield* fieldsOf(each, below(path, key));
}
