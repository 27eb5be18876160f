import { expect, test } from 'vitest';
import { worksCompletely } from '../../../src/agent/config/dry-run.ts';
import { dryRunText } from '../../../src/cli/serve/dry-run-text.ts';
import { configOf, withoutDirectory } from './directories.ts';

const entries = [
  { name: 'Srv-*', check: { type: 'http', path: '/health', interval: '2s' }, one_id_per_address: true },
  { name: 'srv-search', meta: { dependencies: 'srv-geo,srv-rate', min_up: '1' } },
];

test.each([
  ['JSON', { 'a.json': { service_defaults: entries } }],
  ['two files', { 'a.json': { service_defaults: entries[0] }, 'b.json': { service_defaults: [entries[1]] } }],
  [
    'a list in HCL',
    {
      'a.hcl': `service_defaults = [
        { name = "Srv-*", check = { type = "http", path = "/health", interval = "2s" }, one_id_per_address = true },
        { name = "srv-search", meta = { dependencies = "srv-geo,srv-rate", min_up = "1" } },
      ]`,
    },
  ],
  [
    'blocks in HCL',
    {
      'a.hcl': `service_defaults { name = "Srv-*" check { type = "http" path = "/health" interval = "2s" } one_id_per_address = true }
        service_defaults { name = "srv-search" meta { dependencies = "srv-geo,srv-rate" min_up = "1" } }`,
    },
  ],
])('reads the defaults from %s, and a dry run lists them', async (_, files) => {
  const config = await configOf(files);
  expect(config.serviceDefaults).toEqual([
    { name: 'srv-*', meta: {}, check: entries[0]?.check, oneIdPerAddress: true },
    entries[1],
  ]);
  expect([worksCompletely(config), config.warnings]).toEqual([true, []]);
  expect(dryRunText(config)).toContain(
    'Defaults for srv-*: check http, one_id_per_address = true\nDefaults for srv-search: meta.dependencies, meta.min_up\n',
  );
});

test.each([
  ['minup', 'min_up'],
  ['Min_Up', 'min_up'],
  ['dependency', 'dependencies'],
])('warns that the key %s of meta may mean %s', async (key, meant) => {
  const { warnings } = await configOf({ 'a.hcl': `service_defaults { name = "a" meta { ${key} = "1" } }` });
  expect(warnings).toMatchObject([{ text: expect.stringContaining(`You may mean "${meant}"`) }]);
});

test('a dry run shows hide_failed', async () => {
  const config = await configOf({ 'a.hcl': 'service_defaults { name = "a" hide_failed = true }' });
  expect(dryRunText(config)).toContain('Defaults for a: hide_failed = true\n');
});

test('refuses a list of names in one entry', async () => {
  await expect(configOf({ 'a.hcl': 'service_defaults { name = "a, b" }' })).rejects.toThrow('one entry for each name');
});

const checkWith = (field: string, type = 'http') => `name = "a" check { type = "${type}" interval = "2s"\n${field} }`;

test.each([
  ['\nname = "a*b"', 'service_defaults.name must be the name of a service'],
  ['\nname = ""', 'service_defaults.name must be the name of a service'],
  ['\nname = 3', 'service_defaults.name must be a string'],
  ['name = "a"\nchecks { type = "tcp" }', 'cannot have "checks". Write "check"'],
  ['name = "a"\ntags = ["x"]', 'cannot have "tags". Use only name, check, meta, one_id_per_address'],
  ['name = "a"\none_id_per_address = "yes"', 'service_defaults.one_id_per_address must be true or false'],
  ['name = "a"\nhide_failed = "yes"', 'service_defaults.hide_failed must be true or false'],
  ['name = "a"\ncheck { type = "h2ping" interval = "2s" }', 'h2ping_use_tls must be set'],
  ['name = "a"\ncheck = "tcp"', 'check must be a block'],
  ['name = "a" check { type = "none" }\ncheck { type = "none" }', 'only one check'],
  ['name = "a" check {\ntype = "udp" }', 'type must be tcp, http, https, grpc, h2ping or none'],
  ['name = "a"\ncheck { type = "tcp" }', 'check.interval must be set'],
  [checkWith('timeout = "soon"'), 'must be a duration'],
  [checkWith('path = "health"'), 'check.path must begin with "/"'],
  [checkWith('path = "/health"', 'tcp'), 'type tcp in service_defaults cannot have "path"'],
  [checkWith('header { Authorization = ["secret"] }'), 'cannot have "header"'],
  [checkWith('body = "secret"'), 'cannot have "body"'],
  [checkWith('args = ["true"]'), 'cannot have "args"'],
  ['name = "a" meta {\nmin_up = 1 }', 'meta.min_up must be a string'],
  ['name = "a" meta {\nmin_up = "one" }', 'meta.min_up has a mistake'],
  ['name = "a" meta {\ndependencies = "b c" }', 'meta.dependencies has a mistake'],
  ['name = "a" meta {\nenvironment = "staging" }', 'meta.environment cannot be a default'],
  ['name = "a" meta {\nmanifest_environment = "qa" }', 'meta.manifest_environment cannot be a default'],
  ['name = "a" meta {\nmanifest_node = "other" }', 'meta.manifest_node cannot be a default'],
  ['name = "a"\nmeta { consul-x = "1" }', 'Invalid meta'],
])('names the file, the line and the field of the mistake in %j', async (entry, cause) => {
  const error = await configOf({ 'defaults.hcl': `service_defaults { ${entry} }` }).catch((thrown) => thrown);
  expect(withoutDirectory(error.message)).toMatch(/^defaults\.hcl, line 2: /);
  expect(error.message).toContain(cause);
  expect(error.message).not.toContain('secret');
});
