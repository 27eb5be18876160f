import { pino } from 'pino';
import { beforeAll, test } from 'vitest';
import { serveGateway } from '../../../src/server/serve-gateway.ts';
import { freePorts } from '../../harness/cluster.ts';
import { adminToken, ca, instanceOf, type Secured, startSecured } from './secured.ts';

const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 600 };
const metadata = { environment: 'production' };
const patience = { interval: 200 };
let member: Secured;
let gateway: string;
let ofStaging: string;

beforeAll(async () => {
  member = await startSecured();
  ofStaging = await member.create('staging', { write: ['*'], environments: ['staging'] });
  const [port = 0] = await freePorts(1);
  const options = { endpoints: [member.grpc], host: '127.0.0.1', port, allowedHosts: [], ca };
  const running = await serveGateway(options, pino({ level: 'silent' }));
  gateway = `http://127.0.0.1:${port}`;
  return async () => {
    await running.stop();
    await member.stop();
  };
});

const summaryOf = async (name: string) => (await member.ask(adminToken, 'GET', `/v1/why/${name}`)).body.summary;

/** Host agents send batches, and a gateway forwards heartbeats in a gRPC stream. */
const paths: Record<string, (token: string, target: object) => Promise<unknown>> = {
  single: (token, target) => member.ask(token, 'PUT', '/v1/heartbeat', target),
  batch: (token, target) => member.ask(token, 'POST', '/v1/heartbeats', { instances: [target] }),
  gateway: async (token, target) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    return (await fetch(`${gateway}/v1/heartbeat`, { method: 'PUT', headers, body: JSON.stringify(target) })).text();
  },
};

for (const [path, send] of Object.entries(paths)) {
  test.concurrent.for([
    ['environment', 'because their token lacked the right'],
    ['lease', 'with the error lease_mismatch'],
  ])(`why names heartbeats with the wrong %s on the path "${path}"`, async ([wrong, words], { expect }) => {
    const body = { ...instanceOf(`${path}-${wrong}`), metadata, ttl };
    const { name, id } = body;
    const { lease_id } = (await member.ask(adminToken, 'POST', '/v1/services', body)).body;
    await member.ask(adminToken, 'POST', '/v1/services', { ...body, version: '1.1.0' });
    const beat = () => (wrong === 'lease' ? send(adminToken, { name, id, lease_id }) : send(ofStaging, { name, id }));
    await expect
      .poll(() => beat().then(() => summaryOf(name)), patience)
      .toContain(`refused heartbeats for instance ${id} from 127.0.0.1, ${words}`);
  });
}

test.concurrent('why names the refused updates of a TTL check of Consul', async ({ expect }) => {
  const service = { Name: 'cart', Port: 80, Meta: metadata, Check: { TTL: '3s', Status: 'passing' } };
  await member.ask(adminToken, 'PUT', '/v1/agent/service/register', service);
  const beat = () => member.ask(ofStaging, 'PUT', '/v1/agent/check/pass/service:cart');
  await expect.poll(() => beat().then(() => summaryOf('cart')), patience).toContain('their token lacked the right');
});
