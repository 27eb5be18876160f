import { choiceOf, never } from '../../shared/model/traffic.ts';
import { conditionOfRecord } from '../../shared/replicated/conditions.ts';
import { isForeignTag } from '../../shared/replicated/queries/tags.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { bytesPerSlice } from './encoding.ts';

/** One instance in the format of Prometheus's HTTP service discovery. */
export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** The metadata keys with which an instance sets the path and the scheme under which Prometheus scrapes it. */
export const scrapeKeys = { path: 'metrics_path', scheme: 'metrics_scheme' } as const;

/** The metadata keys whose label is `__meta_manifest_KEY` instead of `__meta_manifest_metadata_KEY`. */
const ownLabels = ['environment', 'region', 'owner'] as const;

/** Yields the comma-separated JSON of the targets, in pieces that are short enough not to block the event loop. */
export function* textsOf(instances: readonly InstanceRecord[]): Generator<string, void> {
  let texts: string[] = [];
  let sizeBytes = 0;
  for (const instance of instances) {
    const target = choiceOf(conditionOfRecord(instance), 'prometheus') === never ? null : targetOf(instance);
    if (!target) continue;
    const text = JSON.stringify(target);
    texts.push(text);
    // Long metadata is slow to convert even if few of its values become labels.
    sizeBytes += text.length + JSON.stringify(instance.metadata).length;
    if (sizeBytes < bytesPerSlice) continue;
    yield texts.join();
    texts = [];
    sizeBytes = 0;
  }
  if (texts.length > 0) yield texts.join();
}

/** Returns the scrape target of an instance, or `null` if the instance has no REST interface. */
export function targetOf(record: InstanceRecord): TargetGroup | null {
  const url = httpAddress(record);
  if (!url) return null;
  const port = url.port || (url.protocol === 'https:' ? '443' : '80');
  return { targets: [`${url.hostname}:${port}`], labels: Object.assign(labelsOf(record), scrapeLabels(record, url)) };
}

function httpAddress({ interfaces }: InstanceRecord): URL | null {
  const address = Object.hasOwn(interfaces, 'REST') ? interfaces.REST : undefined;
  return address === undefined ? null : URL.parse(address);
}

function scrapeLabels({ metadata }: InstanceRecord, url: URL): Record<string, string> {
  const [path, scheme] = [metadata[scrapeKeys.path], metadata[scrapeKeys.scheme]];
  return {
    __scheme__: scheme === 'http' || scheme === 'https' ? scheme : url.protocol.slice(0, -1),
    ...(typeof path === 'string' && path.startsWith('/') ? pathLabels(path) : {}),
  };
}

/** Prometheus would escape a query in the path. It takes each parameter from a label, which holds only one value. */
function pathLabels(target: string): Record<string, string> {
  const [path = '', ...query] = target.split('?');
  const labels: Record<string, string> = { __metrics_path__: path };
  for (const [name, value] of new URLSearchParams(query.join('?'))) {
    // Before version 3, Prometheus refuses the whole list if one label has another character in its name.
    if (/^\w+$/.test(name)) labels[`__param_${name}`] ??= value;
  }
  return labels;
}

function labelsOf({ name, id, version, status, metadata, datacenter, leader }: InstanceRecord): Record<string, string> {
  const labels: Record<string, string> = {
    __meta_manifest_service: name,
    __meta_manifest_instance_id: id,
    __meta_manifest_version: version,
    __meta_manifest_status: status,
  };
  if (datacenter !== undefined) labels.__meta_manifest_datacenter = datacenter;
  if (leader) labels.__meta_manifest_leader = 'true';
  for (const key of ownLabels) {
    const value = metadata[key];
    if (value !== undefined) labels[`__meta_manifest_${key}`] = value;
  }
  const tags = metadata.tags?.filter((tag) => !isForeignTag(tag, metadata)) ?? [];
  if (tags.length > 0) labels.__meta_manifest_tags = joined(tags);
  for (const key of Object.keys(metadata).sort()) {
    const label = `__meta_manifest_metadata_${key.replace(/[^a-zA-Z0-9_]/g, '_')}`;
    const text = textOf(metadata[key]);
    if (key === 'tags' || ownLabels.some((own) => own === key) || text === null) continue;
    // Two keys can map to the same label name. The key that sorts first wins.
    labels[label] ??= text;
  }
  return labels;
}

/** Converts a string, number or boolean, or a list of these, to a label value. Returns `null` for other values. */
function textOf(value: unknown): string | null {
  if (Array.isArray(value)) {
    const texts = value.map(textOf).filter((text) => text !== null);
    return texts.length === value.length && texts.length > 0 ? joined(texts) : null;
  }
  return typeof value === 'object' ? null : String(value);
}

/**
 * Joins a list with commas, and adds one at both ends, so that a regular expression such as `.*,core,.*` matches any element.
 */
function joined(texts: readonly string[]): string {
  return `,${texts.join(',')},`;
}
