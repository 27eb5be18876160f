import { isObject } from '../../shared/base/is-object.ts';
import type { Written } from '../../shared/consul/file-definitions.ts';
import { nearestName } from '../../shared/replicated/validation/nearest-name.ts';
import type { ConfigError, ConfigLocation, Remark } from './agent-config.ts';
import { type ConfigFile, errorAt } from './config-file.ts';
import {
  notNeededSettings,
  type ReadSetting,
  readSettings,
  settingBlocks,
  unsupportedSettings,
} from './setting-table.ts';

interface Setting {
  readonly value: unknown;
  readonly place: ConfigLocation;
}

/**
 * The settings of all files, merged as Consul merges them: a later value replaces an earlier one, lists are joined, and
 * blocks are merged key by key. The letter case of a key does not matter. Each method throws `ConfigError`.
 */
export class Settings {
  readonly notNeeded: string[] = [];
  readonly notSupported: Remark[] = [];
  readonly warnings: Remark[] = [];
  /** Has all values of a name, in the order of the files. */
  readonly #values = new Map<string, Setting[]>();

  constructor(files: readonly ConfigFile[]) {
    for (const file of files) this.#collect(file, file.root, '');
    for (const [name, all] of this.#values) {
      const last = all.at(-1);
      if (last && !readSettings.some((each) => each === name)) this.#classify(name, last);
    }
  }

  has(name: ReadSetting): boolean {
    return this.#values.has(name);
  }

  /** An empty string counts as not set, as in Consul. */
  text(name: ReadSetting): string | undefined {
    return this.#all(name, 'a string', isText).at(-1) || undefined;
  }

  flag(name: ReadSetting, byDefault = false): boolean {
    return this.#all(name, 'true or false, without quotes', (value) => typeof value === 'boolean').at(-1) ?? byDefault;
  }

  /** Returns `null` for a port below 1, which turns the listener off. */
  port(name: ReadSetting, byDefault: number): number | null {
    const isPort = (value: unknown): value is number => Number.isInteger(value) && Number(value) <= 65_535;
    const port = this.#all(name, 'a port up to 65535 without quotes, or -1 to turn it off', isPort).at(-1) ?? byDefault;
    return port > 0 ? port : null;
  }

  /** Returns the strings of all files, each with its place. */
  texts(name: ReadSetting): readonly (readonly [string, ConfigLocation])[] {
    const isTexts = (value: unknown): value is string[] => Array.isArray(value) && value.every(isText);
    const lists = this.#all(name, 'a list of strings, such as ["a", "b"]', isTexts);
    return (this.#values.get(name) ?? []).flatMap(({ place }, at) =>
      (lists[at] ?? []).map((text) => [text, place] as const),
    );
  }

  /** Returns the entries of the blocks of all files, each with its place. */
  textMap(name: ReadSetting): readonly (readonly [key: string, value: string, ConfigLocation])[] {
    return (this.#values.get(name) ?? []).flatMap(({ value, place }) =>
      parseBlocks(name, { value, place }).flatMap((block) =>
        Object.entries(block).map(([key, each]) => {
          if (isText(each)) return [key, each, place] as const;
          throw errorAt(place, `${name}.${key} must be a string. Put the value in double quotes.`);
        }),
      ),
    );
  }

  /** Returns the place of the value that counts. The setting must be present. */
  placeOf(name: ReadSetting): ConfigLocation {
    const place = this.#values.get(name)?.at(-1)?.place;
    if (!place) throw new Error(`${name} is not set`);
    return place;
  }

  error(name: ReadSetting, text: string): ConfigError {
    return errorAt(this.placeOf(name), text);
  }

  #all<T>(name: ReadSetting, type: string, isValid: (value: unknown) => value is T): readonly T[] {
    return (this.#values.get(name) ?? []).map(({ value, place }) => {
      if (isValid(value)) return value;
      throw errorAt(place, `${name} must be ${type}.`);
    });
  }

  #collect(file: ConfigFile, object: Written, prefix: string): void {
    for (const [key, value] of Object.entries(object)) {
      if (value === null) continue;
      const name = prefix + key.toLowerCase();
      const setting = { value, place: file.placeOf(object, key) };
      if (key.includes('.'))
        throw errorAt(
          setting.place,
          `The key "${key}" has a dot. Write a block instead, such as ports { http = 8500 }.`,
        );
      if (settingBlocks.includes(name))
        for (const block of parseBlocks(name, setting)) this.#collect(file, block, `${name}.`);
      else if (this.#values.has(name)) this.#values.get(name)?.push(setting);
      else this.#values.set(name, [setting]);
    }
  }

  #classify(name: string, { value, place }: Setting): void {
    const reason = unsupportedSettings.get(name);
    // To ignore a misspelled `service` would deregister that service at a reload.
    const meant = reason ? null : nearestName(name, [...readSettings, ...settingBlocks], name.length > 5 ? 2 : 1);
    const isKnown = notNeededSettings.includes(name);
    if (meant && !isKnown) throw errorAt(place, `Consul has no setting "${name}". Did you mean "${meant}"?`);
    // DNS works without the settings that tune it, so they must not fail a dry run.
    const remarks = name.startsWith('dns_config.') ? this.warnings : this.notSupported;
    if (reason && !isOff(value)) remarks.push({ ...place, text: `${name} has no effect. ${reason}` });
    else if (
      reason ||
      isKnown ||
      notNeededSettings.some((each) => each.endsWith('*') && name.startsWith(each.slice(0, -1)))
    ) {
      this.notNeeded.push(name);
    } else {
      remarks.push({
        ...place,
        text: `"${name}" is no known setting of Consul, and has no effect. It is probably a typo.`,
      });
    }
  }
}

/** HCL represents a block as a list of objects. */
function parseBlocks(name: string, { value, place }: Setting): readonly Written[] {
  const blocks = [value].flat();
  if (blocks.every(isObject)) return blocks;
  throw errorAt(place, `${name} must be a block in { }.`);
}

/** Returns whether a value asks for nothing, as `false`, `-1`, `"0s"`, `[]` and `{ enabled = false }` do. */
export function isOff(value: unknown): boolean {
  if (typeof value === 'number') return value <= 0;
  if (typeof value !== 'object' || value === null) return !value || value === '0s';
  return ('enabled' in value && value.enabled === false) || Object.values(value).every(isOff);
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}
