import { status as grpcStatus, Metadata } from '@grpc/grpc-js';
import type { Field } from '../../../http2/hpack/tables.ts';

const contentType: Field = { name: 'content-type', value: 'application/grpc+proto' };
const acceptEncoding: Field = { name: 'grpc-accept-encoding', value: 'identity,gzip' };
const statusOk: Field = { name: 'grpc-status', value: '0' };

/** How a call ends. */
export interface CallStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata?: Metadata | null;
  /** Instead of `metadata`, which takes long to make. They must be valid. */
  readonly fields?: readonly Field[];
}

export const responseHead: readonly Field[] = [{ name: ':status', value: '200' }, contentType, acceptEncoding];

/** Sent once for each connection, and as references after that. */
export const repeatedFields: ReadonlySet<Field> = new Set([contentType, acceptEncoding, statusOk]);

/** Fields of the protocol, which handlers do not see. */
const ownFields = new Set([
  'te',
  'content-type',
  'accept-encoding',
  'grpc-timeout',
  'grpc-encoding',
  'grpc-accept-encoding',
]);

export function fieldValue(fields: readonly Field[], name: string): string | undefined {
  for (const field of fields) if (field.name === name) return field.value;
  return undefined;
}

export function metadataOf(fields: readonly Field[]): Metadata {
  const metadata = new Metadata();
  for (const { name, value } of fields) {
    if (ownFields.has(name)) continue;
    try {
      if (name.endsWith('-bin')) for (const part of value.split(',')) metadata.add(name, Buffer.from(part, 'base64'));
      else metadata.add(name, value);
    } catch {
      // Not ASCII, so no metadata of gRPC.
    }
  }
  return metadata;
}

export function fieldsOf(metadata: Metadata): Field[] {
  const fields: Field[] = [];
  for (const [name, values] of Object.entries(metadata.toJSON())) {
    for (const value of values) {
      fields.push({ name, value: typeof value === 'string' ? value : value.toString('base64') });
    }
  }
  return fields;
}

export function trailersOf({ code, details, metadata, fields = [] }: CallStatus): Field[] {
  const trailers = metadata ? fieldsOf(metadata) : fields;
  if (code === grpcStatus.OK) return [statusOk, ...trailers];
  const message = encodeURI(Buffer.from(details ?? '').toString());
  return [{ name: 'grpc-status', value: String(code) }, { name: 'grpc-message', value: message }, ...trailers];
}

const unitMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 };

/** @returns ms, `Infinity` without a timeout, and `null` for an invalid one */
export function timeoutOf(value: string | undefined): number | null {
  if (value === undefined) return Number.POSITIVE_INFINITY;
  const [, digits, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(value) ?? [];
  return digits === undefined ? null : Number(digits) * (unitMs[unit] ?? 1);
}

export function isStatus(error: unknown): error is CallStatus {
  return Number.isInteger((error as Partial<CallStatus> | null)?.code);
}

/** What `grpc-js` makes of the error of a handler. */
export function statusOf(error: unknown, trailer?: Metadata): CallStatus {
  const { code, details, message, metadata } = error as Partial<CallStatus & Error>;
  const text = (isStatus(error) ? details : undefined) ?? message ?? 'Unknown error';
  return {
    code: isStatus(error) ? (code as number) : grpcStatus.UNKNOWN,
    details: text,
    metadata: trailer ?? metadata ?? null,
  };
}
