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

describe('services', () => {
  it('shows each service with its versions and the number of instances in each status', async () => {
    member = await ScriptedMember.start(() => ({ body: [billing] }));
    const list = (...args: string[]) => run(['services', ...args, '--url', member.url]);
    expect(await list('--name', 'bill', '--service', 'billing', '--service', 'x')).toEqual({
      code: 0,
      out: 'NAME     STATUS  UP  UNHEALTHY  UNKNOWN  DRAINING  VERSIONS\nbilling  up      2   1          0        1         2.1.0,2.0.3\n',
      err: '',
    });
    expect(member.last.url.pathname).toBe('/v1/catalog');
    expect([...member.last.url.searchParams]).toEqual(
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

  it('prints nothing if no service matches, and a hint to a terminal', async () => {
    member = await ScriptedMember.start(() => ({ body: [] }));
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
