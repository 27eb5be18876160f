import { z } from 'zod';
import {
  identityKinds,
  type Rights,
  rightsOf,
  type StoredToken,
  type TokenRequest,
  type TokenUpdate,
} from '../access/tokens.ts';
import { invalidField, type RegistryError } from '../errors.ts';
import { nodeNames } from '../nodes/nodes.ts';
import { environmentPattern, maxNameCharacters } from './registration-schemas.ts';
import { safeParse } from './safe-parse.ts';

export const maxPatterns = 32;

const secondsInTenYears = 10 * 366 * 86_400;

/** A token must not have these names, because the history already uses them for other kinds of callers. */
const reservedNames: readonly string[] = [...identityKinds, 'member'];

export const tokenName = z
  .string()
  .regex(/^[a-z0-9-]{1,64}$/, 'Use 1 to 64 lowercase letters, digits and hyphens, such as "billing"');

export const namePattern = z
  .string()
  .min(1)
  .max(maxNameCharacters)
  .regex(/^[a-z0-9-]*\*?[a-z0-9-]*$/, 'Use the name of a service with at most one *, such as "billing-*"');

export const sourcePattern = z
  .string()
  .regex(/^(?=.{1,33}$)[a-z0-9-]*\*?[a-z0-9-]*$/, 'Use the name of a source with at most one *, such as "prod-*"');

export const environmentList = z
  .array(environmentPattern)
  .min(1, 'Name at least one environment, or omit the list to allow all environments')
  .max(maxPatterns);

/** The log cannot tell an empty list from an absent list, which allows all services. */
const readServices = z
  .array(namePattern)
  .min(1, 'Name at least one service, or omit the list to allow reading all services')
  .max(maxPatterns, `Use at most ${maxPatterns} patterns`);

export const maxKeyPrefixCharacters = 256;

/** A prefix with a final `*` or a leading `/` is refused, because it would silently cover none of the intended keys. */
export const keyPrefix = z
  .string()
  .max(maxKeyPrefixCharacters, `Use a prefix of at most ${maxKeyPrefixCharacters} characters`)
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'Use a prefix of valid Unicode text without control characters')
  .refine((text) => !text.endsWith('*'), 'A prefix is plain text, so omit the *: use "app/", or "" for all keys')
  .refine((text) => !text.startsWith('/'), 'Omit the leading slash: use "app/", or "" for all keys');

const keyPrefixes = z.array(keyPrefix).max(maxPatterns, `Use at most ${maxPatterns} prefixes`).optional();

export const tokenRequest = z.strictObject({
  name: tokenName
    .refine((name) => !reservedNames.includes(name), 'This name is reserved. Choose another one')
    .describe('The name of the token, which the history shows for its changes.'),
  read: z
    .literal(true, 'Every token may read, so omit it')
    .optional()
    .describe('Every token without read_services may read all services.'),
  write: z
    .array(namePattern)
    .max(maxPatterns)
    .default([])
    .describe('Names of the services that the token may change. Each name can have one *, which stands for any text.'),
  admin: z.boolean().default(false).describe('Whether the token has all rights.'),
  environments: environmentList
    .optional()
    .describe(
      'If present, the token may change only instances whose metadata.environment is in this list. The name of a further environment can have one *.',
    ),
  read_services: readServices
    .optional()
    .describe(
      'If present, the token sees only the services that match these patterns or write, and only in its environments. It cannot read reports.',
    ),
  backup: z.boolean().optional().describe('Whether the token may download backups.'),
  read_keys: keyPrefixes.describe('Prefixes of the keys that the token may read. "" covers all keys.'),
  write_keys: keyPrefixes.describe('Prefixes of the keys that the token may read, write and delete.'),
  sources: z
    .array(sourcePattern)
    .max(maxPatterns, `Use at most ${maxPatterns} patterns`)
    .optional()
    .describe('Names of the sources that the token may hold and delete. Each name can have one *.'),
  node: z
    .string()
    .regex(nodeNames.pattern, `The name of a node ${nodeNames.rule}`)
    .optional()
    .describe('If present, the token may change this node, and only the instances and sessions on it.'),
  valid_seconds: z
    .int()
    .min(1)
    .max(secondsInTenYears)
    .optional()
    .describe('How long the token is valid. By default, it is valid until it is deleted.'),
});

