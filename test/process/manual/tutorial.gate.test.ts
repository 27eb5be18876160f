import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fastProgram, patientRaft, portBlock } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Follows the session of README.md and then docs/tutorial.md, and compares the output of each command with the output that the tutorial shows. */

const read = (path: string) => readFileSync(join(projectDirectory, path), 'utf8');
const page = read('docs/tutorial.md');

/** `dev` needs ports at fixed distances. */
const basePort = await portBlock();

const local = (text: string) =>
  text
    .replaceAll(/\b8[56]\d\d\b/g, (port) => String(basePort + Number(port) - 8500))
    .replaceAll(/\b900(\d)\b/g, (_all, last) => String(basePort + 190 + Number(last)));

/** `kill` returns before the process has ended, so the next call can still get a connection and then lose it. */
const failuresAfterKill = /got no connection|lost the connection/g;

/** Two instances that register in different seconds get a range of times in the table of `why`. */
const endOfTimeRange = /–\d\d:\d\d:\d\d/g;

/** The lines of an output, without what differs between runs: numbers, durations, roles, paths and the width of columns. */
function linesOf(output: string): string[] {
  return output
    .replaceAll(failuresAfterKill, 'FAILED')
    .replaceAll(endOfTimeRange, '')
    .replaceAll(/\S+\.log\b/g, 'LOG')
    .replaceAll(/\b(leader|follower)\b/g, 'ROLE')
    .replaceAll(/\b\d+m( ?\d+s)?\b/g, '0s')
    .replaceAll(/(?<!billing-|\d of )\d+(\.\d+)?(?! of \d)/g, '0')
    .split('\n')
    .map((line) => line.trim().replaceAll(/ +/g, ' '))
    .filter((line) => line !== '')
    .sort();
}

/** Collects what a process prints, as a terminal does. */
function screenOf(child: ChildProcessWithoutNullStreams): { text: string } {
  const screen = { text: '' };
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      screen.text += text;
    });
  }
  return screen;
}

/** Waits until `output` returns every line of `shown`, as often as `shown` has that line. */
function waitForLines(shown: string, output: () => string | Promise<string>): Promise<true> {
  const hasAllLines = async () => {
    const text = await output();
    const lines = linesOf(text);
    for (const line of linesOf(shown)) {
      if (!lines.includes(line)) throw new Error(`the line "${line}" is missing in:\n${text}`);
      lines.splice(lines.indexOf(line), 1);
    }
    return true as const;
  };
  return waitFor(hasAllLines, { everyMs: 500, what: 'the output of the tutorial' });
}

/** Waits until `output` returns the lines of `shown`, and no other line. */
async function waitForOutput(shown: string, output: () => Promise<string>): Promise<void> {
  await expect.poll(async () => linesOf(await output()), { interval: 500 }).toEqual(linesOf(shown));
}

/** Runs `npm start` in the first terminal, with the options that `command` passes to it. */
function startRegistry(command: string, data: string) {
  const [isStart, options = ''] = /^npm ci && npm start(?: -- (.+))?\n$/.exec(command) ?? [];
  expect(isStart, command).toBeDefined();
  const place = ['--base-port', String(basePort), '--data', data];
  const dev = spawn(process.execPath, [fastProgram(), 'dev', ...place, ...(options.match(/\S+/g) ?? [])], {
    env: { ...process.env, ...patientRaft },
  });
  const exited = once(dev, 'exit');
  const stop = async () => {
    dev.kill('SIGTERM');
    await exited;
  };
  onTestFinished(stop);
  return { screen: screenOf(dev), stop };
}

