import type { RegistrationBody } from '../../src/shared/replicated/records.ts';

/** Name, number of instances, version, interfaces (Rest, Grpc, Cli, Mcp), owner, dependencies. */
const table = `
postgres      5 16.4.1  G    data
object-store  4 2.11.0  R    data
message-queue 5 3.12.6  G    platform
vault         3 1.9.2   RG   platform
gpu-scheduler 6 0.14.3  G    inference
rate-limiter  4 2.0.1   G    platform
accounts      6 4.1.0   RG   platform     postgres vault
audit-log     4 1.3.3   R    platform     message-queue object-store
feature-flags 3 0.8.0   R    platform     postgres
mail          3 1.1.4   R    messaging    message-queue
sms           2 1.1.0   R    messaging    message-queue
embeddings    12 1.7.1  RG   inference    gpu-scheduler
model-router  14 5.0.3  RGM  inference    gpu-scheduler vault
reranker      6 1.2.0   G    inference    gpu-scheduler
transcription 8 1.0.9   G    voice        gpu-scheduler
speech        6 1.0.7   G    voice        gpu-scheduler
ocr           8 2.2.0   R    documents    gpu-scheduler
vector-index  4 3.2.0   RGM  retrieval    object-store postgres
browser-pool  16 0.9.6  GM   agents
sandbox       24 2.4.0  RM   agents       object-store
memory        8 2.6.0   RGM  agents       vector-index embeddings
search        10 1.14.2 RM   retrieval    vector-index reranker embeddings
web-search    6 3.0.0   RM   retrieval    rate-limiter
crawler       14 1.8.5  C    retrieval    browser-pool message-queue
code-runner   12 2.1.1  RM   agents       sandbox
notebooks     6 0.6.2   RM   data         sandbox
documents     10 1.9.0  RM   documents    ocr object-store
summaries     8 1.3.0   RM   language     model-router
moderation    6 1.1.0   R    trust        model-router
metering      5 1.4.1   R    finance      message-queue postgres
invoices      4 1.0.2   R    finance      pdf-export metering
billing       6 2.1.0   RGC  finance      metering postgres pdf-export mail
calendar      3 0.9.1   RM   messaging    accounts
inbox         4 1.2.2   RM   messaging    accounts mail
tickets       3 2.3.0   RM   support      accounts
git-tools     4 1.6.0   RCM  agents       vault
planner       8 3.3.1   RM   agents       model-router memory reviewer
reviewer      6 1.2.0   R    agents       planner
researcher    12 2.0.4  RM   agents       web-search search summaries
developer     10 1.9.0  RM   agents       code-runner git-tools model-router
support-agent 8 1.5.1   RM   support      tickets inbox search
voice-agent   6 0.4.2   R    voice        transcription speech model-router
orchestrator  6 4.2.0   RCM  agents       planner researcher developer
gateway       8 2.4.0   RG   platform     accounts rate-limiter orchestrator billing
webhooks      4 1.2.0   R    automation   gateway message-queue
scheduler     3 1.0.1   R    automation   orchestrator message-queue
chat          3 0.8.8   R    messaging    gateway voice-agent
`;

const coreServices = new Set(['accounts', 'billing', 'gateway', 'orchestrator', 'postgres']);

/** Instances of a company's services, for demonstrations. `pdf-export` is missing. */
export function demoInstances(): readonly (RegistrationBody & { readonly id: string })[] {
  const rows = table.trim().split('\n');
  return rows.flatMap((row, number) => {
    const [name = '', instances, version = '', letters = '', owner = '', ...dependencies] = row.split(/\s+/);
    return Array.from({ length: Number(instances) }, (_, i) => {
      const host = `10.0.${number + 1}.${i + 11}`;
      const addresses: Record<string, readonly [string, string]> = {
        R: ['REST', `http://${host}:8080`],
        G: ['gRPC', `${host}:9090`],
        C: ['CLI', name],
        M: ['MCP', `http://${host}:8080/mcp`],
      };
      return {
        name,
        id: `${name}-${i + 1}`,
        version,
        interfaces: Object.fromEntries(
          [...letters].flatMap((letter) => (addresses[letter] ? [addresses[letter]] : [])),
        ),
        metadata: {
          owner,
          region: `eu-${(i % 3) + 1}`,
          environment: 'production',
          ...(dependencies.length > 0 ? { dependencies } : {}),
          ...(coreServices.has(name) ? { tags: ['core'] } : {}),
        },
      };
    });
  });
}
