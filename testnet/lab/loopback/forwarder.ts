/**
 * Connects the programs of a testnet on loopback, where all nodes have the address 127.0.0.1. Each program listens on a port of its
 * own, and reaches each other one by a port of this process, which therefore knows both ends of a connection and can make it keep to
 * the faults on record.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import type { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { watchParentProcess } from "../../../src/host/process/signals.ts";
import { canBind, sharedAddress } from "../processes/launch.ts";
import { shapeOfLink } from "../netns/firewall.ts";
import { readRecord } from "../record/testnet.ts";
import type { TestnetRecord } from "../record/schema.ts";
import { ForwardedConnection, type LinkShapes } from "./forwarded-connection.ts";

/** For each pair of nodes. Each holds at most about 1 MiB. */
const connectionsMax = 1_000;

/** Below those that systems give to outgoing connections, which could take the port of a program while that is stopped. */
const programPorts = { from: 10_000, to: 32_000 };
const drawsPerPort = 20;

/** Prints what the record says of it, without the process, and runs until its starter dies or it is killed. */
export async function runForwarder(
  { out }: CommandContext,
  { dir, nodes: count = 0 }: { readonly dir: string; readonly nodes?: number },
): Promise<void> {
  const programs = await findProgramPorts(count);
  const forwards = programs.flatMap((port, to) =>
    programs.flatMap((_, from) => (from === to ? [] : new Forward({ from, to, port }))),
  );
  const ports = programs.map((port) => programs.map(() => port));
  for (const forward of forwards) ports[forward.from]![forward.to] = await listen(forward.server);
  const applyFaults = (): void => {
    const { record } = readRecord(dir);
    for (const forward of forwards) forward.apply(record);
  };
  const control = await listen(
    createServer((socket) => {
      socket.on("error", () => undefined); // the command was killed
      socket.end(problemIn(applyFaults));
    }),
  );
  await out.printLine(JSON.stringify({ ports, control }));
  await new Promise<void>((resolve) => watchParentProcess(resolve));
}

function problemIn(work: () => void): string {
  try {
    work();
    return "";
  } catch (error) {
    return toCoterieError(error).message;
  }
}

/** Resolves with the port. */
async function listen(server: Server): Promise<number> {
  server.listen({ host: sharedAddress, port: 0 });
  await once(server, "listening");
  server.on("error", () => undefined); // a connection is lost, as with too many open files
  return (server.address() as AddressInfo).port;
}

async function findProgramPorts(count: number): Promise<number[]> {
  const found = new Set<number>();
  for (let draws = 0; found.size < count; draws++) {
    if (draws === count * drawsPerPort)
      throw new CoterieError("INTERNAL", "too few ports are free");
    const port = randomInt(programPorts.from, programPorts.to);
    if (await canBind(sharedAddress, port)) found.add(port);
  }
  return [...found];
}

type ForwardOptions = {
  readonly from: number;
  readonly to: number;
  /** Of the program of `to`. */
  readonly port: number;
};

/** By which one node reaches another. */
class Forward {
  readonly from: number;
  readonly to: number;
  readonly server: Server;
  readonly #connections = new Set<ForwardedConnection>();
  #shapes: LinkShapes = { onward: undefined, back: undefined };

  constructor({ from, to, port }: ForwardOptions) {
    this.from = from;
    this.to = to;
    this.server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const connection = new ForwardedConnection(client, port, this.#shapes, () => {
        this.#connections.delete(connection);
      });
      this.#connections.add(connection);
    });
    this.server.maxConnections = connectionsMax;
  }

  apply(record: TestnetRecord): void {
    const { from, to } = this;
    const shapes = { onward: shapeOfLink(record, from, to), back: shapeOfLink(record, to, from) };
    if (JSON.stringify(shapes) === JSON.stringify(this.#shapes)) return;
    this.#shapes = shapes;
    for (const connection of this.#connections) connection.setShapes(shapes);
  }
}
