import type { HostServices } from './services/host-services.ts';
import { type AgentRequest, type AgentResponse, json } from './services/requests.ts';

/**
 * Serves `/v1/agent/metrics` in Consul's two formats. The counts come from `agent/services` and `agent/checks`, so they cover
 * only what the caller's token may see.
 */
export async function serveMetrics(host: HostServices, request: AgentRequest): Promise<AgentResponse | null> {
  const read = (path: string) => host.handle({ ...request, path: `/v1/agent/${path}` });
  const [services, checks] = await Promise.all([read('services'), read('checks')]);
  if (services?.status !== 200) return services;
  if (checks?.status !== 200) return checks;
  const results = Object.values<{ readonly Status: string }>(JSON.parse(checks.body));
  const count = (status: string) => results.filter(({ Status }) => Status === status).length;
  const { heapUsed, rss } = process.memoryUsage();
  const gauges = Object.entries({
    'consul.runtime.alloc_bytes': heapUsed,
    'consul.runtime.sys_bytes': rss,
    'manifest.agent.services': Object.keys(JSON.parse(services.body)).length,
    'manifest.agent.checks.passing': count('passing'),
    'manifest.agent.checks.warning': count('warning'),
    'manifest.agent.checks.critical': count('critical'),
  });
  if (request.query.get('format') === 'prometheus') {
    const lines = gauges.map(([dotted, value]) => {
      const name = dotted.replaceAll('.', '_');
      return `# TYPE ${name} gauge\n${name} ${value}\n`;
    });
    return { status: 200, headers: { 'content-type': 'text/plain; version=0.0.4' }, body: lines.join('') };
  }
  const Timestamp = `${new Date().toISOString().slice(0, 19).replace('T', ' ')} +0000 UTC`;
  const Gauges = gauges.map(([Name, Value]) => ({ Name, Value, Labels: {} }));
  return json({ Timestamp, Gauges, Points: [], Counters: [], Samples: [] });
}
