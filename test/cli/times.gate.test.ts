import { EventEmitter } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { parseTimeMs } from '../../src/cli/options/points-in-time.ts';
import { createProgram } from '../../src/cli/program.ts';
import { durationSecondsOf } from '../../src/server/config/duration.ts';
import { type OptionSpec, optionTable } from '../../src/server/config/option-table.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { formatLocalTime } from '../../src/shared/base/text/formats.ts';
import { run } from './command-line.ts';
import { ScriptedMember } from './scripted-member.ts';

const directory = mkdtempSync(join(tmpdir(), 'manifest-times-'));
const member = await ScriptedMember.start(() => ({ status: 403, body: { error: 'forbidden', message: 'No.' } }));

afterEach(() => vi.unstubAllEnvs());
afterAll(async () => {
  rmSync(directory, { recursive: true });
  await member.stop();
});

describe('a duration', () => {
  it.each([
    ['500ms', 0.5],
    ['1m30s', 90],
    ['1.5d', 129_600],
    ['1d12h', 129_600],
    ...['', '0', '10', 'd', '1d5', '-1s', '10x', '1s\n'].map((text): [string, null] => [text, null]),
  ])('%j is %s seconds', (text, seconds) => expect(durationSecondsOf(text)).toBe(seconds));
});

describe('the options of a member', () => {
  const units: Readonly<Record<string, string>> = { MS: 'ms', SECONDS: 's', DAYS: 'd' };
  const soundsLikeTime = /-(ms|seconds|days|after|every|interval|timeout)$|^ttl-/;
  const specs: readonly OptionSpec[] = optionTable;

  it.each(specs.filter(({ name, placeholder }) => placeholder in units || soundsLikeTime.test(name)))(
    '$name takes a unit, and a bare number keeps its meaning',
    ({ schema, fallback, placeholder }) => {
      expect(schema.parse(`${fallback}${units[placeholder]}`)).toBe(Number(fallback));
      expect(schema.parse(fallback)).toBe(Number(fallback));
    },
  );

  it('convert the unit in flags, variables and files', () => {
    const configFile = join(directory, 'options.yaml');
    writeFileSync(configFile, 'remove-after: 1h30m\nhistory-days: 48h\n');
    const options = readOptions({
      flags: { 'request-timeout-ms': '8.2s' },
      environment: { MANIFEST_HEARTBEAT_INTERVAL: '1500ms' },
      configFile,
    });
    expect(options).toMatchObject({
      removeAfterSeconds: 5_400,
      historyDays: 2,
      requestTimeoutMs: 8_200,
      heartbeatIntervalSeconds: 1.5,
    });
  });

  it.each([
    ['history-days', '36h'],
    ['tick-ms', '1s'],
    ['rest-port', '10s'],
  ])('reject --%s %s', (name, value) => {
    expect(() => readOptions({ flags: { [name]: value }, environment: {} })).toThrow(name);
  });
});

const ignore = () => {};
const streams = { write: ignore, writeError: ignore, readInput: () => new Uint8Array(), watchReader: ignore };
const program = await createProgram({ ...streams, colour: false, isTerminal: false, signals: new EventEmitter() });

/** Lists each flag that asks for a time, with its command. The options of a member are tested above. */
function timeFlagsOf(command: Command, path: readonly string[]): readonly (readonly [string, string])[] {
  const own = command.options
    .filter(({ flags }) => /<(TIME|DURATION|SECONDS|MS|DAYS)>|(timeout|interval|after) </.test(flags))
    .filter(({ description }) => !/\[MANIFEST_\w+\]$/.test(description))
    .map(({ long = '' }) => [path.join(' '), long] as const);
  return [...own, ...command.commands.flatMap((each) => timeFlagsOf(each, [...path, each.name()]))];
}

describe('the flags of all commands', () => {
  /** These commands need particular arguments. The others get `a` for each required argument. */
  const argumentsOf: Readonly<Record<string, readonly string[]>> = {
    register: ['a', '--version', '1.0.0', '--interface', 'REST=http://a', '--check', 'tcp'],
    apply: ['-'],
    update: ['a', 'a', '--tag', 'a'],
    drain: ['a/a'],
    deregister: ['a/a'],
    expect: ['a', '1'],
    import: ['consul', member.url],
    'sync consul': [member.url, '--source', 'a'],
    'sync kubernetes': ['--source', 'a', '--kubeconfig', join(directory, 'missing')],
    snapshot: ['save', join(directory, 'backup')],
    'token create': ['a', '--write', 'a'],
  };
  const outcomeOf = (name: string, flag: string, value: string) => {
    const words = name.split(' ');
    const command = words.reduce(
      (parent, word) => parent.commands.find((each) => each.name() === word) ?? parent,
      program,
    );
    const required = command.registeredArguments.filter((each) => each.required).map(() => 'a');
    const tail = name === 'lock' || flag === '--stay-up' ? ['--', 'true'] : [];
    const signals = new EventEmitter().on('newListener', (event, stop) => setImmediate(stop, event));
    const args = [...words, ...(argumentsOf[name] ?? required), flag, value, '--url', member.url, ...tail];
    return run(args, { signals, input: '{"name": "a", "interfaces": {"CLI": "a"}}' });
  };

  // `mcp` would take over the standard input of the test. It shares its --timeout with the other commands.
  it.each(timeFlagsOf(program, []).filter(([name]) => name !== 'mcp'))('%s %s takes units', async (name, flag) => {
    expect(await outcomeOf(name, flag, 'soon')).toMatchObject({
      code: 2,
      err: expect.stringContaining(`${flag} must`),
    });
    // A lock lasts for at least 2 s.
    expect((await outcomeOf(name, flag, name === 'lock' ? '0d0m2s' : '0d0m1s')).err).not.toContain(`${flag} must`);
  });
});

