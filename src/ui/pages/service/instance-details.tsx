import { type ComponentChildren, Fragment } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { fieldsOf } from '../../../shared/model/differences.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { fields, shownFields } from '../../../shared/replicated/stored/fields.ts';
import { toolsIn } from '../../../shared/search/listed-tools.ts';
import { fieldsOfChecks } from '../../parts/check-fields.ts';
import { CopyButton } from '../../parts/copy.tsx';
import { FieldLabel } from '../../parts/field-name.tsx';

/** The optional fields of a registration, such as `permanent`. The checks have their own format. */
const optionalFields = shownFields.filter(
  (field) => fields[field].setBy === 'client' && fields[field].isOptional && field !== 'checks',
);

interface DetailsProps {
  readonly instance: InstanceRecord;
  readonly columns: number;
  readonly children: ComponentChildren;
}

/** Shows all fields of an instance's record in the expanded row. */
export function Details({ instance, columns, children }: DetailsProps) {
  const row = useRef<HTMLTableRowElement>(null);
  // A link can expand an instance far down the list, so scroll its details into view.
  useLayoutEffect(() => row.current?.scrollIntoView({ block: 'nearest' }), []);
  const { id, version, interfaces, metadata, ttl, lease_id, registered_at, revision, draining, weight } = instance;
  // The section "Tools" has the descriptions of the MCP tools, which would be unreadable here as JSON.
  const toolNames = toolsIn({ mcp_tools: metadata.mcp_tools }).map(({ name }) => name);
  const facts = [
    ...(statedVersion(version) ? [['version', version] as const] : []),
    ...fieldsOf('interfaces', interfaces),
    ...fieldsOf('metadata', metadata.mcp_tools ? { ...metadata, mcp_tools: toolNames } : metadata),
    ...fieldsOfChecks(instance),
    ...optionalFields.flatMap((field) => (instance[field] === undefined ? [] : [...fieldsOf(field, instance[field])])),
    // The `ttl` of an instance of a source has no effect.
    ...(instance.source === undefined ? fieldsOf('ttl', ttl) : [['source', instance.source] as const]),
    ['lease_id', String(lease_id)],
    ['registered_at', registered_at],
    ['revision', String(revision)],
    ...(instance.leader_token === undefined ? [] : [['leader_token', String(instance.leader_token)] as const]),
    ...(instance.presumed ? [['presumed', instance.presumed] as const] : []),
    ...(draining ? [['draining', 'true'] as const] : []),
    ...(weight === undefined ? [] : [['weight', String(weight)] as const]),
  ] as const;
  return (
    <tr class="details" ref={row}>
      <td colSpan={columns}>
        {children}
        <dl class="mono">
          <dt>id</dt>
          <dd>
            {id} <CopyButton text={id} what="the ID" />
          </dd>
          {facts.map(([field, value]) => (
            <Fragment key={field}>
              <dt>
                <FieldLabel name={field} />
              </dt>
              <dd>
                {value} {field.startsWith('interfaces.') && <CopyButton text={value} what={field} />}
              </dd>
            </Fragment>
          ))}
        </dl>
      </td>
    </tr>
  );
}
