/** Runs the commands of the guides against a real cluster, and compares their output with what the pages show. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { GuideSession, type GuideStep } from '../../harness/guide-session.ts';
import { toolPath } from '../../harness/tools.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';

const lacksTools = toolPath('consul') === '' || toolPath('dig') === '';

/**
 * Removes what differs between runs: times, durations, revisions, hashes, and which of two instances gets the first call.
 * It also joins the lines, because a page wraps long lines.
 */
function normalise(output: string): string {
  return output
    .replaceAll(/(\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d(\.\d+)?Z?/g, 'TIME')
    .replaceAll(/\b(\d+m)?\d+ ?s\b/g, 'DURATION')
    .replaceAll(/\b[\da-f]{12,15}\b/g, 'NUMBER')
    .replace(/^(.* billing-2)\n(.* billing-1)$/m, '$2\n$1')
    .replaceAll(/\s+/g, ' ')
    .trim();
}

/** The page must show the whole output, except where it has `…`. */
function compareOutput(output: string, shown: string): void {
  const parts = normalise(shown).split('…');
  const escapedParts = parts.map((part) => part.trim().replaceAll(/[^\w ]/g, '\\$&'));
  expect(normalise(output), output).toMatch(new RegExp(`^${escapedParts.join('.*')}$`));
}

async function checkStep(session: GuideSession, { commands, shown }: GuideStep): Promise<void> {
  let firstOutput: string | null = await session.run(commands);
  if (shown === null) {
    expect(firstOutput, commands).not.toMatch(/^(error|warning|bash):/m);
    return;
  }
  // The registry may need a moment to notice a change, so the last command is repeated until its output is right.
  const lastCommand = `${commands.trimEnd().split('\n').at(-1)}\n`;
  const compareNextOutput = async () => {
    const output = firstOutput ?? (await session.run(lastCommand));
    firstOutput = null;
    compareOutput(output, shown);
  };
  await vi.waitFor(compareNextOutput, { timeout: processPatienceMs, interval: 500 });
}

/** @param stepsInFirstTerminal what the reader does in the terminal of the registry, by the heading of the page */
async function followGuide(
  page: string,
  stepsInFirstTerminal: Readonly<Record<string, (session: GuideSession) => Promise<void>>> = {},
): Promise<void> {
  const session = new GuideSession(page);
  onTestFinished(() => session.close());
  expect(session.steps.filter(({ shown }) => shown !== null).length).toBeGreaterThan(1);
  expect(session.steps.map(({ heading }) => heading)).toEqual(
    expect.arrayContaining(Object.keys(stepsInFirstTerminal)),
  );
  await session.startRegistry();
  for (const step of session.steps) {
    await stepsInFirstTerminal[step.heading]?.(session);
    await checkStep(session, step);
  }
}

test('the incident of docs/why.md prints what the page shows', () => followGuide('why.md'));

test('the programs of docs/calls.md print what the page shows', () => followGuide('calls.md'));

test.skipIf(lacksTools)('the commands of docs/consul.md print what the page shows', () => followGuide('consul.md'));

test.runIf(isLongRun && !lacksTools)('the commands of docs/environments.md print what the page shows', () =>
  followGuide('environments.md'),
);

test.runIf(isLongRun)('the restart of docs/restart.md prints what the page shows', () => followGuide('restart.md'));

test.runIf(isLongRun)('the shop of docs/failures.md works while the registry is stopped', () =>
  followGuide('failures.md', {
    'Stop the registry': (session) => session.stopRegistry(),
    'Start it again': (session) => session.startRegistry(),
  }),
);
