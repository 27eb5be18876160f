import { status } from '@grpc/grpc-js';
import { beforeAll, expect, test } from 'vitest';
import { isWriteRight } from '../../../../../src/server/api/access/access.ts';
import { type Operation, operations } from '../../../../../src/server/api/operations.ts';
import { endpoints, messageFor, methods, pathOf } from '../../all-operations.ts';
import { bearer, type MemberApis, startMemberApis } from '../member-apis.ts';
import { ask, furnish, type Machine, stateOf } from './hosts.ts';
import { type Attempt, attemptsOn } from './write-attempts.ts';

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis();
  return () => apis.stop();
});

type Way = 'member' | 'agent' | 'gateway' | 'grpc';

/** MCP has no tool that writes. */
function waysOf({ rest, consul, grpc, isBatch }: Attempt): Way[] {
  const ways = { member: rest ?? consul, agent: !isBatch && (rest ?? consul), gateway: rest, grpc };
  return (Object.keys(ways) as Way[]).filter((way) => ways[way]);
}

/** Returns `done`, or else a text that begins with `refused` or `failed`. */
async function outcomeOf({ rest, consul, grpc }: Attempt, way: Way, caller: Machine): Promise<string> {
  // A batch reports its refusals in a successful response.
  const ofSuccess = (text: string) => {
    if (/"renewed":0.*forbidden|"ask_again_ms":\[0\]/.test(text)) return 'refused';
    return /"error"|^false/.test(text) ? `failed: ${text}` : 'done';
  };
  if (way === 'grpc' && grpc) {
    const answer = await apis.client.call(`manifest.v1.${grpc[0]}`, grpc[1], bearer(caller.token));
    if ('response' in answer) return ofSuccess(JSON.stringify({ renewed: null, ...answer.response }));
    return `${answer.code === status.PERMISSION_DENIED ? 'refused' : 'failed'}: ${answer.details}`;
  }
  const request = rest ?? consul ?? expect.unreachable();
  const url = way === 'gateway' ? apis.gateway : caller.url;
  const answer = await ask(url, way === 'agent' ? undefined : caller.token, request);
  return answer.status < 300
    ? ofSuccess(answer.text)
    : `${answer.status === 403 ? 'refused' : 'failed'}: ${answer.text}`;
}

const writes = (Object.keys(operations) as (keyof typeof operations)[]).filter((name) =>
  isWriteRight(operations[name].right),
);

test.each(writes)(
  "%s with a node's token changes only that node",
  async (operation) => {
    const attempts = attemptsOn(await furnish(apis))[operation] ?? [];
    expect(attempts, 'Add the operation to write-attempts.ts.').not.toEqual([]);
    for (const [position, attempt] of attempts.entries()) {
      const on = (machine: Machine) => attemptsOn(machine)[operation]?.[position] ?? expect.unreachable();
      const victim = await furnish(apis);
      const before = await stateOf(apis, victim);
      for (const way of waysOf(attempt)) {
        const label = `${way}: ${JSON.stringify(on(victim))}`;
        const caller = await furnish(apis, way === 'agent');
        // An agent applies these requests to its own host, whichever node they name.
        const staysOnHost = way === 'agent' && /^\/agent\/(service|check)\//.test(attempt.consul?.[1] ?? '');
        expect(await outcomeOf(on(victim), way, caller), label).toMatch(staysOnHost ? /^done/ : /^refused/);
        if (!staysOnHost)
          expect(await outcomeOf(on(caller), way, caller), label).toMatch(attempt.neverWorks ?? /^done/);
        expect(await stateOf(apis, victim), label).toEqual(before);
      }
    }
  },
  60_000,
);

test('each gRPC method that writes has an attempt', async () => {
  const tried = Object.values(attemptsOn(await furnish(apis)))
    .flat()
    .map(({ grpc }) => grpc?.[0].split('/')[1]);
  const untried = methods.filter(({ id, operation }) => isWriteRight(operation.right) && !tried.includes(id));
  expect(untried.map(({ id }) => id)).toEqual([]);
});

test("a node's token can call no operation for operators, not even for its own node", async () => {
  const caller = await furnish(apis, true);
  const target = { name: caller.name, id: caller.name };
  const isForOperators = ({ operation }: { operation: Operation }) => ['admin', 'backup'].includes(operation.right);
  for (const endpoint of endpoints.filter(isForOperators)) {
    const rest = [endpoint.method, pathOf(endpoint, target), endpoint.body?.example as object] as const;
    expect((await ask(apis.url, caller.token, rest)).status, endpoint.id).toBe(403);
    expect((await ask(caller.url, undefined, rest)).status, endpoint.id).toBe(403);
  }
  for (const { id, path } of methods.filter(isForOperators)) {
    const answer = await apis.client.call(path.slice(1), messageFor(id, target), bearer(caller.token));
    expect(answer, id).toMatchObject({ code: status.PERMISSION_DENIED });
  }
});
