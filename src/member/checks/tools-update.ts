import { type FoundKey, foundKeys, type McpFindings } from '../../shared/model/checks/mcp-findings.ts';
import {
  jsonBytesOf,
  maxBytesWithTools,
  positionOfMcp,
  startOf,
  toolsWithin,
} from '../../shared/model/checks/mcp-tools.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { InstanceUpdate, Metadata, Registration } from '../../shared/replicated/records.ts';
import { written } from '../../shared/replicated/stored/logged-registration.ts';
import { toolsIn } from '../../shared/search/listed-tools.ts';

/** The pause after an update has failed, for example because of a quota. */
const retryMs = 60_000;

/** A description can contain the time or a counter. Without this pause, each probe would write to the log and the history. */
const descriptionPauseMs = 3_600_000;

/** The room for the server's description is fixed, so that its length does not decide which tools fit. */
const descriptionBytes = 500;

export type Update = (update: InstanceUpdate) => Promise<unknown>;

/** A key that is `undefined` is absent from the metadata. */
type Found = Readonly<Record<FoundKey, unknown>>;

/** One check of one instance. The caller passes the same object for each probe of that check. */
interface ProbedCheck {
  readonly position: number;
}

/** Stores what `mcp` checks have read from their servers in the metadata of the instances. */
export class McpFindingsWriter {
  readonly #update: Update;
  /** The earliest times of the next update of any kind, and of the next update that changes only descriptions. */
  readonly #pauses = new WeakMap<ProbedCheck, { readonly anyMs: number; readonly descriptionsMs: number }>();

  constructor(update: Update) {
    this.#update = update;
  }

  /** Never rejects. After a failed update, the first probe after a pause tries again. */
  async store(check: ProbedCheck, instance: Instance | undefined, findings: McpFindings, nowMs: number): Promise<void> {
    if (!instance || check.position !== positionOfMcp(instance.registration.checks)) return;
    const { anyMs = 0, descriptionsMs = 0 } = this.#pauses.get(check) ?? {};
    if (nowMs < anyMs) return;
    const { name, id, metadata } = instance.registration;
    const found = foundFor(instance.registration, findings);
    const changed = foundKeys.filter((key) => JSON.stringify(found[key]) !== JSON.stringify(metadata[key]));
    if (changed.length === 0) return;
    if (nowMs < descriptionsMs && withoutDescriptions(found) === withoutDescriptions(metadata)) return;
    this.#pauses.set(check, { anyMs: nowMs + retryMs, descriptionsMs });
    try {
      const patch = Object.fromEntries(changed.map((key) => [key, found[key] ?? null]));
      await this.#update({ name, id, lease_id: instance.leaseId, metadata: patch });
      this.#pauses.set(check, { anyMs: 0, descriptionsMs: nowMs + descriptionPauseMs });
    } catch {
      // The pause that was set above stays.
    }
  }
}

/** Returns as much of the findings as fits into the record. */
function foundFor(registration: Registration, { description, usesSse, toolList }: McpFindings): Found {
  const { metadata } = registration;
  const roomBeside = (found: Found) =>
    maxBytesWithTools - Buffer.byteLength(written({ ...registration, metadata: { ...metadata, ...found } }));
  const base = {
    mcp_tools: toolList ? [] : metadata.mcp_tools,
    mcp_tool_count: toolList ? toolList.count : metadata.mcp_tool_count,
    mcp_transport: usesSse ? 'sse' : undefined,
    mcp_description: undefined,
  };
  const reserved = { ...base, mcp_description: ' '.repeat(descriptionBytes) };
  const isDescribed = description !== '' && !metadata.description && roomBeside(reserved) >= 0;
  const mcp_description = isDescribed ? textWithin(description, descriptionBytes) : undefined;
  if (!toolList) return { ...base, mcp_description };
  const tools = toolsWithin(toolList.tools, roomBeside(isDescribed ? reserved : base));
  return {
    ...base,
    mcp_description,
    mcp_tools: tools.length > 0 ? tools : undefined,
    mcp_tool_count: tools.length < toolList.count ? toolList.count : undefined,
  };
}

function textWithin(text: string, maxBytes: number): string {
  let length = maxBytes;
  while (jsonBytesOf(startOf(text, length)) > maxBytes + '""'.length) length--;
  return startOf(text, length);
}

/** A change of this text is written at once. */
function withoutDescriptions({ mcp_tools, mcp_tool_count, mcp_transport, mcp_description }: Metadata): string {
  const names = toolsIn({ mcp_tools }).map(({ name }) => name);
  return JSON.stringify([names, mcp_tool_count, mcp_transport, mcp_description !== undefined]);
}
