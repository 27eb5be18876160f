import { z } from 'zod';
import { memberRoles } from '../model/member-role.ts';
import { parseRequest } from '../model/validation/token-request.ts';
import type { InvitationRequest } from './api-options.ts';

export const invitationRequest = z.strictObject({
  replaces: z
    .string()
    .max(64)
    .optional()
    .describe('The member that leaves the cluster when the new one gets its vote.'),
  role: z.enum(memberRoles).optional().describe('Default: voter. A replacement has the role of the old member.'),
  valid_seconds: z.int().min(1).max(86_400).default(3_600).describe('How long the invitation can be used.'),
});

/** @throws RegistryError `validation_error` */
export function parseInvitationRequest(body: unknown): InvitationRequest {
  return parseRequest(invitationRequest, body);
}
