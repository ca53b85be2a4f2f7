/** The options of `coterie/testnet`. */
import type { CallOptions } from "../../../src/api/client/request.ts";
import type { ModelName } from "../../judge/checkers/check.ts";
import type { ConsistencyModel } from "../../judge/checkers/transactions/consistency-models.ts";
import type { RandomFaultKind } from "../../lab/faults/random-faults.ts";
import type { NetKind } from "../../lab/netns/namespaces.ts";

export type TestnetOptions = {
  /** How many (3). */
  readonly nodes?: number;
  /** A shell command that runs on each node; `{index}`, `{port}` and `{peers}` are replaced, among others. */
  readonly program?: string;
  /** Whether each node also runs a daemon of Coterie; by default only if there is no program. */
  readonly daemon?: boolean;
  /** Keeps few connections and small routing tables, so that lookups and gossip take several hops. */
  readonly sparse?: boolean;
  /** Whether `clock` works; needs libfaketime. */
  readonly clocks?: boolean;
  /** By default, `netns` if there is a program and the system allows it. */
  readonly net?: NetKind;
  /** Puts the testnet on a file system where power failures work, or throws `REFUSED`. */
  readonly power?: boolean;
  /** Lets the test pass although a program or daemon has crashed. */
  readonly allowCrashes?: boolean;
  /** The default for `check` and `chaos`. */
  readonly allowInconclusive?: boolean;
};

export type WaitOptions = CallOptions & {
  /** `timeoutMs` as on the command line, such as `"30s"`. */
  readonly timeout?: string | undefined;
};

/** A node's number or name, a list of these, or a set such as `"0-2,node-4"` or `"all"`. */
export type Nodes = number | readonly (number | string)[] | string;

/** As on the command line: times such as `"50ms"`, probabilities such as `0.1` or `"10%"`, and a rate such as `"1mbit"`. */
export type LinkOptions = {
  readonly latency?: string;
  readonly jitter?: string;
  readonly loss?: number | string;
  readonly rate?: string;
  readonly stall?: boolean;
  readonly reset?: number | string;
};

export type CheckOptions = {
  /** For eventually consistent programs: the last reads of the clients must be right, and agree. */
  readonly lastReads?: boolean;
  /** What transactions must satisfy (`"strict-serializable"`). */
  readonly consistencyModels?: ConsistencyModel | readonly ConsistencyModel[];
  /** Each value is `[key, value]`, as `jepsen.independent` writes it. */
  readonly independent?: boolean;
  /** Fails if there is a warning. */
  readonly strict?: boolean;
  /** Accepts a history that proves nothing, such as one without a successful operation. */
  readonly allowInconclusive?: boolean;
};

export type ChaosOptions = CheckOptions & {
  /** The same seed gives the same faults (random). */
  readonly seed?: number;
  /** How long to inject faults (`"30s"`). */
  readonly for?: string;
  /** Faults a minute (30). */
  readonly rate?: number;
  /** The kinds of fault. `"all"` adds `outage`, `power` and `ring` to the default ones. */
  readonly faults?: RandomFaultKind | readonly RandomFaultKind[];
  /** Shell commands that must exit with 0 at all times. */
  readonly always?: string | readonly string[];
  /** Shell commands that must exit with 0 within 30 s, before and after the faults. */
  readonly eventually?: string | readonly string[];
  /** What the history of the clients must be like. */
  readonly model?: ModelName;
  /** The share of operations that must succeed, from 0 to 1. */
  readonly availability?: number;
};
