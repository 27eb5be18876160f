import { z } from 'zod';
import { type AuditNote, auditResults } from '../../../../shared/replicated/access/audit.ts';
import { identityKinds, type Rights } from '../../../../shared/replicated/access/tokens.ts';
import {
  enrolmentRequest,
  nodeInvitationRequest,
} from '../../../../shared/replicated/validation/node-invitation-request.ts';
import { tokenRequest, tokenUpdate } from '../../../../shared/replicated/validation/token-request.ts';
import { timestamp } from './fields.ts';
import { shapesOf, writtenByHand } from './shapes.ts';

const shape = shapesOf('access');

const rights = writtenByHand<Rights>(
  'Rights',
  'replicated/access/tokens.ts',
  'access',
)('What a caller may do.', {
  write: z.array(z.string()).describe('Names of the services that the token may change. * stands for any text.'),
  admin: z.boolean().describe('Whether the token has all rights.'),
  environments: z.array(z.string()).optional().describe('If present, the token may change only these environments.'),
  read_services: z
    .array(z.string())
    .optional()
    .describe('If present, the token reads only the services that match these patterns or write.'),
  backup: z.boolean().optional().describe('Whether the token may download backups.'),
  read_keys: z.array(z.string()).optional().describe('Prefixes of the keys that the token may read. "" covers all.'),
  write_keys: z.array(z.string()).optional().describe('Prefixes of the keys that the token may read and write.'),
  sources: z.array(z.string()).optional().describe('Names of the sources that the token may hold and delete.'),
  node: z.string().optional().describe('If present, the token may change only this node and what runs on it.'),
});

const expires_at = timestamp.nullable().describe('When the token expires. null if it never expires.');

const token = shape(
  'TokenRecord',
  'An access token, without its secret.',
  {
    name: z.string(),
    created_at: timestamp,
    created_by: z.string(),
    expires_at,
    last_used_at: timestamp
      .nullable()
      .describe('When the token was last used. The time can be up to a minute too early. null if it was never used.'),
  },
  rights,
);

const nodeInvitation = shape(
  'NodeInvitationRecord',
  'An invitation with which hosts get the tokens of their nodes.',
  {
    id: z.string().describe('Names the invitation in lists and in the audit. It is not secret.'),
    nodes: z.string().describe('The names that the hosts may take. * stands for any text.'),
    uses_left: z.int(),
    created_by: z.string(),
    expires_at: timestamp,
  },
  rights,
);

const auditNote = writtenByHand<AuditNote>(
  'AuditNote',
  'replicated/access/audit.ts',
  'access',
)('An operation and its result.', {
  operation: z.string().describe('The name of the operation, such as create-token.'),
  target: z.string().optional().describe('The token or member that the operation was about.'),
  identity: z.string().describe('The name of the token, workload or person that called.'),
  address: z.string().describe('The address of the client.'),
  result: z.enum(auditResults),
  error: z.string().optional().describe('The code of the error, unless the result is done.'),
});

/** The schemas of the token endpoints, by their names in the OpenAPI document. */
export const tokenSchemas = {
  Identity: shape(
    'IdentityRecord',
    'The identity and the rights that a member has determined for a caller.',
    {
      kind: z.enum(identityKinds),
      name: z.string().describe('The name of the token, or the subject of a JWT.'),
      grants: z
        .array(z.object({ write: rights.shape.write, environments: rights.shape.environments }))
        .optional()
        .describe('The rights of a JWT that matches several rules. If present, they replace write and environments.'),
      read_grants: z
        .array(z.object({ services: z.array(z.string()), environments: z.array(z.string()).optional() }))
        .optional()
        .describe('What a limited JWT may read, rule by rule. If present, it replaces read_services.'),
      expires_at,
    },
    rights,
  ),
  Audit: shape('AuditPage', 'One page of the audit.', {
    entries: z
      .array(
        shape(
          'AuditEntry',
          'One entry of the audit.',
          {
            number: z
              .int()
              .describe('The position in the audit. It grows with each entry, and is the same on all members.'),
            at: timestamp.describe('When the operation ended, by the clock of the member that served it.'),
            member: z.string().describe('The member that served the operation.'),
            count: z
              .int()
              .describe(
                'How many equal reads, refusals or deletions of a folder this entry stands for. It is 1 for all other operations.',
              ),
          },
          auditNote,
        ),
      )
      .describe('The entries, with the latest first.'),
    next: z.int().optional().describe('The value of before for the next page. It is absent on the last page.'),
  }),
  NodeInvitationRequest: nodeInvitationRequest,
  CreatedNodeInvitation: shape(
    'CreatedNodeInvitation',
    'A new invitation of nodes, with its secret.',
    {
      invitation: z.string().describe('The secret text that a host needs. No other response contains it.'),
      address: z.string().describe('The host and the REST port of a member.'),
    },
    nodeInvitation,
  ),
  NodeInvitations: z.object({ invitations: z.array(nodeInvitation) }),
  NodeInvitationCa: z.object({ ca: z.string().describe('The CA in PEM. It is empty if the invitation pins none.') }),
  EnrolmentRequest: enrolmentRequest,
  Enrolment: z.object({
    token_name: z.string(),
    members: z.array(z.string()).describe('The URLs of the members, beginning with the member that responds.'),
  }),
  RemovedNode: z.object({ deleted_tokens: z.array(z.string()).describe('The names of the tokens that the node had.') }),
  TokenRequest: tokenRequest,
  TokenUpdate: tokenUpdate,
  Token: token,
  CreatedToken: shape(
    'CreatedToken',
    'A new token, with its secret. No other response contains the secret.',
    {
      token: z.string().describe('The secret that clients send to authenticate.'),
    },
    token,
  ),
  Tokens: z.object({ tokens: z.array(token).describe('The tokens, sorted by name.') }),
  TokenHistory: z.object({
    changes: z
      .array(
        shape(
          'TokenChangeRecord',
          'The creation, an update or the deletion of a token.',
          {
            type: z.enum(['created', 'updated', 'deleted']),
            name: z.string(),
            at: timestamp,
            actor: z.string().describe('Who requested the change.'),
          },
          rights,
        ),
      )
      .describe('The changes, with the latest first.'),
  }),
} as const;
