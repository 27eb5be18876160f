import { once } from 'node:events';
import { Client, credentials, Metadata, type MethodDefinition } from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import { findMethod } from '../../../../src/shared/grpc-messages/protocol.ts';
import { xdsMessageOf, xdsPath, xdsTypes } from '../../systems/xds-stream.ts';
import {
  after,
  counting,
  type Expected,
  fillJson,
  including,
  only,
  type Round,
  type Row,
  readingAll,
  type Table,
  type TableOf,
  undone,
} from '../row.ts';
import type { Target } from '../target.ts';
import { registerExternal } from './consul.ts';
import * as rest from './rest.ts';

async function connect({ otherAddress, atEnd }: Target): Promise<Client> {
  const client = new Client(otherAddress, credentials.createInsecure(), { 'grpc.max_receive_message_length': -1 });
  atEnd(() => client.close());
  return client;
}

type Method = Pick<
  MethodDefinition<object, object>,
  'path' | 'requestSerialize' | 'responseDeserialize' | 'responseStream'
>;

interface Options {
  readonly headers?: Readonly<Record<string, string>>;
  /** A stream is read until a message has this field. By default it is read until its first message. */
  readonly until?: string;
}

/** Every kind of method looks the same on the wire, so all of them are called as streams. */
function call(
  kind: Row['kind'],
  method: Method,
  request: object,
  expected: Expected,
  { headers = {}, until }: Options = {},
): Row {
  const send = async (round: Round) => {
    const metadata = Metadata.fromHttp2Headers(headers);
    const client = await round.target.once(connect);
    const stream = client.makeBidiStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      metadata,
    );
    // xDS ends the stream when its client has ended its side.
    stream[method.path === xdsPath ? 'write' : 'end'](fillJson(request, round));
    const messages: object[] = [];
    stream.on('data', (message: object) => {
      messages.push(message);
      if (method.responseStream && (until === undefined || until in message)) stream.emit('end');
    });
    await once(stream, 'end');
    stream.on('error', () => {}).cancel();
    return {
      text: JSON.stringify(messages, (_key, value) =>
        value?.type === 'Buffer' ? Buffer.from(value.data).toString('latin1') : value,
      ),
    };
  };
  return { kind, send, expected };
}

/** The method of such a row is the one that its key names. */
type Unnamed = (name: string) => Row;

function ofKind(kind: Row['kind'], options?: Options) {
  return (request: object, expected: Expected, around = (row: Row) => row): Unnamed =>
    (name) => {
      const [service, method = ''] = name.split(/[.,]/);
      return around(call(kind, findMethod(`manifest.v1.${service}`, method), request, expected, options));
    };
}

const [read, write] = [ofKind('read'), ofKind('write')];
const [adminRead, adminWrite] = [ofKind('read', { headers: rest.asAdmin }), ofKind('write', { headers: rest.asAdmin })];
const watch = ofKind('read', { until: 'synced' });

function named(rows: Readonly<Record<string, Unnamed | Row | string>>): Table {
  return Object.fromEntries(
    Object.entries(rows).map(([key, row]) => [key, typeof row === 'function' ? row(key) : row]),
  );
}

