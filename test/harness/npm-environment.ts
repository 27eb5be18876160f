/**
 * With `NODE_EXTRA_CA_CERTS`, Node.js parses all root certificates at each start, which triples the time of that start.
 * Only npm needs them, so the other processes of a test run do not inherit the variable.
 */
export function hideExtraCertificates(): void {
  const certificates = process.env.NODE_EXTRA_CA_CERTS;
  if (certificates) process.env.TEST_EXTRA_CA_CERTS = certificates;
  delete process.env.NODE_EXTRA_CA_CERTS;
}

/** Returns the variables for a call of npm or npx that downloads packages. */
export const npmEnvironment = (): NodeJS.ProcessEnv => ({
  NODE_EXTRA_CA_CERTS: process.env.TEST_EXTRA_CA_CERTS,
  ...process.env,
});
