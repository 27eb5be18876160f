import { status as grpcStatus, type Metadata } from '@grpc/grpc-js';
import type { FieldLine } from '../../../http2/hpack/tables.ts';

const contentType: FieldLine = { name: 'content-type', value: 'application/grpc+proto' };
const acceptEncoding: FieldLine = { name: 'grpc-accept-encoding', value: 'identity,gzip' };
const statusOk: FieldLine = { name: 'grpc-status', value: '0' };

/** The gRPC status with which a call ends. */
export interface CallStatus {
  readonly code: number;
  readonly details?: string;
  /** A sentence after the details. It is sent unencoded, which Envoy needs for its log, so it must be ASCII without `%`. */
  readonly advice?: string | undefined;
  /** Additional trailers. They are sent unchecked, so they must be valid HTTP/2 fields. */
  readonly fields?: readonly FieldLine[];
}

export const responseHead: readonly FieldLine[] = [{ name: ':status', value: '200' }, contentType, acceptEncoding];

/** These fields are sent in full once per connection, and as references to the HPACK table after that. */
export const repeatedFields: ReadonlySet<FieldLine> = new Set([contentType, acceptEncoding, statusOk]);

export function fieldValue(fields: readonly FieldLine[], name: string): string | undefined {
  for (const field of fields) if (field.name === name) return field.value;
  return undefined;
}

export function fieldsOf(metadata: Metadata): FieldLine[] {
  const fields: FieldLine[] = [];
  for (const [name, values] of Object.entries(metadata.toJSON())) {
    for (const value of values) {
      fields.push({ name, value: typeof value === 'string' ? value : value.toString('base64') });
    }
  }
  return fields;
}

export function trailersOf({ code, details = '', advice, fields = [] }: CallStatus): FieldLine[] {
  if (code === grpcStatus.OK) return [statusOk, ...fields];
  const encoded = encodeURI(Buffer.from(details).toString());
  const message = advice === undefined ? encoded : `${encoded}. ${advice}`;
  return [{ name: 'grpc-status', value: String(code) }, { name: 'grpc-message', value: message }, ...fields];
}

const unitMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 };

/** Parses the header `grpc-timeout`. Returns milliseconds, `Infinity` if it is absent, and `null` if it is invalid. */
export function timeoutOf(value: string | undefined): number | null {
  if (value === undefined) return Number.POSITIVE_INFINITY;
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(value) ?? [];
  return digits === undefined ? null : Number(digits) * (unitMs[unit] ?? 1);
}

export function isStatus(error: unknown): error is CallStatus {
  return Number.isInteger((error as Partial<CallStatus> | null)?.code);
}
