import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { Conversation } from './conversation.ts';

const withBody = (line: string, body: string) =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const registration = (more = {}) =>
  withBody(
    'POST /v1/services',
    JSON.stringify({ name: 'a', id: 'a', version: '1.0.0', interfaces: { CLI: 'a' }, ...more }),
  );
const deregistration = 'DELETE /v1/services/a/a HTTP/1.1\r\nHost: localhost\r\n\r\n';
const emptyDeregistration = withBody('DELETE /v1/services/a/a', '');
const read = 'GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n';

test.each([
  ['a deregistration', [registration(), deregistration], [201, 204]],
  ['a deregistration with an empty body', [registration(), emptyDeregistration], [201, 204]],
  [
    'a deregistration after a permanent registration',
    [registration({ permanent: true }), emptyDeregistration],
    [201, 204],
  ],
  ['an update', [registration(), withBody('PATCH /v1/services/a/a', '{"version":"2.0.0"}')], [201, 200]],
  ['a heartbeat', [registration(), withBody('PUT /v1/services/a/a/heartbeat', '{}')], [201, 204]],
  ['a registration', [read, deregistration, registration()], [200, 404, 201]],
])('%s does not overtake the earlier writes on its connection', async (_, requests, statuses) => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  const conversation = await Conversation.with(registry.url);
  onTestFinished(() => conversation.hangUp());
  conversation.say(requests.join(''));
  await conversation.untilAnswers(requests.length);
  expect(conversation.statuses).toEqual(statuses);
});
