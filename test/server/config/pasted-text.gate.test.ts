import { expect, it } from 'vitest';
import { parseConfig } from '../../../src/server/config/config-file.ts';

it.each([
  ['```yaml\nrest-port: 8500\n```', 'line 1, column 1: this line is the fence'],
  ['rest-port:\u00A08500\nnode-id: a', 'line 1, column 11: this is a no-break space'],
  ['rest-port:\u00A08500', 'line 1, column 11: this is a no-break space'],
  ['node-id: a\n\u00A0rest-port: 8500', 'line 2, column 1: this is a no-break space'],
])('names what was pasted into the configuration %j', (text, message) => {
  expect(() => parseConfig(text, 'manifest.yaml', () => {})).toThrow(message);
});
