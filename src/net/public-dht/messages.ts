/** What the daemon and its child say to each other. Pair keys are hexadecimal. */

export type CallFailure = "absent" | "punchFailed" | "sameAddress" | "symmetric";
export type ChildState = "starting" | "online" | "unreachable";

export type ToChild =
  /** Replaces the pair keys whose holders may call this node. The most urgent comes first. */
  | { readonly kind: "offer"; readonly keys: readonly string[] }
  /** Calls one member, with the first of these keys that leads to it. */
  | { readonly kind: "call"; readonly id: number; readonly keys: readonly string[] };

export type FromChild =
  | { readonly kind: "state"; readonly state: ChildState }
  | { readonly kind: "failed"; readonly id: number; readonly cause: CallFailure }
  /** Comes with a socket that carries the stream. An inbound stream has no `id`. */
  | { readonly kind: "stream"; readonly id: number | undefined; readonly address: string };

/** The child exits with this code to be started afresh, since its outside address has changed. */
export const movedExitCode = 75;
