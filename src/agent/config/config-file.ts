import { type Node, parseTree } from 'jsonc-parser';
import { isObject } from '../../shared/base/is-object.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { checkJsonText, type RepeatedKey } from '../../shared/base/text/json-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { type Mistake, plain, refuseWrongBlocks, type Written } from '../../shared/consul/file-definitions.ts';
import { type HclDocument, hclLimits, parseHcl } from '../../shared/consul/hcl/parser.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import { ConfigError, type ConfigLocation, type Remark } from './agent-config.ts';

/** One parsed file, which knows the line of each of its objects and keys. */
export interface ConfigFile {
  readonly root: Written;
  /** Returns the place of the key in any spelling, or else the place of the object. */
  placeOf(object: Written, key?: string): ConfigLocation;
  readonly mistake: Mistake;
  readonly warnings: readonly Remark[];
}

type Positions = Pick<HclDocument, 'keys'> & { readonly blocks: ReadonlyMap<unknown, { readonly position: number }> };

interface Parsed extends Positions {
  readonly root: Written;
  readonly repeated?: readonly RepeatedKey[];
}

/** @param text the result of `decodeSavedText` @throws ConfigError */
export function parseConfigFile(file: string, text: string): ConfigFile {
  // The text also decides, because Consul reads JSON from a file whose name ends with .hcl too.
  const hcl = file.endsWith('.json') || /^\s*\{/.test(text) ? null : inFile(file, () => parseHcl(text));
  const { root, blocks, keys, repeated = [] }: Parsed = hcl ?? inFile(file, () => parseJson(text));
  const lineEnds = Array.from(text.matchAll(/\n/g), ({ index }) => index);
  const lineAt = (position: number): number => lowerBound(lineEnds, position) + 1;
  const placeOf = (object: Written, key?: string): ConfigLocation => {
    const own = keys.get(object) ?? new Map<string, number>();
    const ofKey =
      key === undefined ? undefined : (own.get(key) ?? [...own].find(([each]) => plain(each) === plain(key))?.[1]);
    return { file, line: lineAt(ofKey ?? blocks.get(object)?.position ?? 0) };
  };
  const mistake: Mistake = (problem, object, key) => errorAt(placeOf(object, key), `${problem}.`);
  if (hcl) refuseWrongBlocks(root, hcl, mistake);
  const warnings = repeated.map(([key, position]) => ({
    file,
    line: lineAt(position),
    text: `"${key}" occurs twice in one object, and only this value counts. Remove one of the two.`,
  }));
  return { root, placeOf, mistake, warnings };
}

export function placeText({ file, line }: ConfigLocation): string {
  return `${file}, line ${line}`;
}

export function errorAt(place: ConfigLocation, text: string): ConfigError {
  return new ConfigError(printable(`${placeText(place)}: ${text}`));
}

/** Adds the name of the file to the error of a parser or decoder, which names the line itself. */
export function inFile<T>(file: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    const problem = errorText(error);
    throw new ConfigError(printable(`${file}${problem.startsWith('line ') ? ',' : ':'} ${problem}.`));
  }
}

/** JSON has the same limits as HCL. An empty file has no settings, as in Consul. */
function parseJson(text: string): Parsed {
  if (text.length > hclLimits.characters) throw new Error(tooLarge);
  const repeated = text.trim() === '' ? [] : checkJsonText(text, hclLimits.nesting);
  const blocks = new Map<unknown, { position: number }>();
  const keys = new Map<unknown, Map<string, number>>();

  function convert({ type, value, offset, children = [] }: Node): unknown {
    if (type === 'array') return children.map(convert);
    if (type !== 'object') return value;
    const properties = children.map((property) => property.children as [key: Node, value: Node]);
    const object = Object.fromEntries(properties.map(([key, content]) => [key.value, convert(content)]));
    blocks.set(object, { position: offset });
    keys.set(object, new Map(properties.map(([key]) => [key.value, key.offset])));
    return object;
  }

  const tree = parseTree(text);
  const root = (tree && convert(tree)) ?? {};
  if (isObject(root)) return { root, blocks, keys, repeated };
  throw new Error('line 1: the file must have one JSON object, such as {"services": [...]}');
}

export const tooLarge = `a file can have at most ${hclLimits.characters.toLocaleString('en-US')} characters; split the file`;
