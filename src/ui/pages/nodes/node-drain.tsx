import { useState } from 'preact/hooks';
import { obstacleFor } from '../../../shared/model/access/write-rights.ts';
import { shortfallIn } from '../../../shared/model/drains/refusal.ts';
import type { Shortfall } from '../../../shared/replicated/drains/guard.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { session } from '../../access/session.ts';
import { useView } from '../../live/use-view.ts';
import { Confirmation, ReasonField } from '../../parts/actions/confirmation.tsx';
import { RefusedDrain, refusalText } from '../../parts/actions/drain-refusal.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { callerText, useIdentity } from '../../parts/actions/rights.ts';
import { effectsOfNodeDrain, reachOfChange, serviceNamesOf } from './node-effects.ts';
import type { NodeProps } from './node-sections.tsx';

/** The dialog predicts the effects of a drain if the node's services have at most this many instances together. */
const maxInstances = 1_000;

/** Offers to drain or undrain a node, or says why the user may not. The member checks each request anyway. */
export function NodeDrain({ node, instances }: NodeProps) {
  const identity = useIdentity();
  // The choice is kept, so that an open dialog does not turn into its opposite when somebody else drains the node.
  const [chosen, choose] = useState<'drain' | 'undrain' | null>(null);
  const { draining } = node.record;
  if (identity === undefined) return <p class="node-actions" />;
  const obstacleOf = ({ name, metadata }: InstanceRecord) =>
    identity && obstacleFor(identity, name, metadata.environment, node.name);
  // A drain skips the previews that the caller may not change.
  const needed = [...instances.filter(({ metadata }) => !isPreview(metadata.environment)), node.record];
  const forbidden = needed.filter(obstacleOf);
  if (identity && forbidden.length > 0) {
    const names = serviceNamesOf(forbidden).join(', ');
    const isOther = obstacleOf(node.record) === 'node';
    const reason = isOther ? `it is limited to the node ${identity.node}` : `it may not change ${names} here`;
    return (
      <p class="node-actions soft">
        {session.value
          ? `${callerText(identity)} may not drain or undrain this node, because ${reason}.`
          : `To drain or undrain this node, sign in with a token that may change ${names}.`}
      </p>
    );
  }
  const allowed = instances.filter((each) => !obstacleOf(each));
  const Dialog = chosen === 'drain' ? DrainDialog : UndrainDialog;
  return (
    <div class="node-actions">
      <button
        type="button"
        class="button"
        aria-haspopup="dialog"
        onClick={() => choose(draining ? 'undrain' : 'drain')}
      >
        {draining ? 'Undrain' : 'Drain'} node
      </button>
      {chosen && <Dialog node={node} instances={allowed} onClose={() => choose(null)} />}
    </div>
  );
}

interface DialogProps extends NodeProps {
  readonly onClose: () => void;
}

function DrainDialog({ node: { name }, instances, onClose }: DialogProps) {
  const [reason, setReason] = useState('');
  const [refusal, setRefusal] = useState<Shortfall | null>(null);
  const [force, setForce] = useState(false);
  const services = serviceNamesOf(instances);
  const { value: all } = useView('list', services.length > 0 ? [{ services, limit: maxInstances }] : null);
  const effects = [
    ...reachOfChange('drains', instances),
    ...(all ? effectsOfNodeDrain(instances, all) : []),
    { text: 'The drain lasts until you undrain the node. It stops no program.' },
  ];
  const explain = (error: unknown): string => {
    const shortfall = shortfallIn(error);
    if (shortfall) setRefusal(shortfall);
    return shortfall ? refusalText(shortfall) : failureText(error, 'node');
  };
  return (
    <Confirmation
      title={`Drain the node ${name}?`}
      effects={all || services.length === 0 ? effects : null}
      label={force ? 'Force the drain' : 'Drain'}
      isDestructive={force}
      send={() => setMaintenance(name, { draining: true, ...(reason && { reason }), ...(force && { force }) })}
      explain={explain}
      remedy={refusal && <RefusedDrain shortfall={refusal} instances={all?.instances ?? []} onForce={setForce} />}
      onClose={onClose}
    >
      <ReasonField onInput={setReason} />
    </Confirmation>
  );
}

function UndrainDialog({ node: { name, maintenance }, instances, onClose }: DialogProps) {
  const text = maintenance
    ? 'The node is in the maintenance that its agent has begun. To end that, run "consul maint -disable" on the machine.'
    : 'Clients send requests to its healthy instances again. An instance that was drained separately stays drained.';
  return (
    <Confirmation
      title={`Undrain the node ${name}?`}
      effects={[...(maintenance ? [] : reachOfChange('undrains', instances)), { text, isWarning: maintenance }]}
      label="Undrain"
      isDestructive={false}
      send={() => setMaintenance(name, { draining: false })}
      explain={(error) => failureText(error, 'node')}
      onClose={onClose}
    />
  );
}

function setMaintenance(node: string, body: object): Promise<unknown> {
  const path = `/v1/nodes/${encodeURIComponent(node)}/maintenance`;
  return askMember({ method: 'PATCH', path, body, returns: ['draining', 'instances'] });
}
