import { Fragment } from 'preact';
import { differences, fieldsOf } from '../../../shared/model/differences.ts';
import type { PastChange } from '../../../shared/model/history.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { shownFields } from '../../../shared/replicated/stored/fields.ts';
import { fieldsOfChecks } from '../../parts/check-fields.ts';
import { FieldLabel } from '../../parts/field-name.tsx';
import { Since } from '../../parts/time.tsx';
import { counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import './change-details.css';

const firstFields = ['name', 'id', 'version', 'status', 'interfaces', 'metadata', 'ttl', 'lease_id'] as const;

/** The revision and the checks have rows of their own, and the last heartbeat is no part of a change. */
const fields = [...new Set([...firstFields, ...shownFields])].filter(
  (field) => field !== 'revision' && field !== 'checks' && field !== 'last_heartbeat',
);

/** Shows the record of an instance after a change, with the old values of the changed fields. */
export function ChangeDetails({ change }: { readonly change: PastChange }) {
  const { record, revision, at } = change;
  const present = fields.filter((field) => record[field] !== undefined);
  const values = new Map([
    ...present.flatMap((field) => [...fieldsOf(field, record[field])]),
    ...fieldsOfChecks(record),
  ]);
  const replaced = new Map<string, string | null>();
  for (const { field, before, after } of differences(change)) {
    replaced.set(field, before);
    // Take the new value from the difference, because the record omits defaults such as the default weight.
    if (after !== null) values.set(field, after);
  }
  // The changed fields come first, because a phone has no room for the whole record.
  const names = new Set([...replaced.keys(), ...values.keys()]);
  return (
    <section class="change-details">
      <div class="heading">
        <h2>
          <a href={linkTo('services', record.name, { instance: record.id })}>{instanceLabel(record)}</a>{' '}
          <span class="soft">
            <Since time={at} suffix=" ago" />
            {change.actor && `, by ${change.actor}`}
          </span>
        </h2>
        {change.count > 1 && <span class="soft">the latest of {counted(change.count, 'change')}</span>}
      </div>
      <dl class="record mono">
        <dt>revision</dt>
        <dd>{revision}</dd>
        {change.reason && (
          <>
            <dt>reason</dt>
            <dd>{change.reason}</dd>
          </>
        )}
        {[...names].map((name) => (
          <Fragment key={name}>
            <dt>
              <FieldLabel name={name} />
            </dt>
            <dd>
              {replaced.get(name) && <del>{replaced.get(name)}</del>}{' '}
              {replaced.has(name) && values.has(name) ? <ins>{values.get(name)}</ins> : values.get(name)}
            </dd>
          </Fragment>
        ))}
      </dl>
    </section>
  );
}
