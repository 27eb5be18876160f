import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import {
  isCrashReason,
  leaderLossKinds,
  type ReasonKind,
  type RecordedReason,
  readReason,
  writeReason,
} from '../../../../src/shared/replicated/causes/recorded-reasons.ts';

type Sample<Kind extends ReasonKind> = readonly [text: string, fields?: Omit<RecordedReason<Kind>, 'kind'>];

const source = 'k8s';
/** Released data contains these texts. A new kind does not compile without a sample. */
const samples: { readonly [Kind in ReasonKind]: Sample<Kind> } = {
  exit: ['exit code 7', { code: '7' }],
  killed: ['signal SIGKILL', { signal: 'SIGKILL' }],
  'out-of-memory': ['out of memory', {}],
  exception: ['exception ValueError', { name: 'ValueError' }],
  stopped: ['stopped by SIGTERM', { signal: 'SIGTERM' }],
  'stopped-before-boot': ['stopped during a shutdown'],
  'container-gone': ['the container no longer runs'],
  'container-killed-or-stopped': ['the container was killed, or its stop timed out'],
  'container-changed': ['the container no longer defines this service'],
  'containers-disabled': ['the agent was started without --containers'],
  'replaced-by-new-id': ['a new id has taken its address'],
  'stayed-critical': ['its check stayed critical', {}],
  'no-heartbeat': ['no heartbeat'],
  'agent-silent': ['the agent of web-4 stopped sending heartbeats', { node: 'web-4' }],
  'check-failed': ['check web failed: HTTP 503', { check: 'web', output: 'HTTP 503' }],
  'check-without-result': ['check web has no result', { check: 'web' }],
  'check-warning': ['check web has a warning: slow', { check: 'web', output: 'slow' }],
  'registry-restarted': ['the registry restarted'],
  'registry-restored': ['the registry was restored from a backup'],
  'mass-silence': ['most hosts fell silent together'],
  'registry-leaderless': ['the registry had no leader'],
  'source-not-renewed': ['the source k8s was not renewed', { source }],
  'source-deleted': ['the source k8s was deleted', { source }],
  'source-removed': ['the source k8s no longer has it', { source }],
  'source-doubts': ['the origin of the source k8s no longer confirms it', { source }],
  'source-silent-since-restart': ['the source k8s has not confirmed it since the registry restarted', { source }],
  'source-reports': ['the source k8s reports it as unhealthy', { source, status: 'unhealthy' }],
  'source-maintenance': ['The source reports maintenance.'],
  'forced-drain': ['forced below min_up 2: a new disk', { minimum: '2', note: 'a new disk' }],
  resigned: ['resigned'],
  elected: ['elected because db-1 expired', { cause: 'db-1 expired' }],
  'no-earlier-leader': ['no other instance was the leader'],
  'leader-lost': ['db-1 was drained', { id: 'db-1', loss: 'drained' }],
};
const reasons = Object.entries(samples).map(([kind, [text, fields]]) => ({
  text,
  reason: { kind, ...fields } as RecordedReason,
}));

describe('recorded reasons', () => {
  it.each(reasons)('writes and reads "$text"', ({ text, reason }) => {
    expect(writeReason(reason)).toBe(text);
    expect(readReason(text)).toEqual(reason);
  });

  it('reads each reason back, even if a field contains the words of another reason', () => {
    const variants = reasons.flatMap(({ reason }): object[] => {
      if ('check' in reason) return reasons.map(({ text }) => ({ ...reason, output: `line\n${text}` }));
      if ('cause' in reason) return reasons.map(({ text }) => ({ ...reason, cause: text }));
      if ('loss' in reason) return leaderLossKinds.map((loss) => ({ ...reason, id: 'expired', loss }));
      return 'source' in reason ? [{ ...reason, source: 'resigned' }] : [];
    });
    for (const reason of variants) expect(readReason(writeReason(reason as RecordedReason))).toEqual(reason);
  });

  it("does not take a user's words for a reason", () => {
    for (const text of ['', 'kernel update', 'exit code 7 again', 'signal lost'])
      expect(readReason(text)).toBeUndefined();
  });

  it('reads the reasons that the Python client writes', () => {
    const program = `from chora_manifest_client.end_reasons import *
print(reason_of_signal(15))
for error in [SystemExit(7), ValueError("secret"), SystemExit()]: print(reason_of_exception(error))`;
    const cwd = fileURLToPath(new URL('../../../../clients/python/src', import.meta.url));
    const output = execFileSync(process.env.PYTHON ?? 'python3', ['-B', '-c', program], { cwd, encoding: 'utf8' });
    const texts = output.trim().split(/\r?\n/);
    expect(texts).toEqual([samples.stopped[0], samples.exit[0], samples.exception[0], 'exit code 0']);
    expect(texts.map((text) => isCrashReason(readReason(text)))).toEqual([false, true, true, false]);
  });
});