/** @throws RegistryError `validation_error` */
export function parseTokenRequest(body: unknown): TokenRequest {
  const { name, valid_seconds, ...rights } = parseRequest(tokenRequest, body);
  if (rights.admin && rights.environments) {
    throw invalidField(
      'environments',
      'An admin token cannot be limited to environments, because it could create a token without the limit. Use write with "*" instead of admin.',
    );
  }
  if (rights.read_services && (rights.admin || rights.backup)) {
    throw invalidField(
      'read_services',
      'A token with the right admin or backup cannot be limited to readable services, because a backup contains all services. Create another token for that right.',
    );
  }
  if (rights.node && (rights.admin || rights.backup || rights.sources?.length)) {
    throw invalidField(
      'node',
      'The token of a node cannot have the rights admin, backup or sources, because they reach beyond its node. Create another token for them.',
    );
  }
  const [environments, read_services, read_keys, write_keys, sources] = [
    rights.environments,
    rights.read_services,
    rights.read_keys,
    rights.write_keys,
    rights.sources,
  ].map((list) => list && [...new Set<string>(list)]);
  return {
    name,
    ...rightsOf({ ...rights, environments, read_services, read_keys, write_keys, sources }),
    valid_seconds,
  };
}

/**
 * Returns the error for a limit or a right that would have no effect, because its owner would rely on it. The log can hold
 * such tokens, so `parseTokenRequest` accepts them.
 * @param asked the fields that the request sets. An update may always take a right away.
 */
export function findIneffective({ write, admin, read_services }: Rights, asked: TokenUpdate): RegistryError | null {
  if (admin || write.length > 0) return null;
  if (asked.environments && !read_services) {
    return invalidField(
      'environments',
      'This token would read all environments, because without readable services an environment limits only writes. Name the services that it may read or write, with "*" for all.',
    );
  }
  if (asked.sources?.length) {
    return invalidField(
      'sources',
      'The right on a source allows no instance in it. Name the services that the token may write, with "*" for all.',
    );
  }
  return null;
}

const { shape } = tokenRequest;

export const tokenUpdate = z
  .strictObject({
    write: shape.write.unwrap().nullish(),
    add_write: shape.write.unwrap().optional().describe('Names of services to add to write.'),
    admin: z.boolean().nullish(),
    environments: shape.environments.nullable(),
    read_services: shape.read_services.nullable(),
    backup: shape.backup.nullable(),
    read_keys: shape.read_keys.nullable(),
    write_keys: shape.write_keys.nullable(),
    sources: shape.sources.nullable(),
    node: shape.node.nullable(),
  })
  .describe('The rights to replace. An absent field stays as it is, and null removes a right or a limit.');

/** @throws RegistryError `validation_error` if no token can have the resulting rights */
export function rightsAfter(token: StoredToken, { add_write = [], ...replaced }: TokenUpdate): Rights {
  const given = Object.entries(replaced).filter(([, value]) => value !== undefined);
  const rights: Partial<Rights> = {
    ...rightsOf(token),
    ...Object.fromEntries(given.map(([name, value]) => [name, value ?? undefined])),
  };
  const write = [...new Set([...(rights.write ?? []), ...add_write])];
  const after = rightsOf(parseTokenRequest({ name: token.name, ...rights, write }));
  const refusal = findIneffective(after, replaced);
  if (refusal) throw refusal;
  return after;
}

/**
 * Validates a request against a schema. The error omits the refused value, which could be a secret that was pasted by
 * mistake.
 * @throws RegistryError `validation_error`
 */
export function parseRequest<T>(schema: z.ZodType<T>, body: unknown, what = 'The request body'): T {
  const { data, error } = safeParse(schema, body);
  if (!error) return data;
  const [{ path = [], message = '' } = {}] = error.issues;
  const field = path.join('.') || undefined;
  throw invalidField(field, `${field ?? what} is not valid. ${message}.`);
}
