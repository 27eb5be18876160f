import { describeStorage } from './conformance.ts';
import { DiskWorld, MemoryWorld, SimulatedDiskWorld } from './worlds.ts';

describeStorage('storage in memory', () => new MemoryWorld());
describeStorage('storage on disk', () => new DiskWorld());
describeStorage('storage on a simulated disk', () => new SimulatedDiskWorld());
