/** The commands of operators and of scripts. Each release runs its own command line against its own member. */

import type { SimulatedRandom } from '../../../simulation/random.ts';
import type { Drivers } from '../drivers.ts';
import { withFactsByKind } from '../plain-answers.ts';
import type { Step } from '../steps.ts';

/** A command line, and its standard input. */
type Command = readonly [line: string, input?: unknown];

const reads = [
  ...['list', 'list api --status serving', 'list --tag blue --version ^1', 'list --environment staging --limit 2'],
  ...['services', 'get api', 'get api api-1', 'get api --environment production', 'get absent', 'search send invoices'],
  ...['history api', 'history --type deregistered', 'why api', 'why absent', 'graph', 'graph db --dependents'],
  ...['sources', 'regions', 'locks', 'nodes', 'status', 'doctor', 'whoami', 'token list', 'token history', 'audit'],
  ...['nodes invitations', 'member invitations', 'xds-bootstrap'],
];

const mistakes = [
  ...['register api --version latest --interface REST=http://10.1.0.1:80', 'register api --version 1.0.0'],
  ...['list --status fine', 'list --environment qa', 'drain api absent', 'deregister api absent', 'update api'],
  ...['expect absent 2', 'locks revoke absent', 'whoami --token a-token-that-nobody-has-created'],
];

function registration(random: SimulatedRandom, number: number): Command {
  const flags = [
    `--tag ${random.pick(['blue', 'green', 'test'])}`,
    `--environment ${random.pick(['prod', 'staging'])}`,
    '--dependency db --owner team-a --description invoices',
    '--metadata {"min_up":1,"zone":"a"}',
    random.pick(['--permanent', '--candidate']),
  ].filter(() => random.chance(0.6));
  const address = `--interface REST=http://10.1.0.${number}:80`;
  return [
    [`register api --id api-${number} --version ${random.pick(['1.0.0', '2.0.0'])}`, address, ...flags].join(' '),
  ];
}

function change(random: SimulatedRandom): Command {
  const number = 1 + random.integer(5);
  const instance = `api api-${number}`;
  return random.pick<Command>([
    registration(random, number),
    [`update ${instance} ${random.pick(['--version 1.1.0', '--tag canary', '--metadata {"zone":null}'])}`],
    [`drain ${instance} ${random.pick(['--reason update', '--min-up 2', '--force', '--undo', '--weight 10'])}`],
    [`deregister ${instance}`],
    [`expect api ${random.integer(4)}`],
  ]);
}

/** A team keeps a file of permanent services in its repository, and applies it after each edit. */
function* editsOfFile(random: SimulatedRandom): Generator<Command> {
  const entry = (name: string, host: number, metadata: object, more: object = {}) => ({
    name,
    version: '1.0.0',
    interfaces: { TCP: `10.1.1.${host}:5432` },
    metadata,
    ...more,
  });
  const services = [
    entry('db', 1, { environment: 'production', tags: ['primary'] }),
    entry('db', 2, { environment: 'production', tags: ['replica'] }),
    entry('cache', 3, {}),
    entry('search', 4, { environment: 'staging' }, { id: 'search-a' }),
  ];
  const edits = {
    address: (at: number) => ({ interfaces: { TCP: `10.1.2.${10 * at + random.integer(9)}:5432` } }),
    version: () => ({ version: `1.${1 + random.integer(9)}.0` }),
    tag: (at: number) => ({ metadata: { ...services[at]?.metadata, tags: [`rack-${at}${random.integer(9)}`] } }),
    owner: (at: number) => ({ metadata: { ...services[at]?.metadata, owner: `team-${random.integer(9)}` } }),
  };
  const apply = (): Command => ['apply -', structuredClone({ services })];
  const dryRun = (): Command => ['apply - --dry-run', structuredClone({ services })];
  yield* [dryRun(), apply(), apply()];
  const { address, version, tag, owner } = edits;
  for (const together of random.shuffled([
    [address],
    [version],
    [tag],
    [owner],
    [address, version],
    [address, tag],
    [address, owner],
  ])) {
    const at = random.integer(services.length);
    for (const edit of together) Object.assign(services[at] ?? {}, edit(at));
    yield* [dryRun(), apply()];
  }
  yield ['drain cache cache'];
  services.push(entry('db', 5, { environment: 'production', tags: ['replica'] }));
  yield apply();
  services.pop();
  yield apply();
  yield [
    'apply -',
    { service: { name: 'redis', address: '10.1.1.6', port: 6379, tags: ['v7.2'], meta: { environment: 'qa' } } },
  ];
  yield ['apply -', { name: 'broken', interfaces: { REST: 'no url' } }];
}

function* commands(random: SimulatedRandom): Generator<Command> {
  for (let number = 1; number <= 5; number++) yield registration(random, number);
  yield* editsOfFile(random);
  for (let count = 0; count < 20; count++) yield change(random);
  yield ['token create shop --write shop,shop-* --environment staging --expires 90d'];
  yield ['token update shop --add-write ledger'];
  for (const line of [...mistakes, ...reads]) yield [line];
}

/** Returns the JSON of a command's output, or the text if it is none. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** The exit code and the output are compared. Standard error has only sentences. */
export function* commandTraffic(random: SimulatedRandom, drivers: Drivers): Generator<Step> {
  for (const [line, input] of commands(random)) {
    const words = [...line.split(' '), '--json'];
    yield {
      title: `command ${/^(token|nodes|member) \w+|^\S+/.exec(line)?.[0]}`,
      text: `${line} ${JSON.stringify(input) ?? ''}`,
      isRead: reads.includes(line),
      async send(side) {
        const { code, out } = await drivers.ask<{ code: number; out: string }>(side, {
          words,
          input: JSON.stringify(input),
        });
        return { code, body: withFactsByKind(parsed(out)) };
      },
    };
  }
}
