import { expect, test } from 'vitest';
import type { Labels } from '../../../src/agent/containers/engine.ts';
import { planOf } from '../../../src/agent/containers/plan.ts';
import { registratorServices } from '../../../src/agent/containers/registrator.ts';
import { type Published, running } from './served-engine.ts';

const web = { SERVICE_NAME: 'web' };
const one = { '80/tcp': ['0.0.0.0 8080'] };
const plan = (labels: Labels, ports: Published = one, Env: string[] = []) =>
  planOf(running('a', labels, ports, { Env }), { nodeAddress: '10.0.0.4', readsVariables: true });

test.each([
  ['web', running('a', { ...web, SERVICE_90_NAME: 'admin' }, { ...one, '90/tcp': null })],
  ['web-80', running('a', web, { ...one, '90/tcp': ['127.0.0.1 9090'] })],
  ['web-80', running('a', web, { ...one, '80/udp': ['0.0.0.0 8080'] })],
])('the published ports give the name %s', (name, container) => {
  expect(registratorServices(container, false)[0]?.name).toBe(name);
});

test.each(['SCRIPT', 'CMD', 'TTL', 'GRPC'])('a %s check in a variable is refused without its value', (type) => {
  expect(plan(web, one, [`SERVICE_CHECK_${type}=hunter2`])).toEqual({
    kind: 'wrong',
    problem: expect.stringMatching(`^(?!.*hunter2)The variable "SERVICE_CHECK_${type}"`),
  });
});

test.each(['NAME', 'CHECK_HTTP', 'CHECK_TIMEOUT', '0_NAME'])('an error calls SERVICE_%s a variable', (key) => {
  expect(plan({}, one, ['SERVICE_NAME=web', `SERVICE_${key}=?`])).toMatchObject({
    problem: expect.stringContaining(`The variable "SERVICE_${key}"`),
  });
});

test.each(['DEREGISTER_AFTER', 'INITIAL_STATUS', 'HTTPS_METHOD', 'TLS_SKIP_VERIFY', 'TTL'])(
  '%s keeps an HTTP check',
  (option) => {
    expect(plan({ ...web, SERVICE_CHECK_HTTP: '/', [`SERVICE_CHECK_${option}`]: 'x' })).toMatchObject({
      services: [{ body: { Checks: [{ HTTP: 'http://10.0.0.4:8080/' }] } }],
      withoutEffect: [`the label SERVICE_CHECK_${option}`],
    });
  },
);

test.each<[string, Labels]>([
  ['SERVICE_TAGS', { 'manifest.service': 'web' }],
  ['SERVICE_TAGS', {}],
  ['SERVICE_ID', web],
  ['SERVICE_8080_TAGS', web],
  ['SERVICE_CHECK_INTERVAL', web],
  ['SERVICE_CHECK_TCP', { ...web, 'manifest.check.http': '/' }],
  ['SERVICE_TEAM', { ...web, 'manifest.meta.team': 'ops' }],
])('%s has no effect beside %j', (key, labels) => {
  expect(plan({ ...labels, [key]: '5s' })).toMatchObject({ withoutEffect: [`the label ${key}`] });
});

test('an HTTPS check can skip the verification, and an unknown variable is only named', () => {
  const result = plan({ ...web, SERVICE_CHECK_HTTPS: '/', SERVICE_TEAM: 'ops' }, one, [
    'SERVICE_CHECK_TLS_SKIP_VERIFY=true',
    'SERVICE_ENVIRONMENT=hunter2',
  ]);
  expect(result).toMatchObject({
    services: [{ body: { Checks: [{ TLSSkipVerify: true }] } }],
    withoutEffect: ['the variable SERVICE_ENVIRONMENT'],
  });
  expect(JSON.stringify(result)).not.toContain('hunter2');
});

test.each(['SERVICE_CHECK_HTTP', 'SERVICE_CHECK_HTTPS', 'SERVICE_80_CHECK_HTTP'])(
  '%s_METHOD sets the method',
  (key) => {
    const labels = { ...web, [key]: '/' };
    const planned = { services: [{ body: { Checks: [{ Method: 'POST' }] } }], withoutEffect: [] };
    expect(plan({ ...labels, [`${key}_METHOD`]: 'POST' })).toMatchObject(planned);
    expect(plan(labels, one, [`${key}_METHOD=POST`])).toMatchObject(planned);
    expect(plan({ ...labels, [`${key}_METHOD`]: 'POST /' })).toMatchObject({
      problem: expect.stringContaining('HTTP method'),
    });
  },
);

test('a UDP port has its own instance with the tag udp', () => {
  const udp = { '80/udp': ['0.0.0.0 8081'] };
  expect(plan(web, udp)).toMatchObject({ services: [{ body: { ID: 'a', Port: 8081, Tags: ['udp'] } }] });
  expect(plan(web, { ...one, ...udp })).toMatchObject({
    services: [{ body: { ID: 'a', Port: 8080, Tags: [] } }, { body: { ID: 'a:udp', Port: 8081, Tags: ['udp'] } }],
  });
});
