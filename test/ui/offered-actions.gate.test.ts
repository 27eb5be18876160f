/** Compares the actions that the pages offer with the member's response to the request of each action. */
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import type { Rights } from '../../src/shared/replicated/access/tokens.ts';
import { isLongRun } from '../long-run.ts';
import { adminToken } from '../server/security/secured.ts';
import { SimulatedRandom } from '../simulation/random.ts';
import { useVirtualTime } from '../virtual-time.ts';
import { describeInBrowser, openUi } from './browser.ts';
import { longLease } from './registry.ts';
import { button, type Guarded, signIn, startGuarded } from './secured-ui.ts';

// No agent sends heartbeats, so in real time the nodes would turn silent.
useVirtualTime();

/** A generated token combines one choice of each list. */
const choices: readonly (readonly Partial<Rights>[])[] = [
  [{}, { write: ['*'] }, { write: ['web'] }, { write: ['w*', 'manifest-agent'] }],
  [{}, { environments: ['production'] }, { environments: ['staging', 'pr-*-on-staging'] }],
  [{}, { node: 'H1' }],
  [{}, { write_keys: [''] }, { write_keys: ['app/'] }],
  [{}, { read_keys: [''] }],
];

function generatedRights(seed: number): Partial<Rights> {
  const random = new SimulatedRandom(`rights ${seed}`);
  const rights: Partial<Rights> = Object.assign({}, ...choices.map((list) => random.pick(list)));
  // The member refuses environments that limit nothing.
  return rights.write ? rights : { ...rights, environments: undefined };
}

const tokens: readonly Partial<Rights>[] = [
  { admin: true },
  { node: 'H1', write: ['web'], write_keys: [''] },
  { write: ['web', 'manifest-agent'], environments: ['production'], write_keys: ['app/'], read_keys: [''] },
  ...Array.from({ length: isLongRun ? 40 : 3 }, (_, seed) => generatedRights(seed)),
];

interface Action {
  readonly page: string;
  /** The page has decided about the action when it shows this element. */
  readonly loaded: string;
  readonly button: string;
  readonly request: readonly [method: Parameters<Guarded['send']>[1], path: string, body?: unknown];
}

