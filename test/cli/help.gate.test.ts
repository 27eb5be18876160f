import { EventEmitter } from 'node:events';
import type { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import { createProgram } from '../../src/cli/program.ts';
import { exitCodes } from '../../src/cli/terminal/exit-codes.ts';
import { connectionHeading, fitText } from '../../src/cli/terminal/help.ts';
import { optionTable, variableOf } from '../../src/server/config/option-table.ts';
import { version } from '../../src/shared/base/runtime/version.ts';
import { run } from './command-line.ts';

const io = {
  write: () => {},
  writeError: () => {},
  readInput: () => new Uint8Array(),
  colour: false,
  isTerminal: false,
  watchReader: () => {},
  signals: new EventEmitter(),
};
const program = await createProgram(io);
const commands = program.commands.map((command) => command.name());

function below(parent: Command, path: readonly string[] = []): (readonly [string, Command])[] {
  return parent.commands.flatMap((command) => {
    const words = [...path, command.name()];
    return [[words.join(' '), command] as const, ...below(command, words)];
  });
}

const mainHelp = (await run(['--help'])).out;
const longLines = (text: string) => text.split('\n').filter((line) => line.length > 80);

it('every command that prints data takes --json', () => {
  const groups = ['sync', 'member', 'token'];
  const runners = ['dev', 'mcp', 'lock', 'setup', 'serve', 'join', 'agent', 'gateway', 'wait'];
  const syncs = ['sync kubernetes', 'sync consul', 'sync manifest'];
  const printingOneValue = ['secret', 'ca', 'completion', 'member token'];
  const confirming = ['nodes revoke', 'nodes remove', 'token delete'];
  const changingMembers = ['revoke', 'remove', 'drain', 'transfer-leader'].map((name) => `member ${name}`);
  const without = below(program).filter(([, { options }]) => !options.some(({ long }) => long === '--json'));
  expect(without.map(([name]) => name).sort()).toEqual(
    [...groups, ...runners, ...syncs, ...printingOneValue, ...confirming, ...changingMembers].sort(),
  );
});

describe('help', () => {
  it('lists all commands, the first ones that a new user needs at the top', () => {
    expect(commands).toEqual([
      'dev',
      'register',
      'apply',
      'update',
      'drain',
      'deregister',
      'expect',
      'list',
      'services',
      'search',
      'get',
      'watch',
      'history',
      'why',
      'wait',
      'graph',
      'previews',
      'import',
      'sync',
      'sources',
      'regions',
      'mcp',
      'xds-bootstrap',
      'lock',
      'locks',
      'setup',
      'serve',
      'join',
      'agent',
      'gateway',
      'status',
      'nodes',
      'doctor',
      'member',
      'snapshot',
      'recover',
      'secret',
      'token',
      'whoami',
      'audit',
      'ca',
      'completion',
    ]);
  });

  it.each([['help', 'lst'], ['lst', '--help'], ['lst']])(
    'reports that a command is unknown (%s %s)',
    async (...args) => {
      const { code, out, err } = await run(args.filter(Boolean));
      expect({ code, out, err }).toEqual({
        code: 2,
        out: '',
        err: "error: unknown command 'lst'\n(Did you mean list?)\n",
      });
    },
  );

  it('groups the commands by their subject', async () => {
    const { out } = await run(['--help']);
    expect(out).toMatch(
      /\nRegistering services:\n {2}register .*\nFinding services:\n {2}list .*\nCluster:\n {2}status .*\nAccess:\n {2}secret .*\n {2}help /s,
    );
    expect(out).not.toContain('Commands:');
  });

  it.each([
    [['backup'], 'snapshot save FILE'],
    [['help', 'backup'], 'snapshot save FILE'],
    [['member', 'list'], 'status'],
    [['token', 'revoke', 'billing'], 'token delete NAME'],
  ])('names the right command for %j', async (args, command) => {
    const { code, err } = await run(args);
    expect([code, err]).toEqual([2, expect.stringContaining(`run: chora-manifest ${command}\n`)]);
  });

  it.each(commands)('of %s teaches with examples', async (command) => {
    const { code, out, err } = await run([command, '--help']);
    expect({ code, err }).toEqual({ code: 0, err: '' });
    const examples = out.slice(out.indexOf('Examples:')).match(/^ {2}\$ .*chora-manifest /gm) ?? [];
    expect(examples.length).toBeGreaterThanOrEqual(2);
  });

  it('of serve has every option with its variable and its default', async () => {
    const text = (await run(['serve', '--help'])).out.replaceAll(/\s+/g, ' ');
    for (const { name, fallback } of optionTable) {
      expect(text).toContain(`--${name} `);
      expect(text).toContain(`[${variableOf(name)}]`);
      if (fallback !== '') expect(text).toContain(`default ${fallback} [${variableOf(name)}]`);
    }
  });

  it('shows no token that is in the environment', async () => {
    const { out } = await run(['--help'], { environment: { MANIFEST_AUTH_TOKEN: 'hush-hush' } });
    expect(out).toContain('MANIFEST_AUTH_TOKEN');
    expect(out).not.toContain('hush-hush');
  });

  it('goes to standard error, with 2, when no command is given', async () => {
    const { code, out, err } = await run([]);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toContain('Usage: chora-manifest');
  });
});

describe('the main help', () => {
  it('fits into 80 columns', () => {
    expect(longLines(mainHelp)).toEqual([]);
  });

  it('has at most 10 commands in a group', () => {
    const groups = program.commands.map((command) => command.helpGroup());
    expect(groups.filter((group) => groups.filter((other) => other === group).length > 10)).toEqual([]);
  });

  it('lists every exit code', () => {
    expect(mainHelp.match(/(?<=^ {1,2})\d+(?= {2}\w)/gm)?.map(Number)).toEqual(Object.values(exitCodes));
  });
});

it.each(below(program))('the help of %s follows the layout of all commands', async (path, command) => {
  const { out } = await run([...path.split(' '), '--help']);
  const flowing = (text: string) => text.replaceAll(/\s+/g, ' ');
  const options = command.options.filter(({ hidden }) => !hidden);
  const find = (flag: string) => options.find(({ long }) => long === flag);

  expect.soft(longLines(out), 'lines of more than 80 columns').toEqual([]);
  expect.soft(out, 'an example').toMatch(/\nExamples:\n.* {2}\$ /s);
  expect.soft(out, 'the exit codes').toMatch(/--help" lists the exit codes\.\n$|\nExit codes:\n {2}0 stopped/);

  for (const { flags, long, envVar, description, helpGroupHeading } of options) {
    const isShared = helpGroupHeading === connectionHeading && find('--url') !== undefined;
    const explanation = flowing(`${flags} ${description}`);
    expect.soft(flowing(isShared ? mainHelp : out)).toContain(explanation);
    if (isShared) expect.soft(flowing(out)).not.toContain(explanation);
    expect.soft(out.match(/[\w-]+/g)).toEqual(expect.arrayContaining([long, envVar ?? long]));
  }

  const groups = options.map(({ helpGroupHeading = 'Options:' }) => helpGroupHeading);
  const crowded = groups.filter((group) => groups.filter((other) => other === group).length > 20);
  expect.soft([...new Set(crowded)], 'groups of more than 20 options').toEqual([]);

  const [region, datacenter] = [find('--region'), find('--datacenter')];
  if (region) expect.soft(region.description).toContain('metadata');
  if (datacenter && !region) expect.soft(datacenter.description).not.toContain('use --region');
  if (region && datacenter) {
    expect.soft(region.description).toContain('--datacenter');
    expect.soft(datacenter.description).toContain('--region');
  }
});

it('the help of token create has an example for every option', async () => {
  const examples = (await run(['token', 'create', '--help'])).out.split('Examples:')[1]?.split(/\s+/);
  const options = new Map(below(program)).get('token create')?.options ?? [];
  const own = options.filter(
    ({ helpGroupHeading, long }) => helpGroupHeading !== connectionHeading && long !== '--output' && long !== '--json',
  );
  expect(examples).toEqual(expect.arrayContaining(['--write', ...own.map(({ long }) => long)]));
});

it('wraps an example only outside quotes, and keeps an option with its value', () => {
  const start = '  $ chora-manifest drain billing billing-1 --url http://10.0.0.1:8500';
  expect(fitText(`${start} --reason "a new kernel" -o json | jq -r '.record | .metadata | .tags | join(" ")'`)).toBe(
    `${start} \\\n      --reason "a new kernel" -o json \\\n      | jq -r '.record | .metadata | .tags | join(" ")'`,
  );
});

describe('the command line', () => {
  it('prints the version', async () => {
    expect(await run(['--version'])).toEqual({ code: 0, out: `${version}\n`, err: '' });
  });

  it.each([
    [['lst'], 'Did you mean list?'],
    [['list', '--tga', 'x'], 'Did you mean --tag?'],
    [['dev', '--members', '5'], '--members does not exist. Use --nodes 5'],
    [['get'], "missing required argument 'NAME'"],
    [['snapshot', 'list'], "unknown action 'list'. Allowed choices are save, inspect, restore."],
    [['snapshot', 'save'], "missing required argument 'FILE'"],
    [['status', 'extra'], 'too many arguments'],
  ])('refuses %j with 2 and a helping word', async (args, message) => {
    const { code, err } = await run(args);
    expect(code).toBe(2);
    expect(err).toContain(message);
  });
});

it.each([['serve'], ['list'], ['snapshot', 'save', 'backup']])(
  '%s does not print the value of a misspelled option',
  async (...command) => {
    const { code, err } = await run([...command, '--tokn=my-secret']);
    expect([code, err]).toEqual([2, expect.stringContaining("unknown option '--tokn'")]);
    expect(err).not.toContain('my-secret');
  },
);

it.each([
  ['nodes list', 'chora-manifest nodes'],
  ['nodes rm db-1', 'chora-manifest nodes remove NAME'],
  ['nodes drain db-1', 'chora-manifest drain --node NAME'],
])('the guess "%s" gets a hint with the right command', async (guess, command) => {
  expect(await run(guess.split(' '))).toMatchObject({ code: 2, err: expect.stringContaining(`run: ${command}\n`) });
});
