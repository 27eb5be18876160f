import { z } from 'zod';
import { isObject } from '../../../shared/base/is-object.ts';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { environmentProblem, isEnvironmentPattern, longName } from '../../../shared/replicated/environment-names.ts';
import { nodeNames } from '../../../shared/replicated/nodes/nodes.ts';
import {
  keyPrefix,
  maxPatterns,
  namePattern,
  sourcePattern,
} from '../../../shared/replicated/validation/token-request.ts';
import { type ClaimPattern, conditionsOf, literalOf, placeholder, placeholdersIn, problemOf } from './jwt-claims.ts';
import { describeMistake } from './jwt-rule-messages.ts';

/** Keys must come over TLS or loopback, because anybody who can change them in transit could issue tokens. */
export function isSafeUrl(text: string): boolean {
  const url = URL.parse(text);
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback(url.hostname));
}

export const isUrl = (text: string): boolean => /^https?:\/\//i.test(text);

/** A separator must follow the placeholder: `app/{name}` would give the caller `web` the keys of `web-admin` too. */
const keyPrefixes = z
  .array(
    keyPrefix.refine(
      (text) => !/\{[a-z]+\}[a-z0-9-]*$/.test(text),
      'put a separator after the last {placeholder}, as in "app/{name}/", or the prefix also covers longer names',
    ),
  )
  .max(maxPatterns)
  .optional();

/** Accepts a text that fits `schema` when its placeholders are filled in. */
const template = (schema: z.ZodType, message: string) =>
  z.string().refine((text) => schema.safeParse(text.replace(placeholder, 'x')).success, message);

const servicePattern = template(namePattern, 'use the name of a service with at most one *, such as "{name}"');

/** A placeholder can be any part of a further environment but the standard name, as in `pr-{number}-on-staging-{team}`. */
const environmentTemplate = z.preprocess(
  longName,
  z.custom<string>((text) => typeof text === 'string' && isEnvironmentPattern(text.replace(placeholder, 'x')), {
    error: ({ input }) => environmentProblem(input),
  }),
);

/**
 * A new field must be optional and have no default. Members of different releases compare and inherit the normal form,
 * so the normal form of an existing configuration must not change.
 */