/** The requests are sent in this order, so those that remove something come after the others that need it. */
async function populate(member: Guarded, token: string, rights: Partial<Rights>): Promise<readonly Action[]> {
  const { must } = member;
  const owners = {
    h1: await member.create('h1', { node: 'h1', write: ['*'], write_keys: [''] }),
    h2: await member.create('h2', { node: 'h2', write: ['*'], write_keys: [''] }),
    none: adminToken,
  };
  const actions: Action[] = [];
  const addInstance = (name: string, id: string, environment: string | undefined, label = id) => {
    const page = `/services/${name}?instance=${id}&environment=${environment ?? 'production'}`;
    const [loaded, path] = ['.instance-actions:not(:empty)', `services/${name}/${id}`];
    actions.push(
      { page, loaded, button: `Set weight of ${label}`, request: ['PATCH', `${path}/maintenance`, { weight: 5 }] },
      { page, loaded, button: `Deregister ${label}`, request: ['DELETE', path] },
    );
  };

  for (const name of ['h1', 'h2']) {
    const node = { name, address: `10.0.0.${name.at(-1)}`, meta: {}, version: '0.8.0' };
    const web = { Name: 'web', Port: 80, Meta: { environment: 'production' } };
    const preview = { Name: 'shop', Port: 81, Meta: { environment: 'pr-1-on-staging' } };
    for (const service of [null, web, preview])
      await must(adminToken, 'PUT', 'agent/hosted', { node, service, checks: [] });
    actions.push({
      page: `/nodes/${name}`,
      loaded: '.node-actions:not(:empty)',
      button: 'Drain node',
      request: ['PATCH', `nodes/${name}/maintenance`, { draining: true, force: true }],
    });
  }
  for (const { id, metadata } of await must(adminToken, 'GET', 'services/web/instances'))
    addInstance('web', id, 'production', `web on ${metadata.manifest_node}`);

  const things = [
    ['web', 'staging', 'h1'],
    ['worker', undefined, 'none'],
    ['mail', 'production', 'h2'],
  ] as const;
  for (const [name, environment, owner] of things) {
    const id = `${name}-${owner}`;
    const instance = { name, id, version: '1.0.0', interfaces: { CLI: name }, ttl: longLease };
    await must(owners[owner], 'POST', 'services', { ...instance, metadata: { environment } });
    addInstance(name, id, environment);
    await must(owners[owner], 'PUT', `locks/${name}/claims/${id.padEnd(16, '0')}`, { environment, ttl: 600 });
    actions.push({
      page: `/locks?name=${name}${environment ? `&environment=${environment}` : ''}`,
      loaded: `table[aria-label="Locks"] b:text-is("${name}")`,
      button: `Revoke ${name}${environment ? ` in ${environment}` : ''}`,
      request: ['POST', `locks/${name}/revoke`, { environment }],
    });
  }

  for (const environment of ['production', 'staging']) {
    actions.unshift({
      page: `/services/web?environment=${environment}`,
      loaded: '.expectation',
      button: 'Set expected number',
      request: ['PUT', 'expectations/web', { environment, count: 1 }],
    });
  }

  const sessions: (readonly [name: string, creator: string, key?: string])[] = [
    ['of-h1', owners.h1, 'app/h1'],
    ['of-h2', owners.h2, 'app/h2'],
    ['outside', adminToken, 'other/a'],
    ['idle', adminToken],
    ...(rights.write_keys ? [['own', token] as const] : []),
  ];
  for (const [name, creator, key] of sessions) {
    const { ID } = await must(creator, 'PUT', 'session/create', { Name: name, TTL: '1h' });
    if (key) {
      await must(creator, 'PUT', `kv/${key}?acquire=${ID}`, 1);
      const loaded = `h1:has-text("may not read"), main:has(h1:text-is("${key}")) .buttons`;
      actions.push({ page: `/keys?key=${key}`, loaded, button: 'Edit', request: ['PUT', `kv/${key}`, 2] });
    }
    actions.push({
      page: `/locks?session=${ID}`,
      loaded: `td:text-is("${ID}"), p:has-text("To see the sessions")`,
      button: `End ${name}`,
      request: ['PUT', `session/destroy/${ID}`],
    });
  }
  return actions;
}

async function offeredAmong(actions: readonly Action[], page: Page, url: string): Promise<readonly Action[]> {
  const offered: Action[] = [];
  for (const [i, action] of actions.entries()) {
    if (action.page !== actions[i - 1]?.page) {
      // An empty page in between ensures that `loaded` does not find an element of the previous page.
      await page.goto(`${url}/ui/#/nothing`);
      await page.getByText('No such page.').waitFor();
      await page.goto(`${url}/ui/#${action.page}`);
      await page.locator(action.loaded).first().waitFor({ state: 'attached' });
    }
    if (await button(page, action.button).isVisible()) offered.push(action);
  }
  return offered;
}

const named = ({ page, button }: Action): string => `${button} at ${page}`;

describeInBrowser('the offered actions', () => {
  it.each(tokens)('are those that the member allows to the token %j', async (rights) => {
    await using member = await startGuarded();
    const token = await member.create('person', rights);
    const actions = await populate(member, token, rights);
    await using page = await openUi(member.url, { path: '/nothing' });
    await signIn(page, token);
    await button(page, 'Sign out').waitFor();
    const offered = await offeredAmong(actions, page, member.url);

    const allowed: Action[] = [];
    for (const action of actions) {
      const { status, body } = await member.send(token, ...action.request);
      if (status < 300) allowed.push(action);
      else expect(status, `${named(action)}: ${JSON.stringify(body)}`).toBe(403);
    }
    expect(offered.map(named)).toEqual(allowed.map(named));
    if (rights.admin) expect(allowed).toEqual(actions);
  });
});
