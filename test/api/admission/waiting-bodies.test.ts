import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HeldMemory } from '../../../src/api/admission/held-memory.ts';
import { RequestTurns } from '../../../src/api/request-turns.ts';
import { startInside } from '../faces.ts';

test('bodies that wait to be parsed take memory, and are not parsed after their connection was closed', async () => {
  const heldMemory = new HeldMemory(100_000);
  const face = await startInside({ heldMemory });
  onTestFinished(() => face.close());
  const turns: (() => void)[] = [];
  const next = vi.spyOn(RequestTurns.prototype, 'next');
  next.mockImplementation(() => new Promise((resolve) => turns.push(resolve)));
  onTestFinished(() => next.mockRestore());
  const heartbeats = vi.spyOn(face.fake, 'heartbeats');
  const body = '{"instances": []}'.padEnd(60_000);
  const head = `POST /v1/heartbeats HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  const send = () => {
    const socket = net.connect(Number(new URL(face.url).port), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.resume().write(`${head}\r\n\r\n${body}`);
    return socket;
  };

  const first = send();
  await expect.poll(() => turns.length).toBe(1);
  expect(heldMemory.bytes).toBe(body.length);
  const second = send();
  await expect.poll(() => first.destroyed && turns.length).toBe(2);
  for (const begin of turns) begin();
  await once(second, 'data');
  expect(heartbeats).toHaveBeenCalledTimes(1);
});
