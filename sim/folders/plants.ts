/** Faults of 0.8.0 that only a careless user meets. */
import type { Plant } from "../plant.ts";

export const lastCopyPlants: Readonly<Record<string, Plant>> = {
  /** The last versions of deleted files count towards the history's budget, however much room the disk has. */
  "last-copies-pruned": {
    file: "src/features/files/folders/model/retention.ts",
    from: "room.isCap ? room.budget :",
    to: "true ? room.budget :",
    found: { mode: ["--folders"], seed: 4, seedsMax: 60, violation: /^9: .* under 30 days ago/ },
  },
  /** A file of a joining directory goes to history if the folder once deleted it. Only a restore gets past the engine's invariant. */
  "archive-emptied": {
    file: "src/features/files/folders/engine/examiner.ts",
    from: "const wanted = restores.override(planned);",
    to: `const isOld = isJoining && !base && seen.content.kind === "file" && planned.winner.kind === "deleted"
        && live.some(({ content }) => content.removed?.startsWith(seen.content.hash));
      const wanted = isOld ? { ...planned, step: "apply", isRestore: true } : restores.override(planned);`,
    found: { mode: ["--folders"], seed: 8, seedsMax: 40, violation: /^9: .* nobody erased/ },
  },
};
