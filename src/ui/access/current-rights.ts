import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { limitedReader } from '../live/refusal.ts';
import { askMember, whoAmI } from './ask-member.ts';
import { beginSession, gate, refuse, session } from './session.ts';

/** An update of a token changes no revision, so no long poll can announce it. */
const askEveryMs = 2_000;

/** Keeps the rights of the signed-in token current. While the member does not respond, the last known rights stay. */
export function followRights(): void {
  void updateRights().then(() => setTimeout(followRights, askEveryMs));
}

async function updateRights(): Promise<void> {
  const asked = session.value;
  if (!asked || gate.value || document.hidden) return;
  const identity = await askMember<IdentityRecord>(whoAmI).catch(() => null);
  if (!identity || session.value !== asked || gate.value) return;
  if (identity.read_services) refuse(limitedReader);
  else if (JSON.stringify(identity) !== JSON.stringify(asked.identity)) beginSession({ ...asked, identity });
}
