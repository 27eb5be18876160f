import type { z } from 'zod';
import type { ErrorCode } from '../../../../shared/replicated/errors.ts';
import type { Operation } from '../../operations.ts';
import { examples } from './examples.ts';
import type { QueryParameter, RequestHeader, ResponseHeader } from './parameters.ts';
import type { SchemaName } from './schemas.ts';

/** The groups of operations, in the order in which the API reference shows them. */
export const groups = {
  Instances: 'Register instances, renew their leases and deregister them.',
  Discovery: 'Find services and watch for changes.',
  Locks: 'Let one client at a time do something.',
  Sources: 'Copy the instances of another system, such as Kubernetes, into the registry.',
  Dependencies: 'See which services depend on which.',
  Operations: 'Monitor the registry.',
  Tokens: 'Decide who may do what.',
} as const;

/** The prefix under which a path is served. The empty prefix serves the path without a version. */
export type Prefix = '/v1' | '';

/**
 * One method and path of the API. Both the routes and the OpenAPI document are generated from these declarations. An
 * endpoint does not list what can be derived: the headers of all responses, and the errors that any request, body,
 * parameter or token can cause.
 */
export interface ApiEndpoint {
  /** The OpenAPI `operationId`. Generated clients use it as a method name, so it must not change. */
  readonly id: string;
  readonly operation: Operation;
  /**
   * If true, the fast path serves this endpoint, because services call it constantly, or on the same connection as such
   * calls.
   */
  readonly isFrequent?: true;
  readonly group: keyof typeof groups;
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The path, with its parameters in braces, such as `/services/{name}`. */
  readonly path: string;
  readonly prefixes: readonly Prefix[];
  /** The title of the operation in the API reference. */
  readonly summary: string;
  readonly description: string;
  readonly query?: readonly QueryParameter[];
  /** The schema of the parameter `limit`, if it differs from the one that most lists use. */
  readonly limit?: z.ZodType;
  /** Parameters that only this endpoint has, or that mean something else here than for instances. */
  readonly ownParameters?: readonly OwnParameter[];
  readonly headers?: readonly RequestHeader[];
  readonly body?: BodySpec;
  /** The successful responses, by their HTTP status. */
  readonly responses: Readonly<Record<number, SuccessfulResponse>>;
  readonly errors?: readonly ErrorCode[];
  /** The query parameters of the example request in the API reference. */
  readonly example?: Readonly<Partial<Record<QueryParameter, ParameterValue>>>;
}

export interface OwnParameter {
  readonly in: 'path' | 'query';
  readonly name: string;
  readonly schema: z.ZodType;
  readonly description: string;
  readonly example?: ParameterValue;
}

/** The parsed value of a parameter, with the type of its schema and not as the text in a URL. */
export type ParameterValue = string | number | boolean | readonly string[];

export interface BodySpec {
  readonly schema: SchemaName;
  readonly required: boolean;
  readonly example: unknown;
}

export interface SuccessfulResponse {
  readonly description: string;
  readonly headers?: readonly ResponseHeader[];
  /** The body for each media type. It is absent for a response without a body. */
  readonly content?: Readonly<Record<string, Content>>;
}

export interface Content {
  readonly schema: SchemaName;
  /** This field maps the name of each event of a stream to the schema of its data. */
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
  } as const satisfies ApiEndpoint['responses'];
}

export function responding(
  description: string,
  schema: keyof typeof examples,
  moreHeaders: readonly ResponseHeader[] = [],
): ApiEndpoint['responses'] {
  return { 200: { description, headers: ['Cache-Control', ...moreHeaders], content: json(schema) } };
}
