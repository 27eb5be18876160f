/** The Python package cannot import the table of fields, so these tests compare it with the samples. */

import { beforeAll, describe, expect, test } from 'vitest';
import { comparedFields, shownFields } from '../../src/shared/replicated/stored/fields.ts';
import { projectDirectory, runPython } from '../harness/python.ts';
import {
  checkSample,
  optionalSamples,
  plainSample,
  sample,
  samples,
  sentPartOf,
  shownOf,
  updateSample,
} from './samples.ts';

interface Findings {
  /** The names of the fields of each `TypedDict`, and of the parameters of each method. */
  readonly names: Readonly<Record<string, readonly string[]>>;
  /** What each step returned for each sample, or its error as text. */
  readonly steps: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

let findings: Findings;
beforeAll(async () => {
  const input = JSON.stringify({ samples: Object.fromEntries(samples), plain: plainSample, update: updateSample });
  const environment = { PYTHONPATH: `${projectDirectory}clients/python/src` };
  findings = JSON.parse(await runPython(['test/fields/round_trip.py', input], environment));
});

test('the types have every field (run "npm run docs")', () => {
  const { ServiceRecord, Check } = findings.names;
  expect(ServiceRecord).toEqual(shownFields.toSorted());
  expect(Check).toEqual(Object.keys(checkSample).sort());
});

test('the clients take every field (clients/python/src/chora_manifest_client/request_types.py)', () => {
  const { id: _id, ...named } = sample;
  for (const [method, parameters] of Object.entries(findings.names).filter(([name]) => name.includes('.'))) {
    const fields = Object.keys(method.includes('.update') ? updateSample : named);
    expect(
      fields.filter((field) => !parameters.includes(field)),
      `${method} lacks parameters`,
    ).toEqual([]);
  }
});

describe('the test registry (clients/python/src/chora_manifest_client/testing/state.py)', () => {
  const resultOf = (title: string, step: string) => {
    const result = findings.steps[title]?.[step];
    if (typeof result === 'string') throw new Error(`The step "${step}" failed: ${result}`);
    return result;
  };

  describe.each(samples)('with %s', (title, body) => {
    test.each(['read', 'selected', 'watched'])('returns the whole record when it is %s', (step) => {
      expect(sentPartOf(resultOf(title, step))).toEqual(shownOf(body));
    });

    test.each(['updated', 'sent back'])('returns the whole record when it is %s', (step) => {
      expect(sentPartOf(resultOf(title, step))).toEqual(shownOf(body, updateSample));
    });

    test.each(['register', 'registered', 'async register', 'async registered'])('gets every field from %s', (step) => {
      expect(sentPartOf(resultOf(title, step))).toEqual(shownOf(body));
    });
  });

  test.each(optionalSamples.filter(([field]) => !(field in updateSample)))('rejects an update of %s', (field) => {
    expect(String(findings.steps[`only ${field}`]?.['optional fields updated'])).toContain(
      `${field} cannot be updated`,
    );
  });

  test.each(optionalSamples)('reports a change of %s', (field, body) => {
    const { changed } = Object(resultOf(`only ${field}`, 'watched'));
    expect(changed).toEqual(
      comparedFields.filter((each) => each === 'lease_id' || (each in body && !(each in plainSample))),
    );
  });
});
