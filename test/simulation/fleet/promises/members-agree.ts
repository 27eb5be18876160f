/** A part of promise 4: members that have applied the same log give the same verdict, whenever they have started. */

import { isDeepStrictEqual } from 'node:util';
import type { Member } from '../../../../src/member/member.ts';
import { expectRefusal } from '../../hosts.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';

const compareEveryMs = 11_000;

export function judgeAgreement(fleet: Fleet): void {
  const { day, members, story } = fleet;
  const compare = async (service: Service) => {
    const running = members.hosts.flatMap(({ member }) => member ?? []);
    const answers = (await Promise.all(running.map((member) => verdictAt(member, service)))).flat();
    for (const [at, { index, verdict, hasReports }] of answers.entries()) {
      // A member that has not got a caller's report yet rightly says that `expect` would end the alarm.
      const peer = answers.slice(0, at).find((each) => each.index === index && each.hasReports === hasReports);
      if (!peer) continue;
      const message = `two members judge ${service.label} differently: ${JSON.stringify([verdict, peer.verdict])}`;
      story.expect('4-members-disagree', isDeepStrictEqual(verdict, peer.verdict), message);
    }
  };
  if (day.members > 1) fleet.every(compareEveryMs, () => day.services.map(compare));
}

/** The result is empty if the member refuses, or applies an entry during the read. */
async function verdictAt(
  member: Member,
  { name, environment }: Service,
): Promise<{ index: number; verdict: unknown; hasReports: boolean }[]> {
  const index = member.status().appliedIndex;
  const why = await member.registry.why({ service: name, environment }, { consistency: 'stale' }).catch(expectRefusal);
  if (!why || member.status().appliedIndex !== index) return [];
  const text = JSON.stringify(why.value.verdict ?? null);
  return [{ index, verdict: JSON.parse(text, withoutCalls), hasReports: text.includes('"failing_calls"') }];
}

/** The reports of callers are not in the log, and reach the members at different times. `witnesses-heard.ts` judges them. */
function withoutCalls(key: string, value: unknown): unknown {
  if (key === 'failing_calls') return undefined;
  const { state, serving, presumed } = Object(value);
  if (state !== 'failing_calls') return value;
  return { ...Object(value), state: presumed === serving ? 'presumed' : 'up', needs_attention: false };
}
