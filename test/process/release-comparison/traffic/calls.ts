/** Calls by name. Each release uses its own client and its own member, and the instances record what reaches them. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { freePorts } from '../../../harness/cluster.ts';
import type { Drivers } from '../drivers.ts';
import type { Side } from '../side.ts';
import { http, type Step } from '../steps.ts';
import type { Behaviour, Situation } from './situations.ts';

interface Attempt {
  readonly call: number;
  readonly id: string;
  readonly seen: string;
}

/** Starts an instance, which notes each request in `attempts`. A dead instance has a port at which nothing listens. */
async function startInstance(id: string, behaviour: Behaviour, attempts: Attempt[]) {
  if (behaviour === 'dead') return { port: (await freePorts(1))[0], close: () => {} };
  const server = createServer(async (request, response) => {
    const { method, url, headers, socket } = request;
    const seen = [behaviour, method, url, headers.authorization, headers['idempotency-key'], await text(request)];
    attempts.push({ call: Number(headers['x-call']), id, seen: seen.filter(Boolean).join(' ') });
    if (behaviour === 'reset') socket.resetAndDestroy();
    else if (url === '/moved') response.writeHead(302, { location: '/here' }).end();
    else response.writeHead(behaviour).end(`a body with ${behaviour}`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => server.close().closeAllConnections() };
}

async function register(
  side: Side,
  name: string,
  id: string,
  port: number | undefined,
  instance: Situation['instances'][number],
) {
  const { version = '1.0.0', metadata, maintenance, path = '' } = instance;
  const interfaces = { REST: `http://127.0.0.1:${port}${path}` };
  const steps = [http('POST /services', { name, id, version, interfaces, metadata, permanent: true })];
  if (maintenance) steps.push(http(`PATCH /services/${name}/${id}/maintenance`, maintenance));
  for (const step of steps) {
    const { status, body } = await step.send(side);
    if (status >= 300) throw new Error(`${step.text} has failed: ${JSON.stringify(body)}`);
  }
}

/**
 * A caller begins its round-robin at a random instance, and a pause ends by time. So the result has the different
 * courses that the calls took, and counts the calls of each instance only where those do not depend on chance.
 */
function resultOf({ shares }: Situation, outcomes: readonly string[], attempts: readonly Attempt[]): object {
  const courses = outcomes.map((outcome, call) =>
    [...attempts.filter((each) => each.call === call).map(({ seen }) => seen), outcome].join(' -> '),
  );
  const hits: Record<string, number> = {};
  for (const { id } of attempts) hits[id] = (hits[id] ?? 0) + 1;
  const ids = Object.keys(hits);
  const spread = {
    exact: { hits },
    majority: { busiest: ids.find((id) => (hits[id] ?? 0) > 0.7 * attempts.length) ?? null },
    any: { reached: ids.length },
  };
  return { courses: [...new Set(courses)].sort(), ...spread[shares ?? 'any'] };
}

export function callsIn(situation: Situation, library: string, drivers: Drivers): Step {
  const { title, instances, path = '/invoices/7?full=1', filter, zone, ...request } = situation;
  const name = `${library}-${title.toLowerCase().replace(/\W+/g, '-')}`.slice(0, 60).replace(/-$/, '');
  const options = { zone, filters: filter && { [name]: filter } };
  return {
    title: `calls with ${library}: ${title}`,
    text: JSON.stringify(situation),
    async send(side) {
      const attempts: Attempt[] = [];
      const servers = await Promise.all(instances.map(({ does = 200 }, at) => startInstance(`i${at}`, does, attempts)));
      try {
        for (const [at, instance] of instances.entries())
          await register(side, name, `i${at}`, servers[at]?.port, instance);
        const asked = {
          method: 'GET',
          headers: {},
          count: 12,
          ...request,
          url: `http://${name}${path}`,
          options,
          library,
        };
        return resultOf(situation, await drivers.ask<string[]>(side, asked), attempts);
      } finally {
        for (const server of servers) server.close();
      }
    },
  };
}
