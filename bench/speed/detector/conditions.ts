/** The columns of the detector's table: the processors and links on which a group runs. */
import type { Cpu } from "../../../sim/network/machine.ts";

export type Condition = {
  readonly cpu: Cpu;
  /** Other programs take turns with each process, so that its timers and arrivals are about this late on average. */
  readonly lateMs?: number;
  /** All members run on one processor, so work takes longer while others are busy. */
  readonly isShared?: boolean;
  /** From each member to the backbone. A round trip takes four times as long. */
  readonly uplinkMs: number;
};

const idle: Condition = { cpu: { handshakeMs: 15, messageMs: 0.1 }, uplinkMs: 2 };

export const lateBy = (lateMs: number): Condition => ({ ...idle, lateMs });

export const conditions: Readonly<Record<string, Condition>> = {
  idle,
  late: lateBy(100),
  starved: { ...lateBy(300), cpu: { handshakeMs: 200, messageMs: 1 } },
  shared: { ...idle, cpu: { handshakeMs: 130, messageMs: 8 }, isShared: true },
  slow: { ...idle, uplinkMs: 200 },
};