/** Starts the shell of the second terminal. @returns a function that runs commands there, and fails if one of them fails */
function openShell(): (commands: string) => Promise<string> {
  const shell = spawn('bash', { cwd: projectDirectory, detached: true });
  onTestFinished(() => void (shell.pid && process.kill(-shell.pid, 'SIGKILL')));
  const screen = screenOf(shell);
  shell.stdin.write("trap 'echo COMMAND-FAILED' ERR\n");
  return async (commands) => {
    screen.text = '';
    // The test repeats a command until its output is right, so it needs no pause. It also saves the start of npx.
    const script = commands.replace(/^sleep \d+$/m, '').replaceAll('npx chora-manifest', `node '${fastProgram()}'`);
    shell.stdin.write(`{\n${script}} </dev/null 2>&1\necho END-OF-BLOCK\n`);
    await waitFor(() => screen.text.includes('END-OF-BLOCK') || undefined, { timeoutMs: 90_000, what: commands });
    expect(screen.text, commands).not.toContain('COMMAND-FAILED');
    // The shell's own notice of a killed job is no output of a command.
    return screen.text.replaceAll(/END-OF-BLOCK|^bash: line \d+: +\d+ Killed .*/gm, '');
  };
}

/** Does what the key `k` does, which only a terminal has. The leader can have changed since the start. */
async function killLeader(run: (commands: string) => Promise<string>, firstTerminal: { text: string }): Promise<void> {
  const leader = /, leader (\S+),/.exec(await run('npx chora-manifest status\n'))?.[1];
  const processId = new RegExp(`^${leader} .* (\\d+) +\\S+\\.log$`, 'm').exec(firstTerminal.text)?.[1];
  process.kill(Number(processId), 'SIGKILL');
}

/** Makes the README's two experiments, and leaves their data in `data`. readme.test.ts runs the other commands. */
async function followReadme(data: string): Promise<void> {
  const blocks = [...local(read('README.md')).matchAll(/^```sh\n(.*?)^```$/gms)].map(([, code = '']) => code);
  const [start = '', register = '', heartbeat = '', lookUp = ''] = blocks;
  const untilShown = ({ screen }: ReturnType<typeof startRegistry>, what: string) =>
    waitFor(() => screen.text.includes(what) || undefined, { what });
  const run = openShell();

  const first = startRegistry(start, data);
  await untilShown(first, 'cluster ready');
  await run(`export MANIFEST_URL=http://localhost:${basePort}\n`);
  await run(register);
  await killLeader(run, first.screen);
  await untilShown(first, 'restarted (process');
  await run(heartbeat);
  await expect.poll(() => run(lookUp)).toContain('"status":"up"');
  await first.stop();

  const second = startRegistry(start, data);
  await untilShown(second, 'cluster ready');
  expect(await run(lookUp)).toContain('"status":"unknown"');
  await run(heartbeat);
  expect(await run(lookUp)).toContain('"status":"up"');
  await second.stop();
}

test('the commands of the tutorial print what the page shows, even after the session of the README', async () => {
  const steps = [...local(page).matchAll(/^```(sh|text)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms)];
  const [[, , start = '', started = ''] = [], ...laterSteps] = steps;
  expect(laterSteps.length).toBeGreaterThan(10);

  const folder = mkdtempSync(join(tmpdir(), 'manifest-tutorial-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const data = join(folder, 'dev');
  await followReadme(data);
  const firstTerminal = startRegistry(start, data).screen;
  await waitForLines(started, () => firstTerminal.text);

  const run = openShell();
  for (const [, kind, code = '', shown] of laterSteps) {
    if (kind === 'text') {
      // Output without a command follows the key `k`.
      await killLeader(run, firstTerminal);
      await waitForLines(code, () => firstTerminal.text);
    } else if (shown === undefined) expect(await run(code)).not.toMatch(/warning|error/);
    else await waitForOutput(shown, () => run(code));
  }
});

test('the code in the tutorial is that of its example programs', () => {
  const programs = ['billing', 'shop'].map((name) => read(`examples/tutorial/${name}.js`)).join('\n');
  const excerpts = [...page.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code = '']) => code);
  expect(excerpts).toHaveLength(2);
  for (const excerpt of excerpts) expect(programs).toContain(excerpt);
});
