import { z } from 'zod';
import type { AuditQuery } from '../../shared/model/access/audit-service.ts';
import { memberRoles } from '../../shared/model/member-role.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { parseRequest } from '../../shared/replicated/validation/token-request.ts';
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

const wholeNumber = (max: number, advice: string) =>
  z.coerce.number(advice).int(advice).min(1, advice).max(max, advice);

const auditQuery = z.object({
  since: z.iso.datetime({ offset: true, error: 'Use a time such as 2026-01-01T12:00:00Z' }).optional(),
  before: wholeNumber(Number.MAX_SAFE_INTEGER, 'Use the "next" of the previous page').optional(),
  limit: wholeNumber(1_000, 'Use a whole number from 1 to 1000').optional(),
});

/** @throws RegistryError `invalid_parameter` */
export function parseAuditQuery(query: unknown): AuditQuery {
  try {
    return parseRequest(auditQuery, query);
  } catch (error) {
    const { message, field } = error as RegistryError;
    throw new RegistryError('invalid_parameter', message, { field });
  }
}

/** @throws RegistryError `validation_error` */
export function parseInvitationRequest(body: unknown): InvitationRequest {
  return parseRequest(invitationRequest, body);
}