export const grpcRows: TableOf = (fleet) => {
  const { chosen, ofService, production, failingService, inProduction } = fleet;
  const { service } = chosen;
  const ids = only('id', ofService);
  const { withSpare, withTool, claimLock, openSource, createToken } = rest;
  const spare = { name: 'native', id: 'native-1' };
  const claim = { name: 'job', claim_id: rest.claimId };
  const withClaim = (row: Row) => after(claimLock, row);
  const withSource = (row: Row) => after(openSource, row);
  const token = { name: 'token-{n}', write: ['native'] };
  const health = (name: string, request: object) => call('read', healthService[name] as Method, request, /SERVING/);
  return named({
    'Registry.GetService': read({ name: service, filter: inProduction }, ids),
    'Registry.ListServices': read({ filter: { name_prefix: 'service-' }, limit: 100 }, counting('id', 100)),
    'Registry.ListServices, 1,000': read(
      { filter: { name_prefix: 'service-', ...inProduction }, limit: 1_000 },
      including('id', production.slice(0, 250)),
    ),
    'Registry.GetCatalog': read(
      { filter: { name_prefix: 'service-' }, limit: 10 },
      including('service', production.slice(0, 100)),
    ),
    'Registry.GetHistory': read({ limit: 10 }, /"changing"/),
    'Registry.Why': read({ name: failingService }, including('id', fleet.critical.slice(0, 1))),
    'Registry.Search': read({ text: service }, including('service', [service])),
    'Registry.FindCapabilities': read({ task: 'send an invoice' }, /"invoices-1"/, withTool),
    'Registry.GetDependencies': read({}, only('service', production)),
    'Registry.GetOverview': read({}, including('service', [failingService])),
    'Registry.Watch': watch({ filter: { services: [service], ...inProduction }, initial: true }, ids),
    'Registry.Watch, all': watch({ initial: true }, including('id', production)),
    'Registry.Register': write(rest.spare, /"lease_id"/),
    'Registry.Heartbeat': write(spare, /"up"/, withSpare),
    'Registry.Heartbeats': write({ instances: [spare] }, /"renewed":1/, withSpare),
    'Registry.HeartbeatStream': write({ instances: [spare] }, /"renewed":1/, withSpare),
    'Registry.Deregister': write(spare, /deregistered/, withSpare),
    'Registry.Update': write({ ...spare, version: '2.0.0' }, /"2\.0\.0"/, withSpare),
    'Registry.SetMaintenance': write({ ...spare, weight: 50 }, /"weight":50/, withSpare),
    'Registry.SetGuardedMaintenance': write({ ...spare, draining: true, min_up: 0 }, /"draining":true/, (row) =>
      withSpare(undone(row, rest.undrainSpare)),
    ),
    'Registry.SetNodeMaintenance': write({ node: 'spare', draining: true }, /"draining":true/, (row) =>
      after(registerExternal, undone(row, rest.undrainNode)),
    ),
    'Registry.Expect': write({ name: 'native', count: 1 }, /"count":1/, withSpare),
    'Registry.ReportCalls': write(rest.callReport, /^\[\{\}\]$/, withSpare),
    'Registry.Resign': write({ ...spare, leader_token: 1 }, /"resigned":false/, withSpare),
    'Cluster.Status': read({}, /"leader":"node-1"/),
    'Cluster.Status, hash': read({ state_hash: true }, /"hash":"\w+"/, readingAll),
    'Cluster.Health': read({}, /"healthy"/),
    'Cluster.Watchers': read({ service }, /"watchers":\[/),
    'Cluster.Figures': read({}, /"node-1"/),
    'Cluster.WhoAmI': read({}, /"kind"/),
    'Admin.ListInvitations': adminRead({}, /"invitations":\[/),
    'Admin.InviteMember': rest.changesMembers,
    'Admin.RevokeInvitation': rest.changesMembers,
    'Admin.RemoveMember': rest.changesMembers,
    'Admin.DrainMember': rest.changesMembers,
    'Admin.TransferLeader': rest.changesMembers,
    'Admin.CreateToken': adminWrite(token, /"token-\d+"/, (row) => undone(row, rest.deleteToken)),
    'Admin.CreateLimitedToken': adminWrite({ token, read_services: ['native'] }, /"token-\d+"/, (row) =>
      undone(row, rest.deleteToken),
    ),
    'Admin.ListTokens': adminRead({}, /"token-\d+"/, (row) => after(createToken, row)),
    'Admin.DeleteToken': adminWrite({ name: token.name }, /^\[\{\}\]$/, (row) => after(rest.addToken, row)),
    'Admin.GetTokenHistory': adminRead({}, /"changes":\[/),
    'Admin.GetAudit': adminRead({ limit: 10 }, /"entries":\[/),
    'Sources.OpenSource': write({ name: 'spare', ...rest.source }, /"lease_id"/),
    'Sources.ChangeSource': write(
      { name: 'spare', lease_id: '{number made}', put: [rest.copy] },
      /"refused":\[\]/,
      withSource,
    ),
    'Sources.DeleteSource': write({ name: 'spare' }, /"removed"/, (row) => after(rest.closeSource, row)),
    'Sources.ListSources': read({}, /"spare"/, withSource),
    'Gateway.GetServices': read({ lookups: [{ name: service, filter: inProduction }] }, ids),
    'Gateway.ExtendLeases': write({ leases: [{ ...spare, silent_ms: 1, delay_ms: 1 }] }, /^\[\{/, withSpare),
    'Locks.Claim': write({ ...claim, ...rest.claim }, /"held"/, (row) => undone(row, rest.releaseClaim)),
    'Locks.RenewClaim': write(claim, /"held"/, withClaim),
    'Locks.AwaitClaim': read(claim, /"held"/, withClaim),
    'Locks.ReleaseClaim': write(claim, /"released":true/, withClaim),
    'Locks.RevokeLock': write({ name: 'job' }, /"survey"/, withClaim),
    'Locks.ListLocks': read({}, /"survey"/, withClaim),
    'Health.Check': health('Check', { service: '' }),
    'Health.List': health('List', {}),
    'Health.Watch': health('Watch', { service: '' }),
  });
};

/** The rows look for names and addresses in the bytes of the response. */
const discovery: Method = {
  path: xdsPath,
  responseStream: true,
  requestSerialize: (request) => xdsMessageOf({ type: '', names: [], node: { id: 'survey' }, ...request }).subarray(5),
  responseDeserialize: (bytes) => bytes,
};

/** Each row opens a stream, and reads its first response. The keys are the types of resources. */
export const xdsRows: TableOf = ({ chosen: { service }, ofService, production, shape }) => {
  // A name without an interface stands for gRPC, which the fleet does not offer.
  const withType = (name: string) => `${name}#${shape === 'external' ? 'TCP' : 'REST'}`;
  const ask = (type: string, names: string[], expected: Expected) =>
    call('read', discovery, { type, names: names.map(withType) }, expected);
  return {
    listener: ask(xdsTypes.listener, [service], only('service', [service])),
    cluster: ask(xdsTypes.cluster, [service], only('service', [service])),
    assignment: ask(xdsTypes.assignment, [service], only('address', ofService)),
    'assignment, 20 services': ask(
      xdsTypes.assignment,
      [...new Set(production.slice(0, 200).map((each) => each.service))],
      only('address', production.slice(0, 200)),
    ),
  };
};
