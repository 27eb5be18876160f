/**
 * This file shapes what an agent sees of records. Anybody who may register wrote their texts, and each character takes
 * room in the agent's context, so all texts and lists are cut.
 */

import semver from 'semver';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { McpTool } from '../../../shared/model/checks/mcp-findings.ts';
import { isNotChecked, noneDeclared } from '../../../shared/model/checks/not-checked.ts';
import { isPresumed, presumedText } from '../../../shared/model/presumptions.ts';
import type { WatchedRecord } from '../../../shared/model/results.ts';
import { isServing, isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { oneOfEachProcess } from '../../../shared/replicated/drains/processes.ts';
import type { InstanceRecord, Metadata } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { toolCountIn, toolsIn } from '../../../shared/search/listed-tools.ts';
import { fitOf, weightedTermsOf } from '../../../shared/search/terms.ts';

export type ToolOutput = Record<string, unknown>;

const maxTextCharacters = 300;
const maxNameCharacters = 128;
const maxAddressCharacters = 500;
const maxInstances = 10;
const maxMatchingTools = 3;

/** The most items of any list that has no limit of its own. */
export const maxItems = 30;

export const cut = (text = '', most = maxTextCharacters) => shortLine(text, most) || undefined;

export const cutName = (name: string | undefined) => cut(name, maxNameCharacters);

/** Returns a field with the first items. If there are more, the field `<field>_omitted` counts them. */
export function listOf<T>(field: string, items: readonly T[], show: (item: T) => unknown, most = maxItems): ToolOutput {
  const omitted = items.length - most;
  return { [field]: items.slice(0, most).map(show), ...(omitted > 0 && { [`${field}_omitted`]: omitted }) };
}

function toolOf({ name, description }: McpTool): ToolOutput {
  return { name: cutName(name), description: cut(description) };
}

export function failingCheckOf({ checks }: Pick<WatchedRecord, 'checks'>): string | undefined {
  return cut(checks?.find((check) => check.status === 'critical')?.output);
}

export function instanceOf(record: InstanceRecord): ToolOutput {
  const { id, version, status, draining, candidate, leader, interfaces, metadata, checks, source, datacenter } = record;
  const addresses = Object.entries(interfaces).slice(0, maxItems);
  return {
    id,
    version: cutName(version),
    status,
    not_checked: isNotChecked(record) || undefined,
    ...(isPresumed(record) ? { status_note: `It ${presumedText(1)}.` } : { presumed: record.presumed }),
    draining,
    // A candidate that does not lead has `leader: false`, so an agent can also see that a service has no leader.
    leader: candidate ? leader === true : undefined,
    source,
    datacenter,
    environment: metadata.environment,
    region: cutName(metadata.region),
    interfaces: Object.fromEntries(addresses.map(([type, at]) => [cutName(type), cut(at, maxAddressCharacters)])),
    failing_check: failingCheckOf({ checks }),
  };
}

/** Which tools of a service `get_service` returns. */
export interface ToolQuery {
  readonly tool_search?: string | undefined;
  readonly skip_tools?: number | undefined;
}

/** Sorts the tools by how well they fit a text. The tool with exactly this name comes first. */
function rankedTools(metadata: Metadata, text: string): (McpTool & { readonly score: number })[] {
  const weights = weightedTermsOf(text);
  const scoreOf = ({ name, description }: McpTool) => {
    if (name === text) return Number.MAX_VALUE;
    const ofName = name.toLowerCase().includes(text.toLowerCase()) ? 1 : 0;
    return ofName + fitOf(`${name} ${description}`, weights);
  };
  return toolsIn(metadata)
    .map((tool) => ({ ...tool, score: scoreOf(tool) }))
    .sort((one, other) => other.score - one.score);
}

/** `tools_omitted` counts all tools of the service that the result lacks, including those that the registry did not store. */
function toolFields(metadata: Metadata, shown: readonly McpTool[]): ToolOutput {
  const omitted = toolCountIn(metadata) - shown.length;
  return { tools: shown.map(toolOf), ...(omitted > 0 && { tools_omitted: omitted }) };
}

function toolPage(metadata: Metadata, { tool_search, skip_tools = 0 }: ToolQuery): ToolOutput {
  const stored = toolsIn(metadata);
  const matching = tool_search ? rankedTools(metadata, tool_search).filter(({ score }) => score > 0) : stored;
  const end = skip_tools + maxItems;
  const unstored = toolCountIn(metadata) - stored.length;
  const hints = [
    matching.length > end && `For more tools, repeat the call with skip_tools ${end}, or narrow it with tool_search.`,
    unstored > 0 && `${unstored} tools did not fit into the registry. Only tools/list of the service returns them.`,
  ].filter(Boolean);
  return {
    ...toolFields(metadata, matching.slice(skip_tools, end)),
    ...(hints.length > 0 && { hint: hints.join(' ') }),
  };
}

export function matchOf(record: InstanceRecord, task: string): ToolOutput {
  return {
    service: record.name,
    description: cut(descriptionIn(record.metadata)),
    owner: cutName(record.metadata.owner),
    ...instanceOf(record),
    ...toolFields(record.metadata, rankedTools(record.metadata, task).slice(0, maxMatchingTools)),
  };
}

/** Returns the counts of serving instances. An instance that only keeps its traffic after a restart is not up. */
export function countsOf(serving: number, presumed = 0): ToolOutput {
  return { instances_up: serving - presumed, ...(presumed > 0 && { instances_unknown_with_traffic: presumed }) };
}

/** Works like `countsOf` for the records of serving instances. */
export function countRecords(serving: readonly InstanceRecord[]): ToolOutput {
  return countsOf(serving.length, serving.filter(isPresumed).length);
}

/** Counts the instances of each version, with the newest version first. The counts show how far a rollout has come. */
export function versionsOf(instances: readonly InstanceRecord[]): ToolOutput {
  const byVersion = Map.groupBy(oneOfEachProcess(instances), ({ version }) => version);
  const newestFirst = [...byVersion].map(([version, own]) => ({ version, own, parsed: new semver.SemVer(version) }));
  newestFirst.sort((one, other) => other.parsed.compare(one.parsed));
  return listOf('versions', newestFirst, ({ version, own }) => ({
    version: cutName(version),
    instances: own.length,
    ...countRecords(own.filter(isServing)),
  }));
}

/**
 * The service's leaders come first. Instances that are not up get up to half of the places, so that many healthy
 * instances cannot hide them.
 */
function instanceFields(instances: readonly InstanceRecord[]): ToolOutput {
  const leadersFirst = [...instances.filter(({ leader }) => leader), ...instances.filter(({ leader }) => !leader)];
  const up = leadersFirst.filter(isServing);
  const failing = leadersFirst.filter((each) => !isServing(each));
  const placesOfUp = maxInstances - Math.min(failing.length, maxInstances / 2);
  const ordered = [...up.slice(0, placesOfUp), ...failing, ...up.slice(placesOfUp)];
  return { ...countRecords(oneOfEachProcess(up)), ...listOf('instances', ordered, instanceOf, maxInstances) };
}

/** @param instances sorted with the healthy instances first */
export function serviceOf(instances: readonly [InstanceRecord, ...InstanceRecord[]], toolQuery: ToolQuery): ToolOutput {
  const { name, metadata } = instances.find((each) => isTakenAsUp(each) && each.metadata.mcp_tools) ?? instances[0];
  const isUndeclared = instances.some(isNotChecked) && !instances.some((each) => each.metadata.dependencies?.length);
  return {
    service: name,
    description: cut(descriptionIn(metadata)),
    owner: cutName(metadata.owner),
    ...instanceFields(instances),
    ...versionsOf(instances),
    ...listOf('tags', metadata.tags ?? [], cutName),
    ...listOf('dependencies', metadata.dependencies ?? [], cutName),
    ...(isUndeclared && { dependencies_note: noneDeclared }),
    ...toolPage(metadata, toolQuery),
  };
}
