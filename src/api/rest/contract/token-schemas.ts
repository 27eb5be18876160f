import { z } from 'zod';
import {
  type CreatedToken,
  type IdentityRecord,
  identityKinds,
  type TokenChangeRecord,
  type TokenRecord,
} from '../../../model/tokens.ts';
import { tokenRequest } from '../../../model/validation/token-request.ts';
import { fieldsOf, timestamp } from './fields.ts';

const withRights = {
  name: z.string(),
  write: z.array(z.string()).describe('Names of the services that it may change. * stands for any text.'),
  admin: z.boolean().describe('Whether it may do everything.'),
};

const expires_at = timestamp.nullable().describe('null if it does not expire.');

const token = {
  ...withRights,
  created_at: timestamp,
  created_by: z.string(),
  expires_at,
  last_used_at: timestamp.nullable().describe('Up to a minute before the last request. null if it was never used.'),
};

/** Schemas about tokens, by their names in the OpenAPI document. */
export const tokenSchemas = {
  Identity: fieldsOf<IdentityRecord>()({ kind: z.enum(identityKinds), ...withRights, expires_at }),
  TokenRequest: tokenRequest,
  CreatedToken: fieldsOf<CreatedToken>()({ ...token, token: z.string().describe('The secret.') }),
  Tokens: z.object({ tokens: z.array(fieldsOf<TokenRecord>()(token)).describe('By name.') }),
  TokenHistory: z.object({
    changes: z
      .array(
        fieldsOf<TokenChangeRecord>()({
          type: z.enum(['created', 'deleted']),
          ...withRights,
          at: timestamp,
          actor: z.string().describe('Who asked for it.'),
        }),
      )
      .describe('Latest first.'),
  }),
} as const;
