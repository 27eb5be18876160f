import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { allFaults, faultsNamed } from './catalogue.ts';
import type { Fault } from './fault.ts';
import { describeRun } from './report.ts';
import { runChaos } from './run.ts';

const exitCodes = { passed: 0, failed: 1, badInput: 64 };

const help = `Runs a cluster of real processes under faults, and checks all that its clients saw.

  npm run chaos -- [options]

  --minutes N        begins no fault after this time, such as 0.5 (default: until each fault has happened once)
  --seed TEXT        plans the same faults again, but cannot repeat their timing (default: a new seed)
  --members 3|5      (default 3)
  --faults A,B,…     only these (default: all)
  --watchers N       watches that are open meanwhile (default 100)
  --json FILE        the report, for programs
  --help

Faults: ${allFaults.map(({ name }) => name).join(', ')}

For full-disk and read-only-disk, a run as root mounts a small tmpfs in the temporary folder, and unmounts it at the end.
Other users skip these two faults.

Exit codes: ${exitCodes.passed} passed, ${exitCodes.failed} failed, ${exitCodes.badInput} bad input.
`;

interface Given {
  readonly seed: string;
  readonly minutes: number | null;
  readonly members: number;
  readonly faults: readonly Fault[];
  readonly watchers: number;
  readonly jsonFile: string | null;
}

/** @returns `null` when help was asked for. @throws Error that says what is wrong */
function readArguments(parameters: readonly string[]): Given | null {
  const { values } = parseArgs({
    args: [...parameters],
    options: {
      minutes: { type: 'string' },
      seed: { type: 'string', default: randomBytes(4).toString('hex') },
      members: { type: 'string', default: '3' },
      faults: { type: 'string' },
      watchers: { type: 'string', default: '100' },
      json: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return null;
  const minutes = values.minutes === undefined ? null : Number(values.minutes);
  if (minutes !== null && !(minutes > 0))
    throw new Error(`--minutes must be a number above 0; "${values.minutes}" is not.`);
  const members = Number(values.members);
  if (members !== 3 && members !== 5) throw new Error(`--members must be 3 or 5; "${values.members}" is not.`);
  const watchers = Number(values.watchers);
  if (!Number.isSafeInteger(watchers) || watchers < 0) {
    throw new Error(`--watchers must be a whole number, 0 or more; "${values.watchers}" is not.`);
  }
  if (!/^[\w-]{1,64}$/.test(values.seed)) throw new Error('--seed may hold letters, digits, hyphens and underscores.');
  return {
    seed: values.seed,
    minutes,
    members,
    faults: values.faults === undefined ? allFaults : faultsNamed(values.faults.split(',')),
    watchers,
    jsonFile: values.json ?? null,
  };
}

async function main(parameters: readonly string[]): Promise<number> {
  let given: Given | null;
  try {
    given = readArguments(parameters);
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)} See --help.\n`);
    return exitCodes.badInput;
  }
  if (given === null) {
    process.stdout.write(help);
    return exitCodes.passed;
  }
  const { seed, minutes, members, faults, watchers, jsonFile } = given;
  const interrupted = new AbortController();
  // A second signal ends the program at once, and leaves processes and mounts behind.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort());
  const say = (line: string) => process.stdout.write(`${process.uptime().toFixed(0).padStart(4)} s  ${line}\n`);
  say(`seed ${seed}, ${faults.length} kinds of faults, ${minutes === null ? 'each once' : `for ${minutes} minutes`}`);
  const report = await runChaos({
    seed,
    members,
    faults,
    watchers,
    lastsMs: minutes && minutes * 60_000,
    say,
    signal: interrupted.signal,
  });
  process.stdout.write(`\n${describeRun(report)}`);
  if (jsonFile !== null) writeFileSync(jsonFile, `${JSON.stringify(report, null, 2)}\n`);
  return exitCodes[report.verdict];
}

process.exitCode = await main(process.argv.slice(2));
