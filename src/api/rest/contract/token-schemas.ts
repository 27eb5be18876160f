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
  write: z.array(z.string()).describe('Names of the services that the token may change. * stands for any text.'),
  admin: z.boolean().describe('Whether the token has all rights.'),
  environments: z.array(z.string()).optional().describe('If present, the token may change only these environments.'),
  backup: z.boolean().optional().describe('Whether the token may download backups.'),
};

const expires_at = timestamp.nullable().describe('When the token expires. null if it never expires.');

const token = {
  ...withRights,
  created_at: timestamp,
  created_by: z.string(),
  expires_at,
  last_used_at: timestamp
    .nullable()
    .describe('When the token was last used. The time can be up to a minute too early. null if it was never used.'),
};

/** The schemas of the token endpoints, by their names in the OpenAPI document. */
export const tokenSchemas = {
  Identity: fieldsOf<IdentityRecord>()({ kind: z.enum(identityKinds), ...withRights, expires_at }),
  TokenRequest: tokenRequest,
  CreatedToken: fieldsOf<CreatedToken>()({
    ...token,
    token: z.string().describe('The secret that clients send to authenticate.'),
  }),
  Tokens: z.object({ tokens: z.array(fieldsOf<TokenRecord>()(token)).describe('The tokens, sorted by name.') }),
  TokenHistory: z.object({
    changes: z
      .array(
        fieldsOf<TokenChangeRecord>()({
          type: z.enum(['created', 'deleted']),
          ...withRights,
          at: timestamp,
          actor: z.string().describe('Who requested the change.'),
        }),
      )
      .describe('The changes, with the latest first.'),
  }),
} as const;