describe('a file', () => {
  it('for register can have units', async () => {
    const input = JSON.stringify({ name: 'a', ttl: { remove_after: '1d' }, checks: [{ type: 'tcp', interval: '1m' }] });
    await run(['register', '--file', '-', '--url', member.url], { input });
    expect(member.last.body).toMatchObject({ ttl: { remove_after: 86_400 }, checks: [{ interval: 60 }] });
  });

  it('for apply gets all its mistakes reported, also several in one field, in the order of their lines', async () => {
    const input = `name: a
interfaces: { REST: "http://a" }
checks:
  - { type: http, interval: 10x }
  - { type: ping }
  - { type: tcp, timeout: soon }
ttl: { remove_after: 1d }
metadata:
  environment: live
  tags: 5
`;
    const { err } = await run(['apply', '-', '--url', member.url], { input });
    expect(err.match(/(?<=line )\d+/g)).toEqual(['4', '5', '6', '9', '10']);
    expect(err).toContain('checks.0.interval must be a number of seconds, or a time such as 10s or 2m.');
  });
});

describe('a point in time', () => {
  // In Berlin, this is 00:30 on the day after the clocks were put forward.
  const nowMs = Date.parse('2026-03-29T22:30:00Z');

  it.each([
    ['now', '2026-03-29T22:30:00Z'],
    ['90', '2026-03-29T22:28:30Z'],
    ['1h30m', '2026-03-29T21:00:00Z'],
    ['2h ago', '2026-03-29T20:30:00Z'],
    ['today', '2026-03-29T22:00:00Z'],
    ['Yesterday', '2026-03-28T23:00:00Z'],
    ['yesterday 4:00', '2026-03-29T02:00:00Z'],
    ['00:15', '2026-03-29T22:15:00Z'],
    ['23:50', '2026-03-29T21:50:00Z'],
    ['22:00 UTC', '2026-03-29T22:00:00Z'],
    ['2026-01-02', '2026-01-01T23:00:00Z'],
    ['2026-01-02 04:00', '2026-01-02T03:00:00Z'],
    ['2026-01-02T04:00:05', '2026-01-02T03:00:05Z'],
    ['2026-01-02 04:00 -0500', '2026-01-02T09:00:00Z'],
    ['2026-01-02T04:00:00.250Z', '2026-01-02T04:00:00.250Z'],
  ])('%j is %s', (text, expected) => {
    vi.stubEnv('TZ', 'Europe/Berlin');
    expect(parseTimeMs(text, '--at', nowMs)).toBe(Date.parse(expected));
  });

  it.each(['', 'lately', '2026-02-30', '2026-02-30T12:00:00Z', '25:00', '12:60', '99999d', 'today12:00'])(
    '%j is rejected with examples',
    (text) => expect(() => parseTimeMs(text, '--at', nowMs)).toThrow(/^--at must be a time such as .*yesterday/),
  );

  it('is printed in a form that can be given back', () => {
    vi.stubEnv('TZ', 'Asia/Kolkata');
    expect(formatLocalTime(nowMs)).toBe('2026-03-30 04:00:00');
    expect(parseTimeMs(formatLocalTime(nowMs), '--at')).toBe(nowMs);
  });
});

describe('a number as a point in time', () => {
  const nowMs = Date.parse('2026-06-01T12:00:00Z');

  it.each([
    ['1767240000', '2026-01-01T04:00:00.000Z'],
    ['@1767240000', '2026-01-01T04:00:00.000Z'],
    ['1767240000s', '2026-01-01T04:00:00.000Z'],
    ['1767240000.25', '2026-01-01T04:00:00.250Z'],
    ['1767240000.123456789', '2026-01-01T04:00:00.123Z'],
    ['1767240000123', '2026-01-01T04:00:00.123Z'],
    ['1767240000123.5', '2026-01-01T04:00:00.123Z'],
    ['1767240000123ms', '2026-01-01T04:00:00.123Z'],
    ['1767240000123456', '2026-01-01T04:00:00.123Z'],
    ['1767240000123456789', '2026-01-01T04:00:00.123Z'],
    ['1798776000', '2027-01-01T04:00:00.000Z'],
    ['90', '2026-06-01T11:58:30.000Z'],
    ['31536000', '2025-06-01T12:00:00.000Z'],
  ])('%s is %s', (text, time) => expect(new Date(parseTimeMs(text, '--since', nowMs)).toISOString()).toBe(time));

  it.each(['20260101', '202601010400', '17672400001'])('%s is refused', (text) => {
    expect(() => parseTimeMs(text, '--since', nowMs)).toThrow('--since must be a time such as');
  });
});
