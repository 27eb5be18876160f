import { afterEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { run } from '../../command-line.ts';
import { recordOf, ScriptedMember } from '../../scripted-member.ts';

let member: ScriptedMember;

afterEach(() => member.stop());

const billing = {
  name: 'billing',
  status: 'up',
  versions: ['2.1.0', '2.0.3'],
  instances: 3,
  instances_up: 2,
  instances_unhealthy: 1,
  instances_unknown: 0,
  instances_draining: 1,
};

/** Starts a member with this catalog, and with these problems in its overview. */
const start = (catalog: readonly object[], problems: readonly object[] = []) =>
  ScriptedMember.start(({ url }) => ({ body: url.pathname === '/v1/catalog' ? catalog : { problems } }));

describe('services', () => {
  it('shows each service with its versions and the number of instances in each status', async () => {
    member = await start([billing]);
    const list = (...args: string[]) => run(['services', ...args, '--url', member.url]);
    expect(await list('--name', 'bill', '--service', 'billing', '--service', 'x')).toEqual({
      code: 0,
      out: 'NAME     STATUS  UP  UNHEALTHY  UNKNOWN  DRAINING  VERSIONS\nbilling  up      2   1          0        1         2.1.0,2.0.3\n',
      err: '',
    });
    const request = member.requests.find(({ url }) => url.pathname === '/v1/catalog');
    expect([...(request?.url.searchParams ?? [])]).toEqual(
      expect.arrayContaining([
        ['name', 'bill'],
        ['service', 'billing'],
        ['service', 'x'],
      ]),
    );
    expect((await list('-o', 'name')).out).toBe('billing\n');
    expect(JSON.parse((await list('-o', 'json')).out)).toEqual([billing]);
    expect(parse((await list('-o', 'yaml')).out)).toEqual([billing]);
  });

  it('names the matching services that need attention and have no instance, but only after a table', async () => {
    const problems = Object.entries({ billing: 3, mail: 0, search: 0 }).map(([service, instances]) => ({
      service,
      instances,
    }));
    member = await start([billing], problems);
    const noteOf = async (...args: string[]) => (await run(['services', ...args, '--url', member.url])).err;
    expect(await noteOf()).toBe(
      'note: mail and search need attention and have no instance; run "chora-manifest status" for details\n',
    );
    expect(await noteOf('--name', 'se')).toContain('note: search needs attention and has no instance');
    expect(await noteOf('--service', 'billing')).toBe('');
    for (const format of ['json', 'yaml', 'name']) expect(await noteOf('-o', format)).toBe('');
  });

  it('prints nothing if no service matches, and a hint to a terminal', async () => {
    member = await start([]);
    const result = await run(['services', '--url', member.url], { isTerminal: true });
    expect(result).toEqual({ code: 0, out: '', err: 'No matching services.\n' });
  });
});

describe('update', () => {
  it('sends only the given properties', async () => {
    member = await ScriptedMember.start(() => ({ body: recordOf('billing', 'b-1') }));
    const update = (...args: string[]) => run(['update', 'billing', 'b-1', ...args, '--url', member.url]);
    const options = ['--tag', 'core', '--tag', 'canary', '--metadata', '{"note": null}', '--interface', 'CLI=billing'];
    expect(await update(...options)).toEqual({ code: 0, out: 'updated billing/b-1\n', err: '' });
    expect([member.last.method, member.last.url.pathname]).toEqual(['PATCH', '/v1/services/billing/b-1']);
    const changes = { interfaces: { CLI: 'billing' }, metadata: { tags: ['core', 'canary'], note: null } };
    expect(member.last.body).toEqual(changes);
    const { out } = await update('--version', '2.1.1', '-o', 'json');
    expect(member.last.body).toEqual({ version: '2.1.1' });
    expect(JSON.parse(out)).toEqual(recordOf('billing', 'b-1'));
  });

  it('needs at least one change', async () => {
    member = await ScriptedMember.start(() => ({ body: recordOf('billing', 'b-1') }));
    const { code, err } = await run(['update', 'billing', 'b-1', '--url', member.url]);
    expect({ code, err }).toEqual({
      code: 2,
      err: 'error: no changes given; use options such as --tag, --version or --metadata\n',
    });
    expect(member.requests).toEqual([]);
  });
});
