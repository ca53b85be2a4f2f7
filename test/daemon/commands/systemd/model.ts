/** What a user can do to a daemon under systemd, and may then expect. This uses no code of the product. */
import { isDeepStrictEqual } from "node:util";
import { seededRandom } from "../../../../harness/seeded-random.ts";

export type Setup = {
  /** Whether the Debian package's unit lies beneath the user's own, with the same name. */
  readonly hasPackage: boolean;
  readonly hasPassphrase: boolean;
};

export type Model = Setup & {
  readonly startsAtLogin: boolean;
  readonly hasOwnUnit: boolean;
  /** Whether the user has asked for the unit, and has not stopped it since. */
  readonly wantsUnit: boolean;
  /** Where a daemon runs outside the unit. */
  readonly byHand: "nowhere" | "terminal" | "background";
  readonly missing: "nothing" | "disk" | "passphrase";
};

export type Daemon = "none" | "by hand" | "supervised";
export type Unit = "stopped" | "retrying" | "running";

export function unitOf({ wantsUnit, byHand, missing }: Model): Unit {
  if (!wantsUnit) return "stopped";
  return byHand !== "nowhere" || missing !== "nothing" ? "retrying" : "running";
}

export function daemonOf(model: Model): Daemon {
  if (model.byHand !== "nowhere") return "by hand";
  return unitOf(model) === "running" ? "supervised" : "none";
}

const runs = (model: Model): boolean => daemonOf(model) !== "none";
const hasUnit = (model: Model): boolean => model.hasOwnUnit || model.hasPackage;
const hasFiles = (model: Model): boolean => model.missing === "nothing";
const canStart = (model: Model): boolean => hasFiles(model) && !runs(model);
/** With autostart off, a start without the disk is like a first start. */
const createsNoNode = (model: Model): boolean => model.missing !== "disk" || model.startsAtLogin;

type Rule = {
  /** Whether a sequence may have the step here. The default is true. */
  readonly applies?: (model: Model) => boolean;
  /** Whether the step exits with 0. The default is true. */
  readonly succeeds?: (model: Model) => boolean;
  readonly changes: (model: Model) => Partial<Model>;
};

const startUnit: Rule = {
  applies: hasUnit,
  succeeds: (model) => hasFiles(model) && model.byHand === "nowhere",
  changes: () => ({ wantsUnit: true }),
};

const startByHand = (byHand: Model["byHand"]): Rule => ({
  applies: createsNoNode,
  succeeds: canStart,
  changes: (model) => (canStart(model) ? { byHand } : {}),
});

const rules = {
  "coterie up": startByHand("terminal"),
  "coterie up -d --no-mdns": { ...startByHand("background"), applies: canStart },
  "coterie up -d": {
    applies: createsNoNode,
    succeeds: canStart,
    changes: (model) => {
      if (model.startsAtLogin && !runs(model)) return { wantsUnit: true };
      return canStart(model) ? { byHand: "background" } : {};
    },
  },
  "Ctrl-C": {
    applies: (model) => model.byHand === "terminal",
    changes: () => ({ byHand: "nowhere", wantsUnit: false }),
  },
  "coterie down": {
    succeeds: (model) => model.byHand !== "nowhere" || model.wantsUnit,
    changes: () => ({ byHand: "nowhere", wantsUnit: false }),
  },
  "coterie restart": {
    succeeds: runs,
    changes: (model) => (model.byHand === "nowhere" ? {} : { wantsUnit: false }),
  },
  "coterie autostart on": {
    applies: createsNoNode,
    succeeds: hasFiles,
    changes: (model) => {
      if (model.missing === "disk") return {}; // The command refuses before it touches the unit.
      if (model.missing === "passphrase") return { wantsUnit: model.startsAtLogin };
      const wantsUnit = model.wantsUnit || model.byHand === "nowhere";
      return { startsAtLogin: true, hasOwnUnit: true, wantsUnit };
    },
  },
  "coterie autostart off": {
    changes: (model) => ({
      startsAtLogin: false,
      hasOwnUnit: model.hasOwnUnit && !model.startsAtLogin,
      wantsUnit: unitOf(model) === "running",
    }),
  },
  "systemctl start": startUnit,
  "systemctl restart": startUnit,
  "systemctl stop": { applies: hasUnit, changes: () => ({ wantsUnit: false }) },
  "systemctl enable": { applies: hasUnit, changes: () => ({ startsAtLogin: true }) },
  "systemctl disable": { applies: hasUnit, changes: () => ({ startsAtLogin: false }) },
  crash: { applies: runs, changes: () => ({ byHand: "nowhere" }) },
  "log in again": { changes: (model) => ({ byHand: "nowhere", wantsUnit: model.startsAtLogin }) },
  "unmount disk": { applies: canStart, changes: () => ({ missing: "disk" }) },
  "mount disk": {
    applies: (model) => model.missing === "disk",
    changes: () => ({ missing: "nothing" }),
  },
  "remove passphrase file": {
    applies: (model) => model.hasPassphrase && canStart(model),
    changes: () => ({ missing: "passphrase" }),
  },
  "restore passphrase file": {
    applies: (model) => model.missing === "passphrase",
    changes: () => ({ missing: "nothing" }),
  },
} satisfies Record<string, Rule>;

export type Step = keyof typeof rules;
export type Sequence = { readonly setup: Setup; readonly steps: readonly Step[] };

const ruleOf = (step: Step): Rule => rules[step];

export function firstModel(setup: Setup): Model {
  return {
    ...setup,
    startsAtLogin: false,
    hasOwnUnit: false,
    wantsUnit: false,
    byHand: "nowhere",
    missing: "nothing",
  };
}

export function modelAfter(model: Model, step: Step): Model {
  return { ...model, ...ruleOf(step).changes(model) };
}

export function succeeds(model: Model, step: Step): boolean {
  return ruleOf(step).succeeds?.(model) ?? true;
}

/** Prefers steps that change something, and most of all those that start or stop the unit. */
function weightOf(model: Model, step: Step): number {
  if (ruleOf(step).applies?.(model) === false) return 0;
  const next = modelAfter(model, step);
  const weight = step.startsWith("systemctl") ? 1 : 2;
  if (unitOf(next) !== unitOf(model)) return 6 * weight;
  return isDeepStrictEqual(next, model) ? weight : 3 * weight;
}

const stepsPerSequence = 16;

export function sequenceOf(seed: number): Sequence {
  const random = seededRandom(seed);
  const setup = { hasPackage: seed % 2 === 0, hasPassphrase: random.float() < 0.4 };
  const steps: Step[] = [];
  let model = firstModel(setup);
  while (steps.length < stepsPerSequence) {
    const step = drawStep(model, random.float());
    steps.push(step);
    model = modelAfter(model, step);
  }
  return { setup, steps };
}

function drawStep(model: Model, fraction: number): Step {
  const choices = (Object.keys(rules) as Step[]).flatMap((step) =>
    Array.from({ length: weightOf(model, step) }, () => step),
  );
  return choices[Math.floor(fraction * choices.length)]!;
}
