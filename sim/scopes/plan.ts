/** What happens to one private namespace in a run. Node 3, a plain member, creates it; the last node skips its own checks. */
import type { Access } from "../../src/private-namespaces/policy.ts";
import type { Pair } from "../plan.ts";
import { Prng } from "../engine/prng.ts";

export const creator = 3;

export type Step = { readonly atMs: number; readonly node: number } & (
  | { readonly kind: "join" | "put" | "large put" | "overwrite" | "delete" }
  /** `subject` is a node, or the tag that `tag` gives. */
  | { readonly kind: "rule"; readonly subject: number | "tag"; readonly access: Access }
  | { readonly kind: "quota"; readonly bytes: number }
  | { readonly kind: "tag" | "remove"; readonly subject: number }
  | { readonly kind: "kill" | "power cut" | "full disk"; readonly forMs: number }
  | { readonly kind: "clock"; readonly forMs: number; readonly byMs: number }
  | { readonly kind: "cut" | "resets"; readonly forMs: number; readonly pairs: readonly Pair[] }
);

export type ScopePlan = {
  readonly seed: number;
  readonly nodes: number;
  readonly connectionsWanted: number;
  /** Of each node at first. The last one never may write. */
  readonly access: readonly Access[];
  readonly steps: readonly Step[];
  readonly healMs: number;
};

const healMs = 30_000;
const levels = ["none", "read", "write", "write"] as const;

export function drawScopePlan(seed: number): ScopePlan {
  const prng = new Prng(seed).fork("scope plan");
  const nodes = 5 + prng.below(2);
  const honest = Array.from({ length: nodes - 1 }, (_, index) => index);
  const access = honest.map((node): Access => (node === creator ? "write" : prng.pick(levels)));
  const some = (count: number, draw: (at: { atMs: number; node: number }) => Step[] | Step) =>
    Array.from({ length: count }, () =>
      draw({ atMs: prng.below(healMs), node: prng.pick(honest) }),
    ).flat();
  const writes = ["put", "put", "overwrite", "overwrite", "delete"] as const;
  const steps: Step[] = [
    ...honest.map((node) => ({ atMs: prng.below(4_000), node, kind: "join" as const })),
    ...some(6, (at) => ({ ...at, kind: "join" })),
    ...some(24, (at) => ({ ...at, kind: prng.chance(0.03) ? "large put" : prng.pick(writes) })),
    ...some(prng.below(7), ({ atMs }) => {
      const subject = prng.chance(0.15) ? "tag" : prng.pick(honest);
      return {
        atMs,
        node: prng.below(creator + 1),
        kind: "rule",
        subject,
        access: prng.pick(levels),
      };
    }),
    ...some(prng.below(2), ({ atMs, node }) => ({ atMs, node: 0, kind: "tag", subject: node })),
    ...some(Number(prng.chance(0.2)), ({ atMs }) => {
      return { atMs, node: prng.below(2), kind: "remove", subject: prng.pick([2, creator]) };
    }),
    ...some(prng.below(6), (at) => drawFault(prng, at, nodes)),
    ...some(Number(prng.chance(0.5)), (at) => drawRace(prng, at, honest)),
  ];
  return {
    seed,
    nodes,
    connectionsWanted: 2 + prng.below(4),
    access: [...access, prng.pick(["none", "read"] as const)],
    steps: steps.toSorted((a, b) => a.atMs - b.atMs),
    healMs,
  };
}

export function pairsAround(side: readonly number[], nodes: number): Pair[] {
  const others = Array.from({ length: nodes }, (_, node) => node).filter(
    (node) => !side.includes(node),
  );
  return side.flatMap((a) =>
    others.flatMap((b): Pair[] => [
      [a, b],
      [b, a],
    ]),
  );
}

function drawFault(prng: Prng, at: { atMs: number; node: number }, nodes: number): Step {
  const fault = { ...at, forMs: 500 + prng.below(15_000) };
  const kind = prng.pick([
    "cut",
    "cut",
    "resets",
    "kill",
    "power cut",
    "full disk",
    "clock",
  ] as const);
  if (kind === "clock")
    return { ...fault, kind, byMs: prng.pick([-7_200, -90, 90, 7_200]) * 1_000 };
  if (kind !== "cut" && kind !== "resets") return { ...fault, kind };
  return { ...fault, kind, pairs: pairsAround([at.node, prng.below(nodes)], nodes) };
}

/** A member goes on writing to one other, cut off from the manager who takes its access. */
function drawRace(
  prng: Prng,
  { atMs, node }: { atMs: number; node: number },
  honest: number[],
): Step[] {
  const side = [node, prng.pick(honest)];
  const manager = [0, 1, 2].find((each) => !side.includes(each))!;
  const access = prng.pick(["none", "read"] as const);
  return [
    { atMs, node, kind: "cut", forMs: 8_000, pairs: pairsAround(side, honest.length + 1) },
    { atMs: atMs + 500, node: manager, kind: "rule", subject: node, access },
    { atMs: atMs + 1_000, node, kind: "overwrite" },
    { atMs: atMs + 1_500, node, kind: "put" },
  ];
}
