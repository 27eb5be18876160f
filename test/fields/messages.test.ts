import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { findDifferences } from '../../scripts/docs/shapes/message-differences.ts';
import { pairFields, schemaOfMessage } from '../../scripts/docs/shapes/message-pairs.ts';
import { count, timestamp } from '../../src/server/api/rest/contract/fields.ts';
import { messageOf } from '../../src/shared/grpc-messages/protocol.ts';
import { schema } from '../../src/shared/grpc-messages/schema.ts';

/** Released messages cannot change, so these differences stay. Add none. */
const acceptedDifferences = [
  // Requests use the same message, and no read returns these two fields.
  'Check.body is not in the schema',
  'Check.headers is not in the schema',
  // Protobuf has no list of lists, and no map of lists.
  'GetDependenciesResponse.cycles has the wrong type ServiceNames',
  'GetDependenciesResponse.startup_order has the wrong type ServiceNames',
  'FiguresResponse.members is a list on only one side',
  'MemberHistory.id is not in the schema',
  // A change has the same message as in a watch.
  'PastChange.change is not in the schema',
  'PastChange.record is not in the message',
  'PastChange.type is not in the message',
  // REST never sends false or 0 in these fields.
  'CreateTokenResponse.backup needs the label optional',
  'Token.backup needs the label optional',
  'TokenChange.backup needs the label optional',
  'WhoAmIResponse.backup needs the label optional',
  'GetAuditResponse.next needs the label optional',
  // These figures are whole numbers.
  'MemberFigures.log_entries has the wrong type int64',
  'MemberFigures.memory_bytes has the wrong type int64',
  'MemberFigures.watchers has the wrong type int64',
  // A new token has never been used.
  'CreateTokenResponse.last_used_at is not in the message',
  // REST reports this in its status code.
  'RegisterResponse.created is not in the schema',
  // The graph lists the missing services apart from its nodes.
  'ServiceNode.status cannot carry the value missing',
  // Only a host agent adds this field, and only to REST.
  'StatusResponse.agent_environment is not in the message',
];

test('each protobuf message of a response has the fields and the types of its schema', () => {
  expect(findDifferences(pairFields())).toEqual(acceptedDifferences.toSorted());
});

test('each gRPC response that has fields is compared with a schema (scripts/docs/shapes/message-pairs.ts)', () => {
  const services = ['Registry', 'Cluster', 'Admin', 'Locks', 'Sources'];
  const responses = services
    .flatMap((name) => schema.lookupService(`manifest.v1.${name}`).methodsArray)
    .map(({ responseType }) => schema.lookupType(`manifest.v1.${responseType}`))
    .filter(({ name, fieldsArray }) => fieldsArray.length > 0 && !schemaOfMessage[name]);
  // These messages only wrap other messages for a stream.
  expect(responses.map(({ name }) => name)).toEqual(['WatchResponse', 'HeartbeatStreamResponse']);
});

test.each([
  ['optional int32 a = 1;', { a: count.optional() }, []],
  ['', { a: count }, ['Sample.a is not in the message']],
  ['int32 a = 1;', {}, ['Sample.a is not in the schema']],
  ['string a = 1;', { a: count }, ['Sample.a has the wrong type string']],
  ['int32 a = 1;', { a: z.number() }, ['Sample.a has the wrong type int32']],
  ['string a = 1;', { a: timestamp.describe('A time.') }, ['Sample.a has the wrong type string']],
  ['string a = 1;', { a: z.array(z.string()) }, ['Sample.a is a list on only one side']],
  ['bool a = 1;', { a: z.boolean().optional() }, ['Sample.a needs the label optional']],
  ['Colour a = 1;', { a: z.enum(['red', 'blue']) }, ['Sample.a cannot carry the value blue']],
  ['repeated Inner a = 1;', { a: z.array(z.object({ b: count })) }, ['Inner.b is not in the message']],
])('the comparison finds the differences between a schema and the message { %s }', (fields, shape, found) => {
  const others = 'message Inner {} enum Colour { COLOUR_UNSPECIFIED = 0; COLOUR_RED = 1; }';
  const { root } = protobuf.parse(`syntax = "proto3"; package manifest.v1; message Sample { ${fields} } ${others}`);
  expect(findDifferences(pairFields({ Sample: z.object(shape) }, root))).toEqual(found);
});

test.each([
  ['Explanation', { service: 'web', summary: 'web is up.', facts: [], affected: [] }],
  ['FailedRegion', { region: 'eu', instances: 3, instances_left: 0, services: 3, since: null }],
  ['State', { applied_index: 0, revision: 0, hash: null }],
  [
    'PastChange',
    { revision: 1, count: 1, first_revision: 1, instances: 1, service_instances: 0, actor: '', before: null },
  ],
])('a decoded %s has the empty values of REST', (name, response) => {
  const { serialize, deserialize } = messageOf(`manifest.v1.${name}`);
  expect(deserialize(serialize(response))).toStrictEqual(response);
});
