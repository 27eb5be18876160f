/** This file shapes what an agent sees of the history: changes, events of the registry itself, and explanations. */

import { isDeepStrictEqual } from 'node:util';
import type { Phrase } from '../../../shared/base/text/phrases.ts';
import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import { drainedNodeOf } from '../../../shared/model/drains/drained-node.ts';
import type { PastChange } from '../../../shared/model/history.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { defaultWeight } from '../../../shared/replicated/maintenance.ts';
import { cut, cutName, failingCheckOf, listOf, type ToolOutput } from './results.ts';

/** The registry's own sentences quote texts of clients, so they are cut too. This limit leaves them whole. */
const maxSentenceCharacters = 2_000;

export function changeOf(change: PastChange): ToolOutput {
  const { at, type, record, before, instances, actor, reason } = change;
  const keys = changedKeysOf(change);
  return {
    at,
    type,
    service: record.name,
    node: cutName(drainedNodeOf(record)),
    ...(instances > 1 ? { instances } : { id: record.id, region: cutName(record.metadata.region) }),
    environment: record.metadata.environment,
    status: record.status,
    version: cutName(record.version),
    previous_version: cutName(before?.version),
    changed: record.changed,
    ...(keys.length > 0 && listOf('changed_keys', keys, cutName)),
    ...(record.changed?.includes('draining') && { draining: record.draining === true }),
    source: record.source,
    datacenter: record.datacenter,
    ...(record.changed?.includes('leader') && { leader: record.leader === true }),
    ...(record.changed?.includes('weight') && { weight: record.weight ?? defaultWeight }),
    actor: cutName(actor ?? undefined),
    reason: cut(reason),
    failing_check: failingCheckOf(record),
  };
}

/** Returns the keys that were added, removed or given another value, such as `metadata.owner`. */
function changedKeysOf({ record, before }: PastChange): string[] {
  return (['interfaces', 'metadata'] as const).flatMap((field) => {
    const [earlier, later] = [before?.[field], record[field]];
    if (!earlier || !record.changed?.includes(field)) return [];
    return Object.keys({ ...earlier, ...later })
      .filter((key) => !isDeepStrictEqual(earlier[key], later[key]))
      .map((key) => `${field}.${key}`);
  });
}

export function clusterEventOf({ at, since, type, member, text }: ClusterEvent): ToolOutput {
  return { at, since, type, member, text: cut(text, maxSentenceCharacters) };
}

/** The summary has the current facts and the statements, so their lists are omitted. */
export function explanationOf({ current_facts: _, statements: _statements, ...explanation }: Explanation): ToolOutput {
  return {
    ...explanation,
    summary: cut(explanation.summary, 2 * maxSentenceCharacters),
    facts: explanation.facts.map((fact) => ({ ...cutText(fact), actor: cut(fact.actor) })),
    changes: explanation.changes?.map((row) => ({ ...cutText(row), actors: row.actors?.map((actor) => cut(actor)) })),
    leaders: explanation.leaders?.map(cutText),
  };
}

function cutText({ parts: _, ...item }: Phrase): ToolOutput {
  return { ...item, text: cut(item.text, maxSentenceCharacters) };
}
