/** Describes an instance by the lookups that find it, so that `apply` can tell an edit from the loss of another instance. */

import { formatList } from '../../shared/base/text/formats.ts';
import { foundKeys } from '../../shared/model/checks/mcp-findings.ts';
import { owningNodeKey } from '../../shared/replicated/access/node-limits.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { environmentOfWord, isFurther, longName } from '../../shared/replicated/environment-names.ts';
import { namesEnvironment } from '../../shared/replicated/queries/tags.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { shownInterfaces } from '../../shared/replicated/secrets.ts';

/** The fields of an entry or a record that decide which lookups find it, and for how long. */
export type Findable = Pick<Registration, 'version' | 'interfaces' | 'metadata' | 'candidate' | 'checks' | 'permanent'>;

/** The registry adds these keys, so no file has to repeat them. */
export const addedKeys: readonly string[] = [...foundKeys, owningNodeKey];

/** Returns a description of each single condition that the instance meets, such as `the tag eu`. */
export function lookupsOf({ version, interfaces, metadata, candidate }: Findable): readonly string[] {
  const { tags = [], environment, dependencies = [], ...others } = metadata;
  return [
    ...(environment ? [`the environment ${environment}`] : []),
    ...tags.map((tag) => `the tag ${tag}`),
    // This is the default of an entry without a version.
    ...(version === '0.0.0' ? [] : [`the version ${version}`]),
    ...Object.keys(interfaces).map((type) => `the interface ${type}`),
    ...dependencies.map((name) => `the dependency ${name}`),
    // A filter compares the text of a value, and never looks into a list or an object.
    ...Object.entries(others)
      .filter(([key, value]) => !addedKeys.includes(key) && Object(value) !== value)
      .map(([key, value]) => `metadata.${key}=${value}`),
    ...(candidate ? ['a leader'] : []),
  ];
}

/** Returns the environments whose lookups find the instance. Without an environment of its own, its tags count. */
export function environmentsOf({ metadata: { environment, tags = [] } }: Findable): readonly string[] {
  return environment ? [environment] : [...new Set(tags.filter(namesEnvironment).map(longName))].sort();
}

/** Returns the other names that the instance gives to its environment, such as the tag `qa`, or the text under the key `env`. */
export function environmentPartsOf(instance: Findable): readonly string[] {
  const { environment, tags = [] } = instance.metadata;
  const isPart = (tag: string) => {
    const meant = environmentOfWord(tag);
    return meant !== undefined && meant === (environment ?? meant) && !namesEnvironment(tag);
  };
  const stated = environment ? [] : statedNamesOf(instance).filter((each) => !environmentsOf(instance).includes(each));
  return [...new Set([...tags.filter(isPart), ...stated])].sort();
}

/** These names have no effect in the registry, but they show which environment the author of a file means. */
function statedNamesOf({ metadata: { tags = [], ...others } }: Findable): readonly string[] {
  const texts = [...tags, ...Object.entries(others).map(([key, value]) => `${key}=${value}`)];
  const named = texts.flatMap((text) => /^env(?:ironment)?[=:-](.+)$/i.exec(text)?.[1] ?? []);
  return [...named, ...tags.filter(isFurther)].map((each) => longName(each.toLowerCase()));
}

/** Names the environment of an instance in a message, such as `staging (qa)`. */
export function placeOf(instance: Findable): string {
  const parts = environmentPartsOf(instance).join(', ');
  return `${formatList(environmentsOf(instance)) || 'no environment'}${parts && ` (${parts})`}`;
}

/** Returns the addresses as reads show them, so that an entry can be compared with a record. */
export function addressesOf({ interfaces }: Findable): readonly string[] {
  return Object.values(shownInterfaces(interfaces));
}

/** Whether both lead to the same server. A command such as `psql` decides only for an instance without a network address. */
export function sharesAddress(one: Findable, other: Findable): boolean {
  const plain = (address: string) => address.replace(/^[\w+.-]+:\/\/|\/$/g, '');
  const all = addressesOf(other);
  const inNetwork = all.filter((address) => endpointOf(address));
  const own = addressesOf(one).map(plain);
  // Two databases can share the address of an admin page.
  const hasMoved = Object.entries(shownInterfaces(other.interfaces)).some(
    ([type, address]) => inNetwork.includes(address) && type in one.interfaces && !own.includes(plain(address)),
  );
  return !hasMoved && (inNetwork.length > 0 ? inNetwork : all).some((address) => own.includes(plain(address)));
}