const fields = z.strictObject({
  issuer: z.string().min(1),
  audience: z.string().min(1),
  /** A URL or a file with a JWK set. `keySourceOf` knows the default. */
  keys: z.string().min(1).optional(),
  /** Members use `ca-file` and `token-file` when they request the keys. */
  'ca-file': z.string().min(1).optional(),
  'token-file': z.string().min(1).optional(),
  claims: z
    .record(z.string(), z.custom<ClaimPattern>())
    // The audience alone proves nothing: GitHub gives anybody a token with any audience.
    .refine(
      (claims) => Object.keys(claims).length > 0,
      'name at least one claim, such as {"sub": "system:serviceaccount:prod:{name}"}',
    ),
  write: z.array(servicePattern).default([]),
  environments: z
    .array(environmentTemplate)
    .min(1, 'name at least one environment, or omit the field to allow all')
    .optional(),
  node: template(z.string().regex(nodeNames.pattern), 'use the name of one node, such as "{name}"').optional(),
  'read-services': z
    .array(servicePattern)
    .min(1, 'name at least one service, or omit the field to allow reading all services')
    .max(maxPatterns)
    .optional(),
  'read-keys': keyPrefixes,
  'write-keys': keyPrefixes,
  sources: z
    .array(template(sourcePattern, 'use the name of a source with at most one *, such as "prod-a"'))
    .max(maxPatterns)
    .optional(),
  backup: z.boolean().optional(),
  admin: z.boolean().optional(),
  /** The rule applies only to tokens whose `exp` is at most this long after their `iat`. */
  'max-lifetime-seconds': z.int().min(1).optional(),
  /** This claim names the caller in the history and in the audit. */
  'name-claim': z.string().min(1).optional(),
  /** People sign in through this client of the issuer. The rule also accepts ID tokens with this audience. */
  'client-id': z.string('give a text; put a number in quotes').min(1).optional(),
  'client-secret-file': z.string().min(1).optional(),
  scopes: z
    .array(z.string().regex(/^[!#-[\]-~]+$/, 'give each scope as its own entry, such as ["openid", "email"]'))
    .optional(),
});

export type JwtIssuer = z.output<typeof fields>;

type Problem = readonly [path: readonly string[], message: string];

/** Any caller of an issuer can have a given value in these claims. On GitHub, anybody can create a branch `main`. */
const commonClaims = [
  'iss',
  'aud',
  'azp',
  'client_id',
  'typ',
  'email_verified',
  'ref',
  'ref_type',
  'ref_protected',
  'environment',
  'event_name',
  'workflow',
];

function* problemsOfClaims(rule: JwtIssuer): Generator<Problem> {
  const { claims, admin, backup } = rule;
  const conditions = conditionsOf(claims);
  for (const condition of conditions) {
    const problem = problemOf(condition);
    if (problem) return yield [['claims', ...condition.path], problem];
  }
  const captured = conditions.flatMap(({ alternatives }) => placeholdersIn(String(alternatives[0])));
  if (new Set(captured).size < captured.length) return yield [['claims'], 'use each {placeholder} only once'];
  for (const field of [
    'write',
    'environments',
    'read-services',
    'read-keys',
    'write-keys',
    'sources',
    'node',
  ] as const) {
    const used = [rule[field] ?? []].flat().flatMap(placeholdersIn);
    if (used.some((each) => !captured.includes(each))) {
      yield [[field], 'each {placeholder} must be in one of the claims'];
    }
  }

  const selects = conditions.some(
    ({ path, alternatives }) =>
      !commonClaims.includes(path.join('.')) && alternatives.every((pattern) => literalOf(pattern) === String(pattern)),
  );
  const ofAllKeys = (['read-keys', 'write-keys'] as const).find((field) => rule[field]?.includes(''));
  const broadRight = (admin && 'admin') || (backup && 'backup') || ofAllKeys;
  if (broadRight && !selects) {
    const fix = 'name a group or a subject without * or {placeholder}, such as {"groups": "registry-admins"}';
    yield [[broadRight], `these claims could give the right to every caller of the issuer; ${fix}`];
  }
}

function* problemsOf(rule: JwtIssuer): Generator<Problem> {
  const { issuer, keys } = rule;
  if ((!keys || isUrl(keys)) && !isSafeUrl(keys ?? issuer)) yield [['keys'], 'give an https:// URL or a file'];
  yield* problemsOfClaims(rule);
  if (rule.admin && rule.environments) {
    yield [['environments'], 'an admin cannot be limited to environments; remove "admin" or "environments"'];
  }
  if (rule['read-services'] && (rule.admin || rule.backup)) {
    yield [['read-services'], '"admin" and "backup" can read all services; remove them or "read-services"'];
  }
  if (rule.node && (rule.admin || rule.backup || rule.sources?.length)) {
    yield [['node'], '"admin", "backup" and "sources" reach beyond a node; remove them or "node"'];
  }
  if (rule['client-id'] === undefined) {
    for (const field of ['client-secret-file', 'scopes'] as const) {
      if (rule[field]) yield [[field], 'this field is only for sign-in; add "client-id", or remove the field'];
    }
  } else if (!isSafeUrl(issuer)) {
    yield [['issuer'], 'sign-in with "client-id" needs the https:// URL of the provider'];
  }
}

const issuer = fields.superRefine((rule, context) => {
  for (const [path, message] of problemsOf(rule)) context.addIssue({ code: 'custom', path: [...path], message });
});

/** A rule for people needs no audience of its own if only the web UI uses it. */
function withAudience(rule: unknown): unknown {
  return isObject(rule) && typeof rule['client-id'] === 'string' ? { audience: rule['client-id'], ...rule } : rule;
}

const issuers = z.array(z.preprocess(withAudience, issuer));

/** The value stays JSON text in a normal form, so that members can compare it and pass it on. An empty text means no issuers. */
export const jwtIssuers = z.string().transform((text, context) => {
  if (text === '') return '';
  const { data, error } = issuers.safeParse(parseJson(text), {
    error: (issue) => describeMistake(issue, Object.keys(fields.shape)),
  });
  if (data) return data.length === 0 ? '' : JSON.stringify(data);
  for (const { path, message } of error.issues) {
    const [index, ...field] = path;
    const problem = `issuer ${Number(index) + 1}${field.length > 0 ? `, "${field.join('.')}"` : ''}: ${message}`;
    context.addIssue({
      code: 'custom',
      message: path.length > 0 ? problem : 'must be a JSON list; see docs/workloads.md',
    });
  }
  return z.NEVER;
});

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
