import { expect, test } from 'vitest';
import { answersView } from '../../../../src/server/api/dns/records.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { memoryUsed } from '../../../garbage.ts';
import { MachineDriver, registration } from '../../../harness/machine-driver.ts';
import { listed } from '../../../state/registry/instances.ts';

test.each(['A', 'SRV'])('the estimate of cached %s records covers their memory', (type) => {
  const instances = Array.from({ length: 20 }, (_, n) =>
    listed('web', `i${n}`, n, {
      registration: { ...registration('web', `i${n}`), interfaces: { REST: `http://10.0.0.${n}:80` } },
    }),
  );
  const view = answersView({ kind: 'service', service: 'web' }, type, { datacenter: 'dc1', zone: 'consul' });
  const { position } = new MachineDriver().state;
  const make = () => Array.from({ length: 100 }, () => inOneGo(view.make(instances, position)));
  make();
  const before = memoryUsed();
  const cached = make();
  const measured = memoryUsed() - before;
  expect(cached[0]).toHaveLength(instances.length);
  expect(measured).toBeLessThan(cached.reduce((sum, answers) => sum + view.bytesOf(answers), 0));
});
