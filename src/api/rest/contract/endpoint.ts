import type { z } from 'zod';
import type { ErrorCode } from '../../../model/errors.ts';
import type { Operation } from '../../operations.ts';
import { examples } from './examples.ts';
import type { QueryParameter, RequestHeader, ResponseHeader } from './parameters.ts';
import type { SchemaName } from './schemas.ts';

/** Groups of operations in the documentation, in their order. */
export const groups = {
  Instances: 'Register instances, renew their leases and deregister them.',
  Discovery: 'Find services and watch for changes.',
  Dependencies: 'See which services depend on which.',
  Operations: 'Monitor the registry.',
  Tokens: 'Decide who may do what.',
} as const;

/** `''`: without a version. */
export type Prefix = '/v1' | '';

/**
 * One method and path of the API. Routes are registered from this table, and the OpenAPI document is generated from it. It omits
 * what follows from the rest: errors that every request can cause, those of a body, of parameters and of a token, and the
 * headers that every response has.
 */
export interface Endpoint {
  /** Generated clients use it as a name, so it must not change. */
  readonly id: string;
  readonly operation: Operation;
  /** Services send it all day, or on the same connection, so the fast path serves it. */
  readonly isFrequent?: true;
  readonly group: keyof typeof groups;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Parameters in braces. */
  readonly path: string;
  readonly prefixes: readonly Prefix[];
  /** A few words. */
  readonly summary: string;
  /** Sentences. */
  readonly description: string;
  readonly query?: readonly QueryParameter[];
  /** Valid values of `limit`, if they are not those of most lists. */
  readonly limit?: z.ZodType;
  readonly headers?: readonly RequestHeader[];
  readonly body?: Body;
  /** By HTTP status. */
  readonly responses: Readonly<Record<number, SuccessfulResponse>>;
  readonly errors?: readonly ErrorCode[];
  /** Values of some parameters for an example. */
  readonly example?: Readonly<Partial<Record<QueryParameter, ParameterValue>>>;
}

/** As its schema describes it, not as a URL contains it. */
export type ParameterValue = string | number | boolean | readonly string[];

export interface Body {
  readonly schema: SchemaName;
  readonly required: boolean;
  readonly example: unknown;
}

export interface SuccessfulResponse {
  readonly description: string;
  readonly headers?: readonly ResponseHeader[];
  /** By media type. Absent for a response without a body. */
  readonly content?: Readonly<Record<string, Content>>;
}

export interface Content {
  readonly schema: SchemaName;
  /** Events of a stream, and the schema of each one's data. */
  readonly events?: Readonly<Record<string, SchemaName>>;
  readonly example?: unknown;
}

export function json(schema: keyof typeof examples): Readonly<Record<string, Content>> {
  return { 'application/json': { schema, example: examples[schema] } };
}

export function readResponses(
  description: string,
  schema: keyof typeof examples,
  moreHeaders: readonly ResponseHeader[] = [],
) {
  const headers = ['ETag', 'X-Manifest-Staleness-Ms', 'Cache-Control', ...moreHeaders] as const;
  return {
    200: { description, headers, content: json(schema) },
    304: { description: 'Not modified: the response that If-None-Match names is still current.', headers },
  } as const satisfies Endpoint['responses'];
}
