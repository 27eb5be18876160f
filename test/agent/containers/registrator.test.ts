import { expect, test } from 'vitest';
import { registratorServices, registratorWish } from '../../../src/agent/containers/registrator.ts';
import { running } from './served-engine.ts';

const web = { SERVICE_NAME: 'web' };
const one = { '80/tcp': ['0.0.0.0 8080'] };

test.each([
  ['web', running('a', { ...web, SERVICE_90_NAME: 'admin' }, { ...one, '90/tcp': null })],
  ['web-80', running('a', web, { ...one, '90/tcp': ['127.0.0.1 9090'] })],
  ['web-80', running('a', web, { ...one, '80/udp': ['0.0.0.0 8080'] })],
])('the published ports give the name %s', (name, container) => {
  expect(registratorServices(container, false)[0]?.name).toBe(name);
});

test.each(['SCRIPT', 'CMD', 'TTL', 'GRPC'])('a %s check in a variable is refused without its value', (type) => {
  const services = registratorServices(running('a', web, one, { Env: [`SERVICE_CHECK_${type}=hidden`] }), true);
  expect(() => services.map(registratorWish)).toThrow(new RegExp(`^(?!.*hidden).*SERVICE_CHECK_${type}`));
});

test.each(['DEREGISTER_AFTER', 'INITIAL_STATUS'])('the option %s keeps the check', (option) => {
  const container = running('a', { ...web, SERVICE_CHECK_HTTP: '/', [`SERVICE_CHECK_${option}`]: 'x' }, one);
  expect(registratorServices(container, false).map(registratorWish)).toMatchObject([{ checks: [{ scheme: 'http' }] }]);
});
