import { z } from 'zod';
import type { NodeInvitationRequest } from '../access/node-invitations.ts';
import { rightsOf } from '../access/tokens.ts';
import { parseRequest, tokenRequest } from './token-request.ts';

export const maxInvitationSeconds = 366 * 86_400;

const usesRule = 'Use a whole number from 1 to 10000';

export const sha256 = z.string().regex(/^[0-9a-f]{64}$/, 'Use a SHA-256 hash in lowercase hexadecimal');

export const invitationId = z
  .string()
  .regex(/^[0-9a-f]{12}$/, 'Use an id from the list of "chora-manifest nodes invitations"');

export const nodeName = tokenRequest.shape.node.unwrap();

export const nodeInvitationRequest = tokenRequest
  .pick({ write: true, environments: true, read_services: true, read_keys: true, write_keys: true })
  .extend({
    nodes: z
      .string()
      .regex(/^(?=.{1,253}$)[\w.-]*\*?[\w.-]*$/, 'Use the name of a node with at most one *, such as "db-*"')
      .describe('The names that the hosts may take. The pattern can have one *, which stands for any text.'),
    uses: z.int(usesRule).min(1, usesRule).max(10_000, usesRule).default(1).describe('How many hosts can enrol.'),
    valid_seconds: z.int().min(1).max(maxInvitationSeconds).default(3_600).describe('How long hosts can enrol.'),
    // Anybody can download this text, so it must not contain a private key.
    ca: z
      .string()
      .max(16_384, 'Give only the CA of the members, in at most 16 KiB')
      .regex(/^(-----BEGIN CERTIFICATE-----[\w+/=\s]+-----END CERTIFICATE-----\s*)+$/, 'Use only certificates in PEM')
      .optional()
      .describe('The CA with which hosts verify the members, in PEM. Members with tls auto know their CA.'),
  });

export const enrolmentRequest = z.strictObject({
  secret: z.string().max(200).describe('The part of the invitation after the dot.'),
  node: nodeName.describe('The name of the new node.'),
  token_hash: sha256.describe('The SHA-256 hash of the token that the host has generated.'),
});

/** @throws RegistryError `validation_error` */
export function parseNodeInvitationRequest(body: unknown): NodeInvitationRequest {
  const { nodes, uses, valid_seconds, ca, ...rights } = parseRequest(nodeInvitationRequest, body);
  return { nodes, uses, valid_seconds, ca, ...rightsOf({ ...rights, admin: false }) };
}
