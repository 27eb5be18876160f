import { expect, test } from 'vitest';
import { McpFindingsWriter } from '../../../src/member/checks/tools-update.ts';
import type { McpFindings } from '../../../src/shared/model/checks/mcp-findings.ts';
import { maxBytesWithTools } from '../../../src/shared/model/checks/mcp-tools.ts';
import { updated } from '../../../src/shared/model/validation/instance-requests.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import type { Metadata, Registration } from '../../../src/shared/replicated/records.ts';
import { written } from '../../../src/shared/replicated/stored/logged-registration.ts';
import { registration } from '../../harness/machine-driver.ts';

const hourMs = 3_600_000;

function findingsOf(names: readonly string[], description = 'Does something that takes many words.'): McpFindings {
  const tools = names.map((name) => ({ name, description }));
  return { description, usesSse: false, toolList: { tools, count: names.length } };
}

const namesOf = (length: number) => Array.from({ length }, (_, at) => `get_repository_part_${at}`);

/** One instance with an `mcp` check, whose record follows the updates. */
class Probed {
  registration: Registration;
  updates = 0;
  isRefusing = false;
  readonly #check = { position: 0 };
  readonly #writer = new McpFindingsWriter(async (update) => {
    this.updates++;
    if (this.isRefusing) throw new Error('The quota is reached.');
    this.registration = updated(this.registration, update);
  });

  constructor(metadata: Metadata = {}) {
    const checks = [{ id: 'mcp', type: 'mcp', target: 'http://a.test/', interval: 10, timeout: 5 }] as const;
    this.registration = { ...registration('forge', 'one', metadata), checks };
  }

  async finds(findings: McpFindings, nowMs = 0): Promise<Metadata> {
    await this.#writer.store(this.#check, { registration: this.registration, leaseId: 2 } as Instance, findings, nowMs);
    expect(Buffer.byteLength(written(this.registration))).toBeLessThanOrEqual(maxBytesWithTools);
    return this.registration.metadata;
  }
}

test('drops the descriptions of tools before their names, and the longest names first', async () => {
  const probed = new Probed();
  expect((await probed.finds(findingsOf(namesOf(200)))).mcp_tools).toEqual(namesOf(200).map((name) => ({ name })));
  const cut = await probed.finds(findingsOf([...namesOf(399), 'upload']));
  expect(cut.mcp_tool_count).toBe(400);
  expect(cut.mcp_tools).toContainEqual({ name: 'upload' });
  expect(await probed.finds(findingsOf([], ''))).toEqual({});
});

test.each([1, 90, 400])('writes new descriptions of %i tools once an hour, and new names at once', async (count) => {
  const probed = new Probed();
  for (let ms = 0; ms < hourMs; ms += hourMs / 10) await probed.finds(findingsOf(namesOf(count), `It is ${ms}.`), ms);
  expect(probed.updates).toBe(1);
  expect((await probed.finds(findingsOf(namesOf(count), 'Later.'), hourMs)).mcp_description).toBe('Later.');
  expect((await probed.finds(findingsOf(['new']), hourMs + 1)).mcp_tools).toMatchObject([{ name: 'new' }]);
});

test('keeps the stored tools if tools/list has failed', async () => {
  const probed = new Probed();
  const before = await probed.finds(findingsOf(namesOf(400)));
  expect(await probed.finds({ ...findingsOf([]), toolList: undefined }, hourMs)).toEqual(before);
  expect(probed.updates).toBe(1);
});

test("stores the server's description only if the registration has none", async () => {
  const findings = { ...findingsOf([], '🌧'.repeat(250)), usesSse: true };
  expect(await new Probed().finds(findings)).toEqual({ mcp_description: '🌧'.repeat(125), mcp_transport: 'sse' });
  expect(await new Probed({ description: 'Own' }).finds(findings)).toEqual({
    description: 'Own',
    mcp_transport: 'sse',
  });
});

test('waits a minute after an update has failed', async () => {
  const probed = Object.assign(new Probed(), { isRefusing: true });
  for (const ms of [0, 59_999, 60_000]) await probed.finds(findingsOf(['a']), ms);
  expect(probed.updates).toBe(2);
});
