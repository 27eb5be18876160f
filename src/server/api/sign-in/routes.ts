import { z } from 'zod';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { safeParse } from '../../../shared/replicated/validation/safe-parse.ts';
import { clientOf } from '../admission/client-address.ts';
import type { RestRequest, ServedRoute } from '../http/route.ts';
import type { Operation } from '../operations.ts';
import { ExchangeLimit } from './exchange-limit.ts';
import type { SignInService } from './sign-in-service.ts';

/** A step of the sign-in needs no right, because the person has no token yet. It reads nothing from the registry. */
const signInStep: Operation<void, void> = { right: 'none', lane: 'request', run: () => {} };

/** The longest authorization codes in use have about 2,000 characters. */
const bodyBytes = 16 * 1024;

const random = z.string().regex(/^[\w-]{43}$/);

const client = z.object({
  issuer: z.string(),
  client_id: z.string(),
  redirect_uri: z
    .string()
    .max(1_000)
    .refine((text) => /^https?:\/\/[^?#]+\/ui\/$/.test(text) && URL.parse(text) !== null),
});

const startBody = client.extend({ asks_again: z.boolean().optional() });

const finishBody = z.object({
  attempt: client.extend({ state: random, nonce: random, code_verifier: random }),
  response: z.string(),
});

/**
 * Returns the routes through which the web UI signs a person in. They are not part of the public API.
 * @param service is absent on a gateway, and if no rule has a `client-id`
 * @param needsTls whether this member refuses tokens on connections without TLS
 */
export function signInRoutes(service: SignInService | undefined, needsTls: boolean): ServedRoute[] {
  const limit = new ExchangeLimit();
  const serviceFor = ({ call }: RestRequest): SignInService => {
    if (!service) {
      const message =
        'No provider is configured here. Open the web UI of a member that has a rule with "client-id" in jwt-issuers.';
      throw new RegistryError('not_found', message);
    }
    if (!needsTls || 'encrypted' in call.arrival.socket) return service;
    throw new RegistryError('forbidden', 'This registry requires TLS. Use https:// to sign in.', {
      details: { required: 'tls' },
    });
  };
  return [
    step('GET', '/sign-in', () => ({
      providers: (service?.providers ?? []).map(({ issuer, client_id }) => ({ issuer, client_id })),
    })),
    step('POST', '/sign-in/start', (request) => serviceFor(request).start(parseBody(request, startBody))),
    step('POST', '/sign-in/finish', async (request) => {
      const provider = serviceFor(request);
      const callback = parseBody(request, finishBody);
      limit.take(clientOf(request.call.source.address));
      return { token: await provider.finish(callback) };
    }),
  ];
}

function step(method: 'GET' | 'POST', path: string, respond: (request: RestRequest) => unknown): ServedRoute {
  return {
    endpoint: { method, path, prefixes: [''], operation: signInStep },
    bodyBytes,
    handle: async (request, reply) => void reply.header('cache-control', 'no-store').send(await respond(request)),
  };
}

/** The error names the field but not its value, which can be a secret of the sign-in. */
function parseBody<Body>({ body }: RestRequest, schema: z.ZodType<Body>): Body {
  const { data, error } = safeParse(schema, body);
  if (!error) return data;
  const field = error.issues[0]?.path.join('.') || 'body';
  const message = `The sign-in request has no valid "${field}". Reload the web UI, and sign in again.`;
  throw new RegistryError('validation_error', message, { field });
}
