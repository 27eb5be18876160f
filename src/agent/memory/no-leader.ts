/** Another instance may have been elected since a member gave an answer. So nothing that the agent remembers names a leader. */

import { leaderLabel } from '../../shared/model/selector/selector.ts';
import { readJson } from '../json.ts';
import { type Answer, provisional } from './questions.ts';

/** Returns the same object if the answer names no leader. */
export function withoutLeader<T extends Answer>(answer: T): T {
  const json = answer.body.includes(leaderLabel) ? readJson(answer.body) : undefined;
  const text = JSON.stringify(withoutLeadership(json));
  return text === JSON.stringify(json) ? answer : provisional({ ...answer, body: Buffer.from(text) });
}

/** Removes the marks of a leader from the JSON of Consul's API, of Manifest's own API and of Prometheus's targets. */
export function withoutLeadership(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (Array.isArray(json)) return json.map(withoutLeadership);
  const fields = Object.entries(json).flatMap(([name, value]): [string, unknown][] => {
    if (name === 'metadata') return [[name, value]];
    if (name === '__meta_manifest_leader' || (name === 'leader' && value === true)) return [];
    if (name === 'leader_token' && typeof value === 'number') return [];
    if ((name === 'Tags' || name === 'ServiceTags') && Array.isArray(value))
      return [[name, value.filter((tag) => String(tag).toLowerCase() !== leaderLabel)]];
    const isMetaOfService = name === 'ServiceMeta' || (name === 'Meta' && 'Tags' in json);
    if (isMetaOfService && value?.leader === 'true') return [[name, { ...value, leader: 'false' }]];
    return [[name, withoutLeadership(value)]];
  });
  return Object.fromEntries(fields);
}
