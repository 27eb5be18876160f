import { RegistryError } from '../../../shared/replicated/errors.ts';
import { type Operation, operations } from '../operations.ts';
import { type Translation, type Translations, unary } from './calls.ts';

/**
 * The fields of all requests of the Admin service. Protobuf decodes an unset number as 0 and an unset string as empty.
 */
interface AdminRequest {
  readonly member?: string;
  readonly undo?: boolean;
  readonly replaces?: string;
  readonly role?: string;
  readonly valid_seconds?: number;
  readonly name?: string;
  readonly write?: readonly string[];
  readonly admin?: boolean;
  readonly backup?: boolean;
  readonly read_keys?: readonly string[];
  readonly write_keys?: readonly string[];
  readonly sources?: readonly string[];
  readonly environments?: readonly string[];
  readonly write_in_environments?: readonly string[];
  readonly node?: string;
  readonly write_on_node?: readonly string[];
  readonly since?: string;
  readonly before?: number;
  readonly limit?: number;
  readonly id?: string;
}

interface LimitedTokenRequest {
  readonly token?: AdminRequest | null;
  readonly read_services?: readonly string[];
}

function method<In>(operation: Operation<In>, inputOf: (request: AdminRequest) => In): Translation {
  return unary<AdminRequest>(operation, async (request, call) => (await call.run(operation, inputOf(request))) ?? {});
}

/**
 * A token that is limited to environments or to a node has its patterns in a field of its own, instead of in `write`.
 * @throws RegistryError `validation_error`
 */
function parseTokenRequest(request: AdminRequest): object {
  const { name, admin, backup, write = [], environments = [], write_in_environments: limited = [] } = request;
  const lists = { read_keys: request.read_keys, write_keys: request.write_keys, sources: request.sources };
  const common = {
    name,
    admin,
    ...(backup && { backup }),
    ...lists,
    valid_seconds: request.valid_seconds || undefined,
  };
  const { node, write_on_node: onNode = [] } = request;
  if (typeof node === 'string' || onNode.length > 0) {
    if (node && write.length + limited.length === 0)
      return { ...common, node, write: onNode, ...(environments.length > 0 && { environments }) };
    throw new RegistryError(
      'validation_error',
      'For the token of a node, set "node", and put its patterns only into "write_on_node".',
      { field: node ? 'write' : 'node' },
    );
  }
  if (environments.length === 0 && limited.length === 0) return { ...common, write };
  if (write.length === 0 && environments.length > 0) return { ...common, write: limited, environments };
  throw new RegistryError(
    'validation_error',
    'For a token that is limited to environments, set "environments" and "write_in_environments", and leave "write" empty.',
    { field: write.length > 0 ? 'write' : 'environments' },
  );
}

/** The methods of the service `manifest.v1.Admin`. */
export const adminMethods: Translations = {
  InviteMember: method(operations.invite, ({ replaces, role, valid_seconds }) => ({
    replaces: replaces || undefined,
    role,
    valid_seconds: valid_seconds || undefined,
  })),
  ListInvitations: method(operations.invitations, () => {}),
  RevokeInvitation: method(operations.revokeInvitation, ({ id = '' }) => id),
  RemoveMember: method(operations.removeMember, ({ member = '' }) => member),
  DrainMember: unary<AdminRequest>(operations.drainMember, async ({ member = '', undo }, call) => {
    await call.run(undo ? operations.undrainMember : operations.drainMember, member);
    return {};
  }),
  CreateToken: method(operations.createToken, parseTokenRequest),
  CreateLimitedToken: unary<LimitedTokenRequest>(
    operations.createToken,
    async ({ token, read_services = [] }, call) => ({
      token: await call.run(operations.createToken, { ...parseTokenRequest(token ?? {}), read_services }),
    }),
  ),
  ListTokens: method(operations.tokens, () => {}),
  DeleteToken: method(operations.deleteToken, ({ name = '' }) => name),
  GetTokenHistory: method(operations.tokenChanges, () => {}),
  GetAudit: method(operations.audit, ({ since, before, limit }) => ({
    since,
    before: before || undefined,
    limit: limit || undefined,
  })),
  TransferLeader: method(operations.moveLeadership, ({ member = '' }) => member),
};
