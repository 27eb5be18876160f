import { describe, expect, it } from 'vitest';
import { DevJournal, type StatusObservation } from '../../../src/cli/dev/dev-journal.ts';
import { finding } from '../../../src/shared/model/advice/sentences.ts';
import type { ClusterStatus } from '../../../src/shared/model/service.ts';
import { statusOf } from '../scripted-member.ts';

const silence: StatusObservation = { type: 'silence' };

/** What a member says that knows of this leader. */
function says(leader: string | null, term: number, serves = true): StatusObservation {
  return { type: 'answer', status: statusOf(leader, { term }) as ClusterStatus, serves };
}

function journalOfThree(): DevJournal {
  return new DevJournal(['node-1', 'node-2', 'node-3'], 1_000);
}

function startedJournal(): DevJournal {
  const journal = journalOfThree();
  for (const id of ['node-1', 'node-2', 'node-3']) journal.observed(id, says('node-2', 1), 1_000);
  return journal;
}

const texts = (lines: readonly { readonly text: string }[]) => lines.map(({ text }) => text);

describe('the journal of a cluster', () => {
  it('reports that the cluster is ready, once, when a leader serves', () => {
    const journal = journalOfThree();
    expect(texts(journal.observed('node-1', says(null, 0), 1_100))).toEqual([]);
    expect(texts(journal.observed('node-1', says('node-2', 1), 1_900))).toEqual([]);
    expect(journal.ready).toBe(false);
    expect(texts(journal.observed('node-2', says('node-2', 1), 2_234))).toEqual([
      'cluster ready: leader node-2 (1.2 s)',
    ]);
    expect(texts(journal.observed('node-2', says('node-2', 1), 2_500))).toEqual([]);
    expect([journal.ready, journal.leader]).toEqual([true, 'node-2']);
  });

  it('does not report that the cluster is ready before the first member responds or has ended', () => {
    const [slow, failing] = [journalOfThree(), journalOfThree()];
    for (const journal of [slow, failing]) expect(journal.observed('node-2', says('node-2', 1), 2_000)).toEqual([]);
    expect(texts(slow.observed('node-1', says(null, 0), 3_000))).toEqual(['cluster ready: leader node-2 (2.0 s)']);
    expect(texts(failing.ended('node-1', 'ended', 3_000))).toContain('cluster ready: leader node-2 (2.0 s)');
  });

  const waits: StatusObservation = {
    type: 'answer',
    status: statusOf(null, { advice: 'Waiting for node-3.', findings: [finding('founding', [])] }) as ClusterStatus,
    serves: false,
  };

  it('repeats the advice of a member that waits for its operator, once and not at once', () => {
    const journal = startedJournal();
    expect(texts(journal.observed('node-1', waits, 1_100))).toEqual([]);
    expect(texts(journal.observed('node-1', waits, 3_100))).toEqual(['node-1: Waiting for node-3.']);
    expect(texts(journal.observed('node-1', waits, 9_000))).toEqual([]);
  });

  it('holds back the advice until the start has made no progress for 15 s', () => {
    const journal = journalOfThree();
    journal.observed('node-1', waits, 2_000);
    expect(journal.observed('node-1', waits, 10_000)).toEqual([]);
    journal.observed('node-2', says(null, 0), 12_000);
    expect(journal.observed('node-1', waits, 26_999)).toEqual([]);
    expect(texts(journal.observed('node-1', waits, 27_000))).toEqual(['node-1: Waiting for node-3.']);
  });

  it('holds back the advice while a ready cluster still waits for a slow member', () => {
    const journal = journalOfThree();
    journal.observed('node-1', waits, 2_000);
    journal.observed('node-2', says('node-2', 1), 2_000);
    expect([journal.ready, journal.observed('node-1', waits, 10_000)]).toEqual([true, []]);
  });

  it('offers --fresh for a member that has lost its data', () => {
    const journal = journalOfThree();
    const status = statusOf(null, {
      advice: 'Replace it.',
      findings: [finding('needs-replacement', ['node-1'])],
    }) as ClusterStatus;
    journal.observed('node-1', { type: 'answer', status, serves: false }, 1_100);
    const lines = journal.observed('node-1', { type: 'answer', status, serves: false }, 3_100);
    expect(lines.at(-1)?.text).toContain('--fresh');
  });

  it('names a member once, and does not repeat advice in which only a number has changed', () => {
    const journal = startedJournal();
    const advised = (advice: string, nowMs: number) => {
      const status = statusOf(null, {
        advice,
        findings: [{ code: 'other', members: [], message: advice }],
      }) as ClusterStatus;
      return texts(journal.observed('node-1', { type: 'answer', status, serves: false }, nowMs));
    };
    advised('node-1 rejected 4 heartbeats.', 1_100);
    expect(advised('node-1 rejected 5 heartbeats.', 3_100)).toEqual(['node-1 rejected 5 heartbeats.']);
    advised('node-1 rejected 6 heartbeats.', 4_000);
    expect(advised('node-1 rejected 6 heartbeats.', 9_000)).toEqual([]);
  });

  it('takes a leader that answers no reads for none', () => {
    const journal = journalOfThree();
    expect(texts(journal.observed('node-2', says('node-2', 1, false), 2_000))).toEqual([]);
    expect(journal.leader).toBeNull();
  });

  it('names a leader that joined with an invitation, as its followers report it', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    expect(texts(journal.observed('node-1', says('node-4', 2), 3_000))).toEqual(['node-4 is the leader in term 2']);
    expect(texts(journal.observed('node-1', says(null, 2), 4_000))).toEqual(['no leader']);
  });

  it('reports the death of the leader, the time without a leader, and the next leader', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    expect(texts(journal.ended('node-1', 'was ended by SIGKILL', 5_000))).toEqual([
      'node-1 was ended by SIGKILL',
      'no leader',
    ]);
    expect(texts(journal.observed('node-3', says('node-1', 1), 5_100))).toEqual([]);
    expect(texts(journal.observed('node-3', says('node-3', 2), 5_800))).toEqual([
      'node-3 is the leader in term 2 (0.8 s without a leader)',
    ]);
  });

  it('reports the death of a follower without mentioning the leader', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    expect(texts(journal.ended('node-2', 'ended with code 1', 3_000))).toEqual(['node-2 ended with code 1']);
  });

  it('trusts the greater term if two members claim to lead', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-2', 1), 2_000);
    journal.observed('node-2', says('node-2', 1), 2_000);
    expect(texts(journal.observed('node-1', says('node-1', 2), 3_000))).toEqual(['node-1 is the leader in term 2']);
    expect(texts(journal.observed('node-2', says('node-2', 1), 3_100))).toEqual([]);
    expect(texts(journal.observed('node-3', says('node-3', 3), 4_000))).toEqual(['node-3 is the leader in term 3']);
  });

  it('ignores a member whose process is gone', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    journal.ended('node-1', 'was ended by SIGKILL', 3_000);
    // Its last answer was still under way.
    expect(texts(journal.observed('node-1', says('node-1', 1), 3_001))).toEqual([]);
    expect(journal.leader).toBeNull();
    journal.startedAgain('node-1', 42);
    expect(texts(journal.observed('node-1', says('node-1', 2), 4_000))).toEqual([
      'node-1 restarted (process 42)',
      'node-1 is the leader in term 2 (1.0 s without a leader)',
    ]);
  });

  it('reports a restart once, when the member knows a leader', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    journal.ended('node-2', 'was killed by SIGKILL', 3_000);
    journal.startedAgain('node-2', 42);
    expect(texts(journal.observed('node-2', silence, 4_100))).toEqual([]);
    expect(texts(journal.observed('node-2', says(null, 1), 4_500))).toEqual([]);
    expect(texts(journal.observed('node-2', says('node-1', 1), 4_700))).toEqual(['node-2 restarted (process 42)']);
    expect(texts(journal.observed('node-2', says('node-1', 1), 4_900))).toEqual([]);
  });

  it('mentions a silence only when it lasts, and its end', () => {
    const journal = journalOfThree();
    journal.observed('node-2', says('node-1', 1), 2_000);
    expect(texts(journal.observed('node-2', silence, 3_000))).toEqual([]);
    expect(texts(journal.observed('node-2', says('node-1', 1), 4_000))).toEqual([]);
    expect(texts(journal.observed('node-2', silence, 5_000))).toEqual([]);
    expect(texts(journal.observed('node-2', silence, 5_999))).toEqual([]);
    expect(texts(journal.observed('node-2', silence, 6_000))).toEqual([
      'node-2 does not respond, but its process exists',
    ]);
    expect(texts(journal.observed('node-2', silence, 9_000))).toEqual([]);
    expect(texts(journal.observed('node-2', says('node-1', 1), 9_500))).toEqual(['node-2 responds again']);
  });

  it('does not call a leader by that name which has long been silent', () => {
    const journal = journalOfThree();
    journal.observed('node-1', says('node-1', 1), 2_000);
    journal.observed('node-1', silence, 3_000);
    expect(journal.leader).toBe('node-1');
    expect(texts(journal.observed('node-1', silence, 4_000))).toEqual([
      'node-1 does not respond, but its process exists',
      'no leader',
    ]);
  });

  it('expects no answer from a member that has only just been started', () => {
    const journal = journalOfThree();
    expect(texts(journal.observed('node-1', silence, 2_000))).toEqual([]);
    expect(texts(journal.observed('node-1', silence, 60_000))).toEqual([]);
  });
});
