import { createHash } from 'node:crypto';
import { serviceName } from '../../shared/replicated/validation/registration-schemas.ts';
import type { Port } from './objects.ts';

export function shortHash(...parts: readonly unknown[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 10);
}

/** Orders text independently of the locale, so that all processes of a sync compute the same result. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

/** Returns why the value of a label cannot name a service in Manifest, or `null` if it can. */
export function labelProblem(label: string, value: string): string | null {
  const problem = serviceName.safeParse(value).error?.issues[0]?.message;
  return problem ? `its label ${label} is "${value}", but the name of a service ${problem}. Change the label.` : null;
}

export interface PortProtocol {
  readonly type: 'REST' | 'gRPC';
  /** This text precedes `host:port` in the address of the interface. */
  readonly prefix: string;
}

const http: PortProtocol = { type: 'REST', prefix: 'http://' };

const protocols: ReadonlyMap<string, PortProtocol> = new Map([
  ['http', http],
  ['http2', http],
  ['rest', http],
  ['web', http],
  ['grpc-web', http],
  ['kubernetes.io/h2c', http],
  ['https', { type: 'REST', prefix: 'https://' }],
  ['grpc', { type: 'gRPC', prefix: '' }],
  ['grpcs', { type: 'gRPC', prefix: 'grpcs://' }],
]);

/** These values of `appProtocol` say only that a port speaks HTTP/2, which gRPC does too. */
const http2Protocols: ReadonlySet<string> = new Set(['kubernetes.io/h2c', 'http2']);

/** Returns the protocol that a port declares in `appProtocol`, or else in a name such as `http` or `grpc-admin`. */
export function protocolOf({ name = '', appProtocol, protocol = 'TCP' }: Port): PortProtocol | undefined {
  if (protocol !== 'TCP') return undefined;
  const lookUp = (text: string) => protocols.get(text) ?? protocols.get(text.split('-')[0] ?? '');
  const ofName = lookUp(name.toLowerCase());
  const declared = appProtocol?.toLowerCase();
  if (declared === undefined || (http2Protocols.has(declared) && ofName?.type === 'gRPC')) return ofName;
  return lookUp(declared);
}
