/** What clients asked of one register and were told, for the checkers of the testnet. */
import type { Council } from "../../../../src/features/data/council/council.ts";
import type { Change } from "../../../../src/features/data/council/proposing/proposal.ts";
import { toCoterieError } from "../../../../src/core/errors.ts";
import type { Operation } from "../../../../testnet/judge/checkers/history.ts";
import { checkRegister } from "../../../../testnet/judge/checkers/register.ts";
import type { Machine, Machines } from "./machines.ts";

export const key = "x";

/** A listing must be as linearizable as a single read. */
async function read(council: Council, isListed: boolean) {
  if (!isListed) return council.proposer.read(key);
  const [found] = (await council.page({ prefix: key, after: "", registers: 1 }, false)).registers;
  const absent = { register: { value: null } };
  const listed = found === undefined ? absent : (found.read ?? (await council.proposer.read(key)));
  return { ...listed, changedTo: undefined };
}

export class RegisterHistory {
  readonly operations: Operation[] = [];
  readonly #versions: { readonly operation: Operation; readonly version: number }[] = [];
  readonly #machines: Machines;
  /** The value that each machine saw last, which its swaps expect. */
  readonly #last = new Map<Machine, string | null>();
  /** Where each part begins that must be linearizable by itself. */
  readonly #parts = [0];
  #events = 0;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  /** Reads, writes or swaps. Resolves with false if too few voters answered. */
  async operate(machine: Machine): Promise<boolean> {
    const { bug, prng } = this.#machines;
    const { council } = machine;
    const kind = prng.pick(["read", "write", "cas", "cas"] as const);
    const value = prng.chance(0.3) ? null : `${this.operations.length}`;
    const expected = this.#last.get(machine) ?? null;
    const operation = this.#begin(machine.peer, kind, kind === "cas" ? [expected, value] : value);
    const change: Change = ({ value: current }) =>
      kind === "write" || current === expected ? value : undefined;
    try {
      const isLocal = bug === "read without a round" && kind === "read";
      const { register, changedTo } = isLocal
        ? { ...(await council.readStale(key)), changedTo: undefined }
        : await (kind === "read"
            ? read(council, this.operations.length % 2 === 0)
            : council.proposer.change(key, change));
      if (changedTo !== undefined) this.#versions.push({ operation, version: changedTo });
      const output = changedTo === undefined ? register.value : value;
      this.#last.set(machine, output);
      Object.assign(operation, { output, outcome: "ok" });
      if (kind === "cas" && changedTo === undefined) {
        Object.assign(operation, { name: "read", input: undefined }); // it has told what the value is
      }
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code === "UNKNOWN") return true;
      if (code !== "NO_QUORUM") throw error;
      operation.outcome = "fail";
    }
    operation.endedAt = ++this.#events;
    return operation.outcome === "ok";
  }

  /** After a recovery that may have lost changes, the register continues with this value. Versions must still grow. */
  continueWith(value: string | null): void {
    this.#parts.push(this.operations.length);
    Object.assign(this.#begin("admin", "write", value), { outcome: "ok", endedAt: ++this.#events });
  }

  get problem(): string | undefined {
    const parts = this.#parts.map((from, at) => this.operations.slice(from, this.#parts[at + 1]));
    return parts.map((part) => checkRegister(part)).find(Boolean) ?? this.#checkVersions();
  }

  /** Each change has a larger version than those that ended before it began. */
  #checkVersions(): string | undefined {
    for (const { operation, version } of this.#versions) {
      const later = this.#versions.find((other) => {
        return other.operation.endedAt < operation.startedAt && other.version >= version;
      });
      if (later !== undefined) return `version ${version} was made after version ${later.version}`;
    }
    return undefined;
  }

  #begin(process: string, name: string, input: unknown): Operation {
    const operation: Operation = {
      process,
      name,
      key,
      input,
      output: undefined,
      outcome: "unknown",
      unit: "event",
      startedAt: ++this.#events,
      endedAt: Number.POSITIVE_INFINITY,
    };
    this.operations.push(operation);
    return operation;
  }
}
